"""Finds the `with` statement that will end a block which other code has entered for it, such as an ExitStack."""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Iterable, Iterator
from types import FrameType, MemberDescriptorType, MethodType
from typing import Any, NamedTuple

from ._bytecode import Statement, delegates, statements_of

GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_ENTERS = frozenset(("__enter__", "__aenter__"))
_FILLS_STACK = frozenset(("enter_context", "enter_async_context"))


class Filled:
    """An ExitStack with the callbacks among which a block's end stands. `pop_all` moves those to a new stack."""

    __slots__ = ("callbacks", "stack")

    def __init__(self, stack: Any) -> None:
        self.stack, self.callbacks = stack, _callbacks_of(stack)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Filled) and self.stack is other.stack and self.callbacks is other.callbacks

    def is_whole(self) -> bool:
        return self.callbacks is _callbacks_of(self.stack)

    def following_pop_all(self) -> Filled:
        """By the next `pop_all`, an `__enter__` keeps its blocks for `__exit__`. Only that call knows the new stack."""
        if self.callbacks is None:
            return self
        follower = getattr(vars(self.stack).setdefault("pop_all", self._pop_all), "__self__", None)
        return follower if isinstance(follower, Filled) else self

    def _pop_all(self) -> Any:
        del vars(self.stack)["pop_all"]
        self.stack = self.stack.pop_all()
        return self.stack


class Running:
    """The function that begins a block, and its callers."""

    __slots__ = ("_callbacks", "frames")

    def __init__(self, frames: Iterable[FrameType]) -> None:
        self.frames = set(frames)
        self._callbacks: set[int] | None = None

    def will_end(self, exit_stacks: tuple[Filled, ...]) -> bool:
        """One of their statements has the last of these stacks, or what `pop_all` has made of it."""
        if not exit_stacks or not all(inner.is_whole() for inner in exit_stacks[:-1]):
            return False
        if self._callbacks is None:
            managers = (manager for frame in self.frames for _, manager in _running_managers(frame))
            self._callbacks = {id(callbacks) for manager in managers for stacks in _stacks_in(manager)
                               if (callbacks := _callbacks_of(stacks[0])) is not None}
        return id(exit_stacks[-1].callbacks) in self._callbacks


class Ender(NamedTuple):
    """The statement that is to end a block, and what lies between them."""

    statement: Statement
    entering: FrameType | None
    """The `__enter__` that the statement has called."""
    exit_stacks: tuple[Filled, ...]
    """The innermost first."""

    def has_block(self, frame: FrameType, running: Running) -> bool:
        """False if the statement has ended without it, or `pop_all` has taken it away."""
        return (all(stack.is_whole() for stack in self.exit_stacks)
                and (self.entering in running.frames or self.statement.is_running(frame)))


def _callbacks_of(exit_stack: object) -> Any:
    is_stack = issubclass(type(exit_stack), (contextlib.ExitStack, contextlib.AsyncExitStack))
    return getattr(exit_stack, "_exit_callbacks", None) if is_stack else None


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """The frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def _attribute(value: object, name: str) -> object:
    """None unless it is stored, so that no property runs."""
    with contextlib.suppress(Exception):  # A proxy may raise anything.
        return object.__getattribute__(value, "__dict__")[name]
    member = next((members[name] for members in map(vars, type(value).__mro__) if name in members), None)
    with contextlib.suppress(AttributeError):
        return member.__get__(value) if isinstance(member, MemberDescriptorType) else member
    return None


def _running_managers(frame: FrameType) -> Iterator[tuple[Statement, object]]:
    for statement in statements_of(frame.f_code):
        if statement.paths and statement.is_running(frame):
            variables = frame.f_locals
            for name, *attributes in statement.paths:
                variable = variables.get(name, frame.f_globals.get(name))
                yield statement, functools.reduce(_attribute, attributes, variable)


def _stacks_in(manager: object, *outer: object) -> Iterator[tuple[object, ...]]:
    """The manager, and each ExitStack inside it. Each comes with those that have entered it, out to the manager."""
    yield manager, *outer
    for _, end in tuple(_callbacks_of(manager) or ()):
        if isinstance(end, MethodType) and _callbacks_of(end.__self__) is not None:
            yield from _stacks_in(end.__self__, manager, *outer)


def _statement_of_stack(exit_stack: object,
                        frames: list[FrameType]) -> tuple[Statement | None, int, tuple[object, ...]]:
    """Also returns the index of the frame that runs it, and the stacks from this one out to the statement's."""
    for index, frame in enumerate(frames):
        for statement, manager in _running_managers(frame):
            for stacks in _stacks_in(manager):
                if stacks[0] is exit_stack:
                    return statement, index, stacks
    return None, 0, (exit_stack,)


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


def find(frames: list[FrameType], is_statement: bool) -> tuple[FrameType | None, Ender | None, tuple[Filled, ...]]:
    """Returns the function with that statement, and all ExitStacks of the block, also those without a statement yet.

    There is no Ender if the statement is the lock's own.
    `frames` begins with the caller of `Lock.__enter__`. `is_statement`: that has called it by a `with` statement.
    """
    found: tuple[FrameType | None, Ender | None] = (frames[0] if is_statement else None, None)
    exit_stacks: tuple[Filled, ...] = ()
    while not is_statement or enters_for_caller(frames[0]):
        if is_statement and frames[0].f_code.co_name in _ENTERS:
            exit_stacks = tuple(stack.following_pop_all() for stack in exit_stacks)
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
            exit_stacks += tuple(map(Filled, stacks))
        else:
            entering, statement = called, _statement_entering(frames[0])
        is_statement = statement is not None
        if statement is not None:
            found = frames[0], Ender(statement, entering, exit_stacks)
    return *found, exit_stacks
