"""Finds the `with` statement that will end a block which other code has entered for it, such as an ExitStack."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Set
from types import FrameType, MemberDescriptorType, MethodType
from typing import Any, NamedTuple

from ._bytecode import Statement, delegates, statements_of

GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_ENTERS = frozenset(("__enter__", "__aenter__"))
_FILLS_STACK = frozenset(("enter_context", "enter_async_context"))


class Ender(NamedTuple):
    """The statement that is to end a block, and what lies between them."""

    statement: Statement
    entering: FrameType | None
    """The `__enter__` that the statement has called."""
    exit_stacks: tuple[tuple[object, object], ...]
    """The innermost first, each with the callbacks that it had then."""

    def is_like(self, other: Ender | None) -> bool:
        """Its ExitStacks must be the same objects, whatever `==` says of them."""
        return (other is not None and (self.statement, self.entering) == (other.statement, other.entering)
                and [id(owner) for owner, _ in self.exit_stacks] == [id(owner) for owner, _ in other.exit_stacks])

    def has_block(self, frame: FrameType, running: Set[FrameType]) -> bool:
        """False if the statement has ended without it, or `pop_all` has taken it from the function's statements."""
        is_whole = [callbacks is _callbacks_of(owner) for owner, callbacks in self.exit_stacks]
        if all(is_whole):
            return self.entering in running or self.statement.is_running(frame)
        return all(is_whole[:-1]) and any(_callbacks_of(manager) is self.exit_stacks[-1][1]
                                          for _, manager in _running_managers(frame))


def _callbacks_of(exit_stack: object) -> Any:
    is_stack = issubclass(type(exit_stack), (contextlib.ExitStack, contextlib.AsyncExitStack))
    return getattr(exit_stack, "_exit_callbacks", None) if is_stack else None


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """The frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def _attributes(value: object, names: Set[str]) -> list[object]:
    """Those that are stored, so that no property runs."""
    found: list[object] = []
    with contextlib.suppress(Exception):  # A proxy may raise anything.
        stored = object.__getattribute__(value, "__dict__")
        found += [stored[name] for name in names if name in stored]
    for members in map(vars, type(value).__mro__):
        for name in names:
            if isinstance(slot := members.get(name), MemberDescriptorType):
                with contextlib.suppress(AttributeError):
                    found.append(slot.__get__(value))
    return found


def _managers_of(statement: Statement, frame: FrameType) -> Iterator[object]:
    """What has one of the statement's names, as a variable or as an attribute."""
    variables, names = frame.f_locals, set(frame.f_code.co_names)
    yield from (variables.get(name, frame.f_globals.get(name)) for name in statement.names)
    if attribute_names := statement.names & names:
        owners = [*variables.values(), *map(frame.f_globals.get, names)]
        seen = set()
        for owner in owners:
            if id(owner) not in seen:
                seen.add(id(owner))
                yield from _attributes(owner, attribute_names)
                owners += _attributes(owner, names)


def _running_managers(frame: FrameType) -> Iterator[tuple[Statement, object]]:
    return ((statement, manager) for statement in statements_of(frame.f_code) if statement.is_running(frame)
            for manager in _managers_of(statement, frame))


def _stacks_between(exit_stack: object, manager: object) -> list[object]:
    """From the ExitStack out to the manager, if each has entered the one before. Otherwise none."""
    if manager is exit_stack:
        return [manager]
    for _, end in tuple(_callbacks_of(manager) or ()):
        if isinstance(end, MethodType) and (inner := _stacks_between(exit_stack, end.__self__)):
            return [*inner, manager]
    return []


def _statement_of_stack(exit_stack: object, frames: list[FrameType]) -> tuple[Statement | None, int, list[object]]:
    """Also returns the index of the frame that runs it, and `_stacks_between`."""
    for index, frame in enumerate(frames):
        for statement, manager in _running_managers(frame):
            if stacks := _stacks_between(exit_stack, manager):
                return statement, index, stacks
    return None, 0, [exit_stack]


def _statement_entering(frame: FrameType | None) -> Statement | None:
    return next((one for one in statements_of(frame.f_code) if one.is_entering(frame)), None) if frame else None


def enters_for_caller(frame: FrameType) -> bool:
    """An `__enter__`, or the generator of a `contextmanager`, also through `yield from`."""
    if not frame.f_code.co_flags & GENERATOR_FLAGS:
        return frame.f_code.co_name in _ENTERS
    caller = frame.f_back
    if caller is not None and caller.f_code.co_flags & GENERATOR_FLAGS:
        return delegates(caller) and enters_for_caller(caller)
    return caller is not None and caller.f_code.co_name in _ENTERS


def _may_be_helper(frame: FrameType) -> bool:
    return not frame.f_code.co_flags & GENERATOR_FLAGS or enters_for_caller(frame)


def find(frames: list[FrameType], is_statement: bool) -> tuple[FrameType | None, Ender | None]:
    """Returns the function with that statement. There is no Ender if the statement is the lock's own.

    `frames` begins with the caller of `Lock.__enter__`. `is_statement`: that has called it by a `with` statement.
    """
    found: tuple[FrameType | None, Ender | None] = (frames[0] if is_statement else None, None)
    exit_stacks: list[tuple[object, object]] = []
    while not is_statement or enters_for_caller(frames[0]):
        if is_statement and frames[0].f_code.co_name in _ENTERS:
            exit_stacks.clear()  # An `__enter__` keeps its blocks for `__exit__` by `pop_all`.
        helpers = enumerate(itertools.takewhile(_may_be_helper, frames))
        index = next((at for at, above in helpers
                      if above.f_code.co_name in _FILLS_STACK or _statement_entering(above.f_back)), len(frames))
        if index + 1 >= len(frames):
            break
        called, frames = frames[index], frames[index + 1:]
        entering = None
        if called.f_code.co_name in _FILLS_STACK:
            statement, index, stacks = _statement_of_stack(called.f_locals.get("self", called), frames)
            frames = frames[index:]
            exit_stacks += [(stack, _callbacks_of(stack)) for stack in stacks]
        else:
            entering, statement = called, _statement_entering(frames[0])
        is_statement = statement is not None
        if statement is not None:
            found = frames[0], Ender(statement, entering, tuple(exit_stacks))
    return found
