"""The declarations of <paxtor/paxtor.h>."""

import ctypes
import functools
import os
from ctypes import POINTER, c_char, c_char_p, c_int, c_int64, c_uint32, c_uint64, py_object
from typing import Any

from ._where import LIBRARY

OK, PENDING, FORKED, INVALID = 0, 1, 7, 8
FOREVER = -1
STRICT, JSON_KEYS, REENTRANT = 1, 2, 4


class LockOptions(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("flags", c_uint32), ("holders", c_uint64), ("lock_delay_ms", c_int64),
                ("caller", c_uint64), ("note", c_char_p), ("more_keys", POINTER(c_char_p)),
                ("outer_callers", POINTER(c_uint64)), ("blocked_callers", POINTER(c_uint64))]


class Grant(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("slot", c_uint32), ("token", c_uint64), ("time_left_ms", c_int64)]


class Holder(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("current", c_uint32), ("count", c_uint32), ("slot", c_uint32),
                ("token", c_uint64), ("node", c_char * 264), ("note", c_char * 264)]


class LogLine(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("level", c_uint32), ("text", c_char * 4088)]


OPTIONS_SIZE, GRANT_SIZE = ctypes.sizeof(LockOptions), ctypes.sizeof(Grant)

last_line_descriptor = 2
"""For `paxtor_set_last_line_descriptor`. It counts when the library is loaded."""


def library_file() -> str:
    """A path in LIBRARY is absolute, or starts at this package."""
    return os.path.join(os.path.dirname(os.path.abspath(__file__)), LIBRARY) if "/" in LIBRARY else LIBRARY


def _load(kind: type[ctypes.CDLL]) -> ctypes.CDLL:
    try:
        return kind(library_file())
    except OSError as problem:
        advice = ("this Python has loaded a libstdc++ that is too old: update it, as with 'conda install libstdcxx-ng'"
                  if "libstdc++" in str(problem) else "install Paxtor's wheel, or the package in its prefix")
        raise OSError(f"cannot load Paxtor's library ({problem}): {advice}") from None


class Library:
    """The functions, without their prefix."""

    def __init__(self) -> None:
        # Only a function that may wait releases the interpreter's lock: with many threads, getting it back is slow.
        waits, quick = _load(ctypes.CDLL), _load(ctypes.PyDLL)

        def declare(source: ctypes.CDLL, name: str, *arguments: Any) -> Any:
            function = source[f"paxtor_{name}"]
            function.argtypes = arguments
            return function

        handle = c_uint64
        self.start_join = declare(quick, "start_join", POINTER(c_char_p), POINTER(handle))
        self.leave = declare(waits, "leave", handle)
        self.request = declare(quick, "request", handle, c_char_p, c_int64, POINTER(LockOptions), POINTER(handle))
        self.wait = declare(waits, "wait", handle, c_int64)
        self.poll = declare(quick, "wait", handle, c_int64)
        self.check = declare(quick, "check", handle)
        self.wait_lost = declare(waits, "wait_lost", handle, c_int64)
        self.descriptor = declare(quick, "descriptor", handle, POINTER(c_int))
        self.read_grant = declare(quick, "read_grant", handle, c_uint32, POINTER(Grant))
        self.release = declare(waits, "release", handle)
        self.start_release = declare(waits, "start_release", handle, handle)
        self.observe = declare(quick, "observe", handle, c_char_p, c_uint32, POINTER(handle))
        self.read_holder = declare(quick, "read_holder", handle, c_uint32, POINTER(Holder))
        self.open_queue = declare(quick, "open_queue", POINTER(handle))
        self.notify = declare(quick, "notify", handle, handle)
        self.read_queue = declare(quick, "read_queue", handle, POINTER(handle), c_uint32, POINTER(c_uint32))
        self.open_log = declare(quick, "open_log", POINTER(handle))
        self.read_log = declare(quick, "read_log", handle, POINTER(LogLine))
        self.lose_locks = declare(quick, "lose_locks", handle)
        self.last_error = declare(quick, "last_error")
        self.last_error.restype = c_char_p
        # These two serve as the `__exit__` of a block. C ignores the further arguments: a function that gets the
        # status and the exception's type afterwards and gives the result, and the three of an exception.
        self.release_then = declare(waits, "release", handle, *[py_object] * 4)
        self.start_release_then = declare(waits, "start_release", handle, handle, *[py_object] * 4)
        for function in (self.release_then, self.start_release_then):
            function.errcheck = lambda status, _, given: given[-4](status, given[-3])
        quick.paxtor_set_last_line_descriptor(last_line_descriptor)


library = functools.cache(Library)
"""Loads it on first use."""
