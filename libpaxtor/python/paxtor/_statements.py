"""Finds the `with` statement that will end a block which other code has entered for it, such as an ExitStack."""

from __future__ import annotations

import contextlib
import functools
import itertools
import opcode
from collections.abc import Iterator, Set
from types import CodeType, FrameType, MemberDescriptorType

GENERATOR_FLAGS = 0x20 | 0x200  # CO_GENERATOR and CO_ASYNC_GENERATOR. The module inspect takes long to import.
_ENTERS = frozenset(("__enter__", "__aenter__"))
_FILLS_STACK = frozenset(("enter_context", "enter_async_context"))
_BEGINS_WITH = frozenset(("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL"))
_CALL_WITH_STAR = opcode.opmap["CALL_FUNCTION_EX"]
_ENDS_WITH = opcode.opmap["WITH_EXCEPT_START"]


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """The frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def runs_a_job(frame: FrameType) -> bool:
    """A pool or an event loop calls each job as `function(*arguments)`. Its jobs have nothing to do with each other."""
    return frame.f_code.co_code[frame.f_lasti] == _CALL_WITH_STAR


def _has_with(code: CodeType) -> bool:
    return _ENDS_WITH in code.co_code[::2]


@functools.lru_cache(maxsize=1024)
def _with_names(code: CodeType) -> frozenset[str]:
    """The last name of each `with` statement's subject and target: b and d for `with a.b as c.d`."""
    import dis

    steps = [step for step in dis.get_instructions(code) if step.opname not in ("COPY", "EXTENDED_ARG")]
    found = []
    for index, step in enumerate(steps):
        if step.opname in _BEGINS_WITH and step.argrepr not in _ENTERS:
            # One instruction may do the work of two, and then has two names.
            subject = steps[index - 1].argval
            found.append(subject[-1] if isinstance(subject, tuple) else subject)
            target = next(later for later in steps[index:] if later.opname.startswith(("STORE_", "POP_TOP"))).argval
            found.append(target[0] if isinstance(target, tuple) else target)
    return frozenset(name for name in found if isinstance(name, str))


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


def _managers_of(frame: FrameType) -> Iterator[object]:
    """What the function's `with` statements name, in variables or in attributes."""
    if not _has_with(frame.f_code) or not (last_names := _with_names(frame.f_code)):
        return
    variables, names = frame.f_locals, set(frame.f_code.co_names)
    yield from (variables.get(name, frame.f_globals.get(name)) for name in last_names)
    if attribute_names := last_names & names:
        owners = [*variables.values(), *map(frame.f_globals.get, names)]
        seen = set()
        for owner in owners:
            if id(owner) not in seen:
                seen.add(id(owner))
                yield from _attributes(owner, attribute_names)
                owners += _attributes(owner, names)


def enters_for_caller(frame: FrameType) -> bool:
    """An `__enter__`, or the generator of a `contextmanager`."""
    if frame.f_code.co_flags & GENERATOR_FLAGS:
        return frame.f_back is not None and frame.f_back.f_code.co_name in _ENTERS
    return frame.f_code.co_name in _ENTERS


def _may_be_helper(frame: FrameType) -> bool:
    return not frame.f_code.co_flags & GENERATOR_FLAGS or enters_for_caller(frame)


def find(frames: list[FrameType], is_statement: bool) -> tuple[FrameType | None, object]:
    """Returns the function with that statement, and the ExitStack if its statement is one of an ExitStack.

    `frames` begins with the caller of `Lock.__enter__`. `is_statement`: that has called it by a `with` statement.
    """
    found: tuple[FrameType | None, object] = (frames[0] if is_statement else None, None)
    while frames and (not is_statement or enters_for_caller(frames[0])):
        helpers = enumerate(itertools.takewhile(_may_be_helper, frames))
        index = next((at for at, above in helpers if above.f_code.co_name in _ENTERS | _FILLS_STACK), len(frames))
        if index + 1 >= len(frames):
            break
        entering, frames = frames[index], frames[index + 1:]
        exit_stack = None
        if entering.f_code.co_name in _FILLS_STACK:
            exit_stack = entering.f_locals.get("self", entering)
            user = next((at for at, above in enumerate(frames)
                         if any(manager is exit_stack for manager in _managers_of(above))), None)
            is_statement, frames = user is not None, frames[user:]
        else:
            code = frames[0].f_code
            is_statement = _has_with(code) and _ENTERS.isdisjoint(code.co_names) and not runs_a_job(frames[0])
        if is_statement:
            found = frames[0], exit_stack
    return found
