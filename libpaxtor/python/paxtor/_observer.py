"""Reports of who holds a key."""

from __future__ import annotations

import ctypes
import weakref
from typing import TYPE_CHECKING, NamedTuple

from . import _c, _waiting
from ._errors import Invalid, NotJoined, checked
from ._handles import Descriptor, OfThisProcess

if TYPE_CHECKING:
    from . import Cluster


class Holder(NamedTuple):
    node: str
    note: str
    token: int
    slot: int


class Report(NamedTuple):
    current: bool
    """False: the node cannot reach the cluster, and `holders` are the last that it knew."""
    holders: tuple[Holder, ...]
    """The oldest first."""


class Observer(OfThisProcess):
    """Yields a Report now, and one after each change, with `for` or `async for`. One thread or task reads it."""

    def __init__(self, cluster: Cluster, key: bytes) -> None:
        self._cluster = cluster
        self._handle = ctypes.c_uint64()
        self._descriptor = Descriptor()
        self._close = weakref.finalize(self, self._release, self._handle, self._descriptor)
        self._close.atexit = False
        self._key = key
        if cluster._has_joined:
            self._start()

    def _start(self) -> None:
        if not self._handle and self._close.alive:
            self._cluster._await_join(_c.FOREVER)
            checked(_c.library().observe(self._cluster._handle, self._key, _c.JSON_KEYS, self._handle))

    def next(self, timeout: float | None = None) -> Report | None:
        """Returns a report that it has not returned yet, or None after the timeout."""
        if not self._cluster._is_joined_within(timeout):
            return None
        self._start()
        if not _waiting.wait(self._handle, lambda ms: checked(_c.library().wait(self._handle, ms)), timeout):
            return None
        read = _c.Holder(ctypes.sizeof(_c.Holder))
        holders: list[Holder] = []
        while checked(_c.library().read_holder(self._handle, len(holders), read)) and len(holders) < read.count:
            holders.append(Holder(read.node.decode(), read.note.decode(errors="replace"), read.token, read.slot))
        return Report(bool(read.current), tuple(holders))

    def fileno(self) -> int:
        """A descriptor that is readable while `next` would not wait."""
        self._start()
        return self._descriptor.get(self._handle)

    def close(self) -> None:
        """Ends the reports, also for a loop on another thread."""
        self._close()

    def __enter__(self) -> Observer:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __iter__(self) -> Observer:
        return self

    def __next__(self) -> Report:
        try:
            while (report := self.next()) is None:
                pass
            return report
        except (NotJoined, Invalid):
            raise StopIteration from None

    def __aiter__(self) -> Observer:
        return self

    async def __anext__(self) -> Report:
        try:
            await self._cluster._await_join_async(_c.FOREVER)
            while (report := self.next(0)) is None:
                await _waiting.loop_queue().news(self._handle)
            return report
        except (NotJoined, Invalid):
            raise StopAsyncIteration from None

    @staticmethod
    def _release(handle: ctypes.c_uint64, descriptor: Descriptor) -> None:
        _c.library().release(handle)
        descriptor.close()
