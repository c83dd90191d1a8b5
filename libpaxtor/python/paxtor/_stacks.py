"""Follows the blocks of an ExitStack through `pop_all`, and into the `with` statement that enters it later.

A stack tells nobody of either. So one that gets a lock becomes an instance of a subclass that does.
"""

from __future__ import annotations

import contextlib
import functools
import sys
import weakref
from collections.abc import Iterator
from types import FrameType, MethodType
from typing import TYPE_CHECKING, Any, NamedTuple

from ._bytecode import frames_from

if TYPE_CHECKING:
    from ._nesting import Scope

_ATTRIBUTE = "_paxtor_contents"


class Contents:
    """What `pop_all` moves to a new stack."""

    __slots__ = ("callbacks", "keeper", "moves", "scopes", "stack")

    def __init__(self, stack: object) -> None:
        self.stack, self.callbacks, self.moves = weakref.ref(stack), _callbacks_of(stack), 0
        self.scopes: weakref.WeakSet[Scope] = weakref.WeakSet()
        self.keeper: FrameType | None = None
        """An `__enter__` that has filled it. Its `pop_all` keeps the blocks for `__exit__`, and counts as no move."""


class Filled(NamedTuple):
    """The contents among which a block's end stands."""

    contents: Contents
    moves: int

    def is_whole(self) -> bool:
        contents = self.contents
        # A call of the base class's `pop_all` is not counted.
        return contents.moves == self.moves and contents.callbacks is _callbacks_of(contents.stack())


def _callbacks_of(stack: object) -> Any:
    is_stack = issubclass(type(stack), (contextlib.ExitStack, contextlib.AsyncExitStack))
    return getattr(stack, "_exit_callbacks", None) if is_stack else None


def _contents_of(stack: object) -> Contents | None:
    contents: Contents | None = getattr(stack, _ATTRIBUTE)
    return contents if contents and contents.callbacks is _callbacks_of(stack) else None


def _on_enter(stack: object, entering: FrameType) -> None:
    if contents := _contents_of(stack):
        for scope in list(contents.scopes):
            scope.follow(Filled(contents, contents.moves), entering)


@functools.cache
def _followed(base: Any) -> object:
    def pop_all(self: object) -> object:
        contents, popped = _contents_of(self), base.pop_all(self)
        if contents:
            contents.moves += all(frame is not contents.keeper for frame in frames_from(sys._getframe()))
            contents.stack = weakref.ref(popped)
            vars(popped)[_ATTRIBUTE] = vars(self).pop(_ATTRIBUTE)
        return popped

    def __enter__(self: object) -> object:
        _on_enter(self, sys._getframe())
        return base.__enter__(self)

    async def __aenter__(self: object) -> object:
        _on_enter(self, sys._getframe())
        return await base.__aenter__(self)

    members: dict[str, object] = {_ATTRIBUTE: None, "__slots__": (), "__module__": __name__}
    members |= {one.__name__: one for one in (pop_all, __enter__, __aenter__) if hasattr(base, one.__name__)}
    return type(base)(base.__name__, (base,), members)


def filled(stacks: tuple[Any, ...]) -> Iterator[Filled]:
    """Leaves out what is no ExitStack."""
    for stack in stacks:
        if _callbacks_of(stack) is not None:
            if not hasattr(type(stack), _ATTRIBUTE):
                object.__setattr__(stack, "__class__", _followed(stack.__class__))
            contents = vars(stack)[_ATTRIBUTE] = _contents_of(stack) or Contents(stack)
            yield Filled(contents, contents.moves)


def stacks_between(stack: object, manager: object) -> tuple[object, ...]:
    """From the stack out to the manager, if each has entered the one before. Otherwise none."""
    if manager is stack:
        return (manager,)
    for _, end in tuple(_callbacks_of(manager) or ()):
        if isinstance(end, MethodType) and (inner := stacks_between(stack, end.__self__)):
            return *inner, manager
    return ()
