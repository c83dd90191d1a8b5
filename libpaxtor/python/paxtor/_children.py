"""Gives the children of `multiprocessing` the mark by which they end with a lost lock.

Every process inherits that mark from its parent. But with the start method `forkserver`, the parent is a server that
may have begun before the lock.
"""

from __future__ import annotations

import os
import resource
import sys
from collections.abc import Callable

_RLIMIT_LOCKS = 10


def _adopt(mark: int, holder: int) -> _Mark:
    """Runs in the child, before its target."""
    if resource.getrlimit(_RLIMIT_LOCKS)[0] != mark:
        resource.setrlimit(_RLIMIT_LOCKS, (mark, resource.RLIM_INFINITY))
        os.kill(holder, 0)  # Raises if the holder has died, and its guardian may have looked already.
    return _Mark()


class _Mark:
    def __reduce__(self) -> tuple[Callable[[int, int], _Mark], tuple[int, int]]:
        return _adopt, (resource.getrlimit(_RLIMIT_LOCKS)[0], os.getpid())


def pass_on_marks() -> None:
    """A new `Process` copies this dictionary, and is pickled when it starts."""
    if (process := sys.modules.get("multiprocessing.process")) and "paxtor" not in (
            inherited := process.current_process()._config):
        inherited["paxtor"] = _Mark()
