"""Passes the log of this process's nodes on to the logger "paxtor"."""

import atexit
import contextlib
import ctypes
import os
import threading

from . import _c, _waiting
from ._errors import Error, checked

_LEVELS = (5, 10, 20, 30, 40)
_opened: dict[int, ctypes.c_uint64] = {}


def start() -> None:
    """Only the first call in a process counts."""
    handle = ctypes.c_uint64()
    if _opened.setdefault(os.getpid(), handle) is handle:
        checked(_c.library().open_log(handle))
        threading.Thread(target=_run, args=(handle,), name="paxtor.log", daemon=True).start()
        atexit.register(_finish, handle)


def _pass_on(handle: ctypes.c_uint64) -> None:
    line = _c.LogLine(ctypes.sizeof(_c.LogLine))
    while _c.library().read_log(handle, line) == _c.OK:
        import logging  # It takes long to import, and most nodes say nothing.

        logging.getLogger("paxtor").log(_LEVELS[line.level], "%s", line.text.decode(errors="replace"))


def _run(handle: ctypes.c_uint64) -> None:
    with contextlib.suppress(Error):
        while _waiting.wait(handle, lambda ms: checked(_c.library().wait(handle, ms)), None):
            _pass_on(handle)


def _finish(handle: ctypes.c_uint64) -> None:
    """Later lines go to stderr."""
    _pass_on(handle)
    _c.library().release(handle)
