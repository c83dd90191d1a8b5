"""What the code of a running function tells about its `with` statements and its calls."""

from __future__ import annotations

import functools
import opcode
from types import CodeType, FrameType
from typing import NamedTuple

_BEGINS_WITH = frozenset(("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL"))
_ENDS_WITH = opcode.opmap["WITH_EXCEPT_START"]


class Statement(NamedTuple):
    """One item of a `with` statement."""

    names: frozenset[str]
    """The last ones of its subject and its target: b and d for `with a.b as c.d`."""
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


@functools.lru_cache(maxsize=1024)
def statements_of(code: CodeType) -> tuple[Statement, ...]:
    if _ENDS_WITH not in code.co_code[::2]:
        return ()
    import dis

    steps = [step for step in dis.get_instructions(code) if step.opname not in ("COPY", "EXTENDED_ARG")]
    found = []
    for index, step in enumerate(steps):
        if step.opname in _BEGINS_WITH and not step.argrepr.endswith("enter__"):
            store = next(later for later in steps[index:] if later.opname.startswith(("STORE_", "POP_TOP")))
            subject, target = steps[index - 1].argval, store.argval
            # One instruction may do the work of two, and then has two names.
            names = (subject[-1] if isinstance(subject, tuple) else subject,
                     target[0] if isinstance(target, tuple) else target)
            line = next(line for start, end, line in code.co_lines() if start <= step.offset < end)
            found.append(Statement(frozenset(name for name in names if isinstance(name, str)), line, step.offset,
                                   store.offset))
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
