"""What the objects share that stand for a handle of the library."""

import ctypes
import os
from typing import NoReturn

from ._waiting import open_descriptor


class Descriptor:
    """Opens a handle's descriptor on first use, and closes it once."""

    def __init__(self) -> None:
        self._opened: list[int] = []

    def get(self, handle: ctypes.c_uint64) -> int:
        if not self._opened:
            self._opened.append(open_descriptor(handle))
        return self._opened[0]

    def close(self) -> None:
        while self._opened:
            os.close(self._opened.pop())


class OfThisProcess:
    """A handle is a number, which in another process would name another lock."""

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle or copy a paxtor.{type(self).__name__}: pass the key or the token, and call "
                        "paxtor.join() in each process")
