"""The declarations of <paxtor/paxtor.h>."""

import ctypes
import functools
import os
import shutil
import sys
from collections.abc import Iterator
from ctypes import POINTER, c_char, c_char_p, c_int, c_int64, c_uint32, c_uint64
from pathlib import Path

SONAME = "libpaxtor_c.so.1"
OK, PENDING, FORKED, INVALID = 0, 1, 7, 8
FOREVER = -1
STRICT, JSON_KEYS = 1, 2


class LockOptions(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("flags", c_uint32), ("holders", c_uint64), ("lock_delay_ms", c_int64),
                ("caller", c_uint64), ("note", c_char_p), ("more_keys", POINTER(c_char_p))]


class Grant(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("slot", c_uint32), ("token", c_uint64), ("time_left_ms", c_int64)]


class Holder(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("current", c_uint32), ("count", c_uint32), ("slot", c_uint32),
                ("token", c_uint64), ("node", c_char * 264), ("note", c_char * 264)]


def candidates() -> Iterator[str]:
    """The linker's own search comes first. It knows neither ~/.local, nor /usr/local before ldconfig has run."""
    yield SONAME
    guardian = shutil.which("paxtor-guardian")
    installed = [Path(guardian).resolve().parent.parent] if guardian and os.path.isabs(guardian) else []
    for prefix in [*installed, Path(sys.prefix), Path("/usr/local")]:
        for folder in ("lib", "lib64", "lib/*-linux-gnu"):
            yield from map(str, prefix.glob(f"{folder}/{SONAME}"))


def load() -> ctypes.CDLL:
    problems = []
    for candidate in candidates():
        try:
            return ctypes.CDLL(candidate)
        except OSError as problem:
            problems.append(str(problem))
    raise OSError(f"cannot load {SONAME} ({'; '.join(problems)}): install Paxtor, and put its folder bin into PATH, "
                  "or its folder lib into LD_LIBRARY_PATH")


@functools.cache
def library() -> ctypes.CDLL:
    """Loads it on first use. Its calls release the interpreter's lock."""
    loaded = load()
    handle = c_uint64
    loaded.paxtor_join.argtypes = [POINTER(c_char_p), POINTER(handle)]
    loaded.paxtor_leave.argtypes = [handle]
    loaded.paxtor_request.argtypes = [handle, c_char_p, c_int64, POINTER(LockOptions), POINTER(handle)]
    loaded.paxtor_wait.argtypes = [handle, c_int64]
    loaded.paxtor_check.argtypes = [handle]
    loaded.paxtor_wait_lost.argtypes = [handle, c_int64]
    loaded.paxtor_descriptor.argtypes = [handle, POINTER(c_int)]
    loaded.paxtor_read_grant.argtypes = [handle, c_uint32, POINTER(Grant)]
    loaded.paxtor_release.argtypes = [handle]
    loaded.paxtor_observe.argtypes = [handle, c_char_p, c_uint32, POINTER(handle)]
    loaded.paxtor_read_holder.argtypes = [handle, c_uint32, POINTER(Holder)]
    loaded.paxtor_last_error.restype = c_char_p
    return loaded
