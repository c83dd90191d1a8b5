"""Finds the `with` blocks that a new one runs inside.

A thread or a task is too coarse for that. A generator may yield inside its block, and the same thread of a pool then
serves another request, which must not get that lock. So a block encloses only what runs below its own function.
"""

from __future__ import annotations

import contextlib
import contextvars
import itertools
import opcode
import weakref
from collections.abc import Iterator
from types import FrameType, MemberDescriptorType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from asyncio import Task

_ENTERS_FOR_ITS_CALLER = frozenset(("__enter__", "__aenter__", "enter_context", "enter_async_context"))
_GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_CALL_WITH_STAR = opcode.opmap["CALL_FUNCTION_EX"]
_HAS_WITH = opcode.opmap["WITH_EXCEPT_START"]
_numbers = itertools.count(1)


class Scope:
    """A call of a function that has open blocks. Their locks keep it alive, and have its number as their caller."""

    __slots__ = ("__weakref__", "consumer", "frame", "number", "task")

    def __init__(self, frame: FrameType, task: Task[object] | None) -> None:
        self.frame, self.task, self.number = frame, task, next(_numbers)
        self.consumer: FrameType | None = None
        """Of a generator: the function that took its items when the block began."""


# The loop of a pool's thread stays on the stack when it has entered a `contextmanager` for a request. But such
# pools give each request a context of its own.
_scopes: contextvars.ContextVar[tuple[weakref.ref[Scope], ...]] = contextvars.ContextVar("paxtor", default=())
# Each step of a generator may run in another task and context.
_of_generators: weakref.WeakValueDictionary[FrameType, Scope] = weakref.WeakValueDictionary()


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def _runs_a_job(frame: FrameType) -> bool:
    """A pool or an event loop calls each job as `function(*arguments)`. Its jobs have nothing to do with each other."""
    return frame.f_code.co_code[frame.f_lasti] == _CALL_WITH_STAR


def _within(task: Task[object] | None, stack: list[FrameType]) -> list[FrameType]:
    first_of_task: Any = getattr(task.get_coro(), "cr_frame", None) if task else None
    return stack[:stack.index(first_of_task) + 1] if first_of_task in stack else stack


def _attributes(value: object, names: set[str]) -> list[object]:
    """Those that are stored, so that no property runs."""
    found: list[object] = []
    with contextlib.suppress(Exception):  # A proxy may raise anything.
        stored = object.__getattribute__(value, "__dict__")
        found += [stored[name] for name in stored.keys() & names]
    for members in map(vars, type(value).__mro__):
        for name in members.keys() & names:
            if isinstance(slot := members[name], MemberDescriptorType):
                with contextlib.suppress(AttributeError):
                    found.append(slot.__get__(value))
    return found


def _named_by(frame: FrameType) -> Iterator[object]:
    """Its variables, and the globals and attributes that its code names."""
    names = set(frame.f_code.co_names)
    values = [*frame.f_locals.values(), *map(frame.f_globals.get, names)]
    seen = set()
    for value in values:
        if id(value) not in seen:
            seen.add(id(value))
            yield value
            values += _attributes(value, names)


def _user_of_exit_stack(entering: FrameType, task: Task[object] | None) -> FrameType | None:
    """The outermost function that has a `with` statement, and names that ExitStack. Helpers may fill it."""
    exit_stack = entering.f_locals.get("self", entering)
    return next((above for above in reversed(_within(task, list(_stack(entering)))[1:])
                 if _HAS_WITH in above.f_code.co_code[::2]
                 and any(value is exit_stack for value in _named_by(above))), None)


def _frame_with_block(frame: FrameType, task: Task[object] | None, is_statement: bool) -> tuple[FrameType, bool]:
    """Skips the functions that enter a block for their caller, such as a `contextmanager`.

    It also tells whether the result is a pool or an event loop, which has only run such a function as a job.
    """
    if not is_statement:  # The helper of an `__enter__`.
        helpers = itertools.takewhile(lambda above: not above.f_code.co_flags & _GENERATOR_FLAGS,
                                      _within(task, list(_stack(frame))))
        frame = next((above for above in helpers if above.f_code.co_name in _ENTERS_FOR_ITS_CALLER), frame)
    user = None
    while (caller := frame.f_back) is not None and (
            frame.f_code.co_name in _ENTERS_FOR_ITS_CALLER
            or frame.f_code.co_flags & _GENERATOR_FLAGS and caller.f_code.co_name in ("__enter__", "__aenter__")):
        user = _user_of_exit_stack(frame, task) if frame.f_code.co_name.startswith("enter_") else None
        frame = user or caller
    return frame, user is None and _runs_a_job(frame)


def _related(frame: FrameType, task: Task[object] | None, known: list[Scope]) -> tuple[list[Scope], list[Scope]]:
    stack = list(_stack(frame))
    in_task = _within(task, stack)
    outer = [scope for above in in_task if (scope := _of_generators.get(above))] if _of_generators else []
    blocked = []
    running, in_job = set(stack), None
    for scope in reversed(known):
        if scope.frame not in running:
            # Its generator has yielded, or its function has returned. If the code that is to end it runs here, it
            # cannot end while we wait. It lends nothing, because that code may have passed it on to another thread.
            in_job = in_job or set(itertools.takewhile(lambda above: not _runs_a_job(above), stack))
            # A coroutine that has returned does not remember its caller, so its task stands for that.
            is_of_task = task is not None and not scope.frame.f_code.co_flags & _GENERATOR_FLAGS
            if scope.task is task and (is_of_task or scope.consumer in running
                                       or not in_job.isdisjoint(_stack(scope.consumer or scope.frame))):
                blocked.append(scope)
        elif scope in outer:
            continue
        elif scope.task is task:
            outer.append(scope)
        elif scope.task is None:  # It runs the event loop, whose tasks run side by side.
            blocked.append(scope)
    return outer, blocked


def enter(frame: FrameType, task: Task[object] | None, is_statement: bool) -> tuple[Scope, list[Scope], list[Scope]]:
    """Returns the scope of a new block, those whose locks it may reenter, and those that it only holds up.

    `frame` has called `__enter__`, in a `with` statement or by name.
    """
    frame, is_pool = _frame_with_block(frame, task, is_statement)
    known = [scope for reference in _scopes.get() if (scope := reference()) is not None]
    outer, blocked = _related(frame, task, known) if known or _of_generators else ([], [])
    for scope in outer:
        if scope.frame is frame:
            return scope, outer, blocked
    own = Scope(frame, task)
    if is_pool:
        return own, outer, blocked
    if frame.f_code.co_flags & _GENERATOR_FLAGS:
        _of_generators[frame] = own
        consumer = next((above for above in _stack(frame) if not above.f_code.co_flags & _GENERATOR_FLAGS), None)
        own.consumer = None if consumer is None or _runs_a_job(consumer) else consumer
    _scopes.set(tuple([weakref.ref(scope) for scope in (*known, own)]))
    return own, outer, blocked
