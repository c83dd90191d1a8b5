"""Finds the `with` statement that will end a block which other code has entered for it, such as an ExitStack."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Set
from types import FrameType, MemberDescriptorType
from typing import NamedTuple

from ._bytecode import Statement, statements_of

GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_ENTERS = frozenset(("__enter__", "__aenter__"))
_FILLS_STACK = frozenset(("enter_context", "enter_async_context"))


class Ender(NamedTuple):
    """The statement that is to end a block, and what lies between them."""

    statement: Statement
    entering: FrameType | None
    """The `__enter__` that the statement has called."""
    exit_stacks: tuple[tuple[object, object], ...]
    """Each with the callbacks that it had then."""

    def is_like(self, other: Ender | None) -> bool:
        """Its ExitStacks must be the same objects, whatever `==` says of them."""
        return (other is not None and (self.statement, self.entering) == (other.statement, other.entering)
                and [id(owner) for owner, _ in self.exit_stacks] == [id(owner) for owner, _ in other.exit_stacks])

    def has_block(self, frame: FrameType, running: Set[FrameType]) -> bool:
        """False if the statement has ended without it, or `pop_all` has taken it away."""
        return ((self.entering in running or self.statement.is_running(frame))
                and all(callbacks is _callbacks_of(owner) for owner, callbacks in self.exit_stacks))


def _callbacks_of(exit_stack: object) -> object:
    return getattr(exit_stack, "_exit_callbacks", None)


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


def _statement_of_stack(exit_stack: object, frames: list[FrameType]) -> tuple[Statement | None, list[FrameType]]:
    """Also returns the frames from the one that runs it. Without a statement, it returns all."""
    for index, frame in enumerate(frames):
        for statement in statements_of(frame.f_code):
            if statement.is_running(frame) and any(found is exit_stack for found in _managers_of(statement, frame)):
                return statement, frames[index:]
    return None, frames


def enters_for_caller(frame: FrameType) -> bool:
    """An `__enter__`, or the generator of a `contextmanager`."""
    if frame.f_code.co_flags & GENERATOR_FLAGS:
        return frame.f_back is not None and frame.f_back.f_code.co_name in _ENTERS
    return frame.f_code.co_name in _ENTERS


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
        index = next((at for at, above in helpers if above.f_code.co_name in _ENTERS | _FILLS_STACK), len(frames))
        if index + 1 >= len(frames):
            break
        called, frames = frames[index], frames[index + 1:]
        if entering := called if called.f_code.co_name in _ENTERS else None:
            statement = next((one for one in statements_of(frames[0].f_code) if one.is_entering(frames[0])), None)
        else:
            exit_stack = called.f_locals.get("self", called)
            exit_stacks.append((exit_stack, _callbacks_of(exit_stack)))
            statement, frames = _statement_of_stack(exit_stack, frames)
        is_statement = statement is not None
        if statement is not None:
            found = frames[0], Ender(statement, entering, tuple(exit_stacks))
    return found
