"""Finds the `with` statement that will end a block which other code has entered for it, such as an ExitStack."""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Iterator, Set
from types import FrameType, MemberDescriptorType
from typing import NamedTuple

from ._bytecode import Statement, delegates, statements_of
from ._stacks import Filled, filled, stacks_between

GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_ENTERS = frozenset(("__enter__", "__aenter__"))
_FILLS_STACK = frozenset(("enter_context", "enter_async_context"))


class Ender(NamedTuple):
    """The statement that is to end a block, and what lies between them."""

    frame: FrameType
    statement: Statement
    entering: FrameType | None
    """The `__enter__` that the statement has called."""
    exit_stacks: tuple[Filled, ...]
    """The innermost first."""

    def has_block(self, running: Set[FrameType]) -> bool:
        """False if the statement has ended without it, or `pop_all` has taken it away."""
        return (self.frame in running and all(stack.is_whole() for stack in self.exit_stacks)
                and (self.entering in running or self.statement.is_running(self.frame)))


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
        for (name, *attributes), until in statement.names:
            if frame.f_lasti < until and statement.is_running(frame):
                variable = frame.f_locals.get(name, frame.f_globals.get(name))
                yield statement, functools.reduce(_attribute, attributes, variable)


def _statement_of_stack(exit_stack: object,
                        frames: list[FrameType]) -> tuple[Statement | None, int, tuple[object, ...]]:
    """Also returns the index of the frame that runs it, and the stacks from this one out to the statement's."""
    for index, frame in enumerate(frames):
        for statement, manager in _running_managers(frame):
            if stacks := stacks_between(exit_stack, manager):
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


def find(frames: list[FrameType], is_statement: bool,
         exit_stacks: tuple[Filled, ...] = ()) -> tuple[FrameType | None, Ender | None, tuple[Filled, ...]]:
    """Returns the function with that statement, and all ExitStacks of the block, also those without a statement yet.

    There is no Ender if the statement is the lock's own.
    `frames` begins with the caller of `Lock.__enter__`. `is_statement`: that has called it by a `with` statement.
    For a block that is in `exit_stacks` already, it begins with the `__enter__` of the last one.
    """
    found: tuple[FrameType | None, Ender | None] = (frames[0] if is_statement else None, None)
    while not is_statement or enters_for_caller(frames[0]):
        if is_statement and frames[0].f_code.co_name in _ENTERS:
            for stack in exit_stacks:
                stack.contents.keeper = frames[0]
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
            exit_stacks += tuple(filled(stacks))
        else:
            entering, statement = called, _statement_entering(frames[0])
        is_statement = statement is not None
        if statement is not None:
            found = frames[0], Ender(frames[0], statement, entering, exit_stacks)
    return *found, exit_stacks
