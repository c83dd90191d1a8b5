"""Finds the `with` blocks that a new one runs inside.

A thread or a task is too coarse for that. A generator may yield inside its block, and the same thread of a pool then
serves another request, which must not get that lock. So a block encloses only what runs below its own function.
"""

from __future__ import annotations

import contextvars
import itertools
import weakref
from types import FrameType

_ENTERS_FOR_ITS_CALLER = frozenset(("__enter__", "__aenter__", "enter_context", "enter_async_context"))
_GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_numbers = itertools.count(1)


class Scope:
    """A call of a function that has open blocks. Their locks keep it alive, and have its number as their caller."""

    __slots__ = ("__weakref__", "frame", "number", "task")

    def __init__(self, frame: FrameType, task: object) -> None:
        self.frame, self.task, self.number = frame, task, next(_numbers)


# The loop of a pool's thread stays on the stack when it has entered a `contextmanager` for a request. But such
# pools give each request a context of its own.
_scopes: contextvars.ContextVar[tuple[weakref.ref[Scope], ...]] = contextvars.ContextVar("paxtor", default=())


def _frame_with_block(frame: FrameType) -> FrameType:
    """Skips the functions that enter a block for their caller, such as a `contextmanager`."""
    while (caller := frame.f_back) is not None and (
            frame.f_code.co_name in _ENTERS_FOR_ITS_CALLER
            or frame.f_code.co_flags & _GENERATOR_FLAGS and caller.f_code.co_name in ("__enter__", "__aenter__")):
        frame = caller
    return frame


def enter(frame: FrameType, task: object) -> tuple[Scope, list[Scope], list[Scope]]:
    """Returns the scope of a new block, those whose locks it may reenter, and those that it only holds up.

    `frame` has called `__enter__`. The innermost scope comes first.
    """
    frame = _frame_with_block(frame)
    known = [scope for reference in _scopes.get() if (scope := reference()) is not None]
    outer: list[Scope] = []
    blocked: list[Scope] = []
    if known:
        stack = set()
        above: FrameType | None = frame
        while above is not None:
            stack.add(above)
            above = above.f_back
        for scope in reversed(known):
            if scope.frame in stack and scope.task is task:
                outer.append(scope)
            elif scope.frame in stack and scope.task is None:  # It runs the event loop, whose tasks run side by side.
                blocked.append(scope)
        if outer and outer[0].frame is frame:
            return outer[0], outer, blocked
    own = Scope(frame, task)
    _scopes.set(tuple([weakref.ref(scope) for scope in (*known, own)]))
    return own, outer, blocked
