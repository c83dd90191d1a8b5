"""What the code of a running function tells about its `with` statements and its calls."""

from __future__ import annotations

import functools
import opcode
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from dis import Instruction

_BEGINS_WITH = frozenset(("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL"))
_LOADS_VARIABLE = ("LOAD_FAST", "LOAD_DEREF", "LOAD_NAME", "LOAD_GLOBAL")
_STORES_VARIABLE = ("STORE_FAST", "STORE_DEREF", "STORE_NAME", "STORE_GLOBAL")
_ENDS_WITH = opcode.opmap["WITH_EXCEPT_START"]


class Name(NamedTuple):
    """A variable, or an attribute of one."""

    path: tuple[str, ...]
    until: int
    """The next assignment to it. From there on it may stand for something else."""


class Statement(NamedTuple):
    """One item of a `with` statement."""

    names: tuple[Name, ...]
    """Its subject and its target, as in `with a.b as c`."""
    line: int | None
    begin: int
    body: int

    def is_entering(self, frame: FrameType) -> bool:
        return self.begin <= frame.f_lasti < self.body

    def is_running(self, frame: FrameType) -> bool:
        """In its body, or in its `__exit__`."""
        code, offset = frame.f_code, frame.f_lasti
        return offset >= self.body and (frame.f_lineno == self.line
                                        or _handlers_at(code, self.body)[0] in _handlers_at(code, offset))


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """The frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def _instruction_of(frame: FrameType) -> str:
    code, offset = frame.f_code.co_code, frame.f_lasti
    while opcode.opname[code[offset]] == "CACHE":  # A caller may point into the space behind its instruction.
        offset -= 2
    return opcode.opname[code[offset]]


def runs_a_job(frame: FrameType) -> bool:
    """A pool or an event loop calls each job as `function(*arguments)`. Its jobs have nothing to do with each other."""
    return _instruction_of(frame) == "CALL_FUNCTION_EX"


def delegates(generator: FrameType) -> bool:
    """It is in a `yield from`."""
    return _instruction_of(generator) in ("SEND", "YIELD_FROM")


def _names_of(step: Instruction) -> tuple[str, ...]:
    """One instruction may do the work of two, and then has two names."""
    return step.argval if isinstance(step.argval, tuple) else (step.argval,)


def _loaded_path(steps: list[Instruction], index: int) -> tuple[str, ...]:
    if steps[index].opname == "LOAD_ATTR":
        return (owner := _loaded_path(steps, index - 1)) and (*owner, steps[index].argval)
    return _names_of(steps[index])[-1:] if any(load in steps[index].opname for load in _LOADS_VARIABLE) else ()


def _stored_path(steps: list[Instruction], index: int) -> tuple[str, ...]:
    if steps[index].opname == "STORE_ATTR":
        return (owner := _loaded_path(steps, index - 1)) and (*owner, steps[index].argval)
    return _names_of(steps[index])[:1] if steps[index].opname.startswith(_STORES_VARIABLE) else ()


@functools.lru_cache(maxsize=1024)
def statements_of(code: CodeType) -> tuple[Statement, ...]:
    if _ENDS_WITH not in code.co_code[::2]:
        return ()
    import dis

    steps = [step for step in dis.get_instructions(code) if step.opname not in ("COPY", "DUP_TOP", "EXTENDED_ARG")]
    assignments = [(path, step.offset) for at, step in enumerate(steps) if (path := _stored_path(steps, at))]
    jump_targets = [step.argval for step in steps if step.opcode in opcode.hasjrel or step.opcode in opcode.hasjabs]
    found = []
    for index, step in enumerate(steps):
        if step.opname in _BEGINS_WITH and not step.argrepr.endswith("enter__"):
            store = next(at for at in range(index, len(steps)) if steps[at].opname.startswith(("STORE_", "POP_TOP")))
            # `with (name := ...)` ends in a store.
            subject = _loaded_path(steps, index - 1) or _stored_path(steps, index - 1)
            if any(steps[index - len(subject)].offset < target <= step.offset for target in jump_targets):
                subject = ()  # `with a or b` may have chosen the other one.
            paths = subject, _stored_path(steps, store)
            line = next(line for start, end, line in code.co_lines() if start <= step.offset < end)
            body = steps[store].offset
            names = tuple(Name(path, next((offset for assigned, offset in assignments
                                           if offset > body and path[:len(assigned)] == assigned), len(code.co_code)))
                          for path in paths if path)
            found.append(Statement(names, line, step.offset, body))
    return tuple(found)


@functools.lru_cache(maxsize=4096)
def _handlers_at(code: CodeType, offset: int) -> tuple[int, ...]:
    """Where an exception at this instruction would go, the innermost first."""
    import dis

    instructions = dis.Bytecode(code)
    if not hasattr(instructions, "exception_entries"):  # Python 3.10
        return tuple(step.argval for step in reversed(list(instructions))
                     if step.opname in ("SETUP_WITH", "SETUP_ASYNC_WITH") and step.offset < offset < step.argval)
    found: list[int] = []
    while (entry := next((one for one in instructions.exception_entries if one.start <= offset < one.end), None)) \
            and entry.target not in found:
        found.append(offset := entry.target)
    return tuple(found)
