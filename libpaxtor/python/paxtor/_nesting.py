"""Finds the `with` blocks that a new one runs inside.

A thread or a task is too coarse for that. A generator may yield inside its block, and the same thread of a pool then
serves another request, which must not get that lock. So a block encloses only what runs below its own function.
A block that no `with` statement will end encloses nothing, because it may be on its way to another thread.
"""

from __future__ import annotations

import contextvars
import itertools
import weakref
from types import FrameType
from typing import TYPE_CHECKING, Any

from . import _statements, _waiting
from ._bytecode import frames_from, runs_a_job
from ._statements import GENERATOR_FLAGS, Ender

if TYPE_CHECKING:
    from asyncio import Task

    from ._stacks import Filled

_numbers = itertools.count(1)
# With a scope for each of any number of ExitStacks, filling them would take quadratic time.
_MAX_STACKS_WITHOUT_STATEMENT = 64


class Scope:
    """A call of a function that has open blocks. Their locks keep it alive, and have its number as their caller.

    A block that no `with` statement is to end yet has a scope without a frame.
    """

    __slots__ = ("__weakref__", "consumer", "ender", "exit_stacks", "frame", "number", "siblings", "task")

    def __init__(self) -> None:
        self.number = next(_numbers)
        self.siblings: weakref.WeakSet[Scope] | None = None
        """Keeps a generator's entry in `_of_generators` alive."""

    def place(self, caller: FrameType, frame: FrameType | None, ender: Ender | None, exit_stacks: tuple[Filled, ...],
              task: Task[object] | None) -> None:
        self.frame, self.ender, self.exit_stacks, self.task = frame, ender, exit_stacks, task
        self.consumer: FrameType | None = None
        """The function that took a generator's items when the block began, or else the first of its job."""
        is_generator = frame is not None and frame.f_code.co_flags & GENERATOR_FLAGS
        if frame is not None and is_generator:
            self.siblings = _of_generators.setdefault(frame, weakref.WeakSet())
            self.siblings.add(self)
        if frame is None or (_statements.enters_for_caller(frame) if is_generator else exit_stacks):
            self.consumer = next(reversed(_job_of(list(frames_from(frame or caller)))), None)
        elif is_generator:
            above = next((one for one in frames_from(frame) if not one.f_code.co_flags & GENERATOR_FLAGS), None)
            self.consumer = None if above is None or runs_a_job(above) else above
        for stack in exit_stacks:
            stack.contents.scopes.add(self)

    def follow(self, stack: Filled, entering: FrameType) -> None:
        """One of its ExitStacks is being entered, perhaps by another thread or task, which takes the blocks over."""
        inner = tuple(itertools.takewhile(lambda one: one.contents is not stack.contents, self.exit_stacks))
        if len(inner) == len(self.exit_stacks) or not all(one.is_whole() for one in inner):
            return
        task = _waiting.current_task()
        if self.siblings is not None:
            self.siblings.discard(self)
        frames = _within(task, list(frames_from(entering)))
        self.place(entering, *_statements.find(frames, False, (*inner, stack)), task)
        _scopes.set((*(known for known in _scopes.get() if known() not in (self, None)), weakref.ref(self)))

    def encloses(self, running: set[FrameType]) -> bool:
        ender = self.ender
        return ender.has_block(running) if ender else self.frame in running


# The loop of a pool's thread stays on the stack when it has entered a `contextmanager` for a request. But such
# pools give each request a context of its own.
_scopes: contextvars.ContextVar[tuple[weakref.ref[Scope], ...]] = contextvars.ContextVar("paxtor", default=())
# Each step of a generator may run in another task and context.
_of_generators: weakref.WeakValueDictionary[FrameType, weakref.WeakSet[Scope]] = weakref.WeakValueDictionary()


def _within(task: Task[object] | None, stack: list[FrameType]) -> list[FrameType]:
    first_of_task: Any = getattr(task.get_coro(), "cr_frame", None) if task else None
    return stack[:stack.index(first_of_task) + 1] if first_of_task in stack else stack


def _job_of(stack: list[FrameType]) -> list[FrameType]:
    return list(itertools.takewhile(lambda above: not runs_a_job(above), stack))


def _related(frame: FrameType, task: Task[object] | None, known: list[Scope]) -> tuple[list[Scope], list[Scope]]:
    stack = list(frames_from(frame))
    running, in_job = set(stack), None
    outer = [scope for above in (_within(task, stack) if _of_generators else ())
             for scope in _of_generators.get(above, ()) if scope.encloses(running)]
    blocked = []
    for scope in reversed(known):
        if not scope.encloses(running):
            # Its generator has yielded, or its function has returned. If the code that is to end it runs here, it
            # cannot end while we wait. It lends nothing, because that code may have passed it on to another thread.
            in_job = in_job or set(_job_of(stack))
            # A coroutine that has returned does not remember its caller, so its task stands for that.
            is_of_task = task is not None and not (scope.frame and scope.frame.f_code.co_flags & GENERATOR_FLAGS)
            if scope.task is task and (is_of_task or scope.consumer in running or scope.frame in running
                                       or not in_job.isdisjoint(frames_from(scope.consumer or scope.frame))):
                blocked.append(scope)
        elif scope in outer:
            continue
        elif scope.task is task:
            outer.append(scope)
        elif scope.task is None:  # It runs the event loop, whose tasks run side by side.
            blocked.append(scope)
    return outer, blocked


def enter(caller: FrameType, task: Task[object] | None, is_statement: bool) -> tuple[Scope, list[Scope], list[Scope]]:
    """Returns the scope of a new block, those whose locks it may reenter, and those that it only holds up.

    `caller` has called `__enter__`, in a `with` statement or by name.
    """
    frame: FrameType | None = caller
    ender = None
    exit_stacks: tuple[Filled, ...] = ()
    if not is_statement or _statements.enters_for_caller(caller):
        frame, ender, exit_stacks = _statements.find(_within(task, list(frames_from(caller))), is_statement)
    known = [scope for reference in _scopes.get() if (scope := reference()) is not None]
    outer, blocked = _related(caller, task, known) if known or _of_generators else ([], [])
    for scope in outer:
        if scope.frame is frame and scope.ender == ender and scope.exit_stacks == exit_stacks:
            return scope, outer, blocked
    own = Scope()
    own.place(caller, frame, ender, exit_stacks, task)
    if frame is None:  # Such blocks share a scope too, or many of them would take quadratic time.
        alike = [scope for scope in blocked if (scope.frame, scope.consumer, scope.task) == (None, own.consumer, task)]
        if len(alike) >= _MAX_STACKS_WITHOUT_STATEMENT:
            own.exit_stacks = ()
        for scope in alike:
            if scope.exit_stacks == own.exit_stacks:
                return scope, outer, blocked
    _scopes.set(tuple([weakref.ref(scope) for scope in (*known, own)]))
    return own, outer, blocked
