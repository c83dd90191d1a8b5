"""How threads, greenlets and tasks wait for a handle. An event loop has one queue, however many of them wait."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import math
import os
import select
import selectors
import sys
import threading
import time
import types
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _c
from ._errors import Invalid, checked

if TYPE_CHECKING:
    import asyncio

    from ._nesting import Scope

# Python runs signal handlers only between calls, so a wait of the main thread returns this often.
_SIGNAL_INTERVAL_MS = 50
_LONGEST_TIME = 100 * 365 * 24 * 3600
_READ_AT_ONCE = 1024


def milliseconds(seconds: float | None) -> int:
    """A time that has passed counts as 0."""
    if seconds is not None and math.isnan(seconds):
        raise Invalid("a time is not a number")
    return _c.FOREVER if seconds is None or seconds > _LONGEST_TIME else math.ceil(max(seconds, 0) * 1000)


def open_descriptor(handle: ctypes.c_uint64) -> int:
    descriptor = ctypes.c_int()
    checked(_c.library().descriptor(handle, descriptor))
    return descriptor.value


class _Queue:
    """Wakes the waiters of the handles that the library puts into it."""

    def __init__(self) -> None:
        self.handle = ctypes.c_uint64()
        self._waiters: dict[int, list[Any]] = {}
        self._numbers, self._count = (ctypes.c_uint64 * _READ_AT_ONCE)(), ctypes.c_uint32()
        checked(_c.library().open_queue(self.handle))
        resources = contextlib.ExitStack()
        self.close = weakref.finalize(self, resources.close)
        self.close.atexit = False
        resources.callback(_c.library().release, self.handle)
        self.descriptor = open_descriptor(self.handle)
        resources.callback(os.close, self.descriptor)

    def start_release(self, handle: ctypes.c_uint64) -> int:
        status: int = _c.library().start_release(handle, self.handle)
        self.on_release(handle.value, status)
        return status

    def on_release(self, number: int, status: int) -> None:
        """The library tells this queue only of a pending release. Those who wait for the loss must hear of all."""
        if status == _c.OK:
            self._resume(self._waiters.pop(number, []))

    def _resume(self, waiters: list[Any]) -> None:
        raise NotImplementedError

    def _take_waiters(self) -> list[Any]:
        checked(_c.library().read_queue(self.handle, self._numbers, _READ_AT_ONCE, self._count))
        return [waiter for number in self._numbers[:self._count.value] for waiter in self._waiters.pop(number, ())]

    def _forget(self, number: int, waiter: object) -> None:
        if waiter in (others := self._waiters.get(number, [])):
            others.remove(waiter)
            if not others:
                del self._waiters[number]


class LoopQueue(_Queue):
    """That of an event loop of asyncio, which keeps it alive until it is closed."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self.scopes: set[weakref.ref[Scope]] = set()
        """Of the loop's tasks. A wait that blocks the loop holds up all of them."""
        self.loop = loop
        self._new_future = loop.create_future
        loop.add_reader(self.descriptor, self._wake)

    def expect(self, number: int) -> asyncio.Future[None]:
        """Done when the library has put this number into the queue. Until then it stays here, also if cancelled."""
        future = self._new_future()
        self._waiters.setdefault(number, []).append(future)
        return future

    async def posted(self, number: int) -> None:
        """As `expect`, for a number that may never come."""
        future = self.expect(number)
        try:
            await future
        except BaseException:
            self._forget(number, future)
            raise

    async def news(self, handle: ctypes.c_uint64) -> None:
        """Waits until the handle has news, or has ended."""
        if _c.library().notify(handle, self.handle) == _c.OK:
            await self.posted(handle.value)

    def _wake(self) -> None:
        self._resume(self._take_waiters())

    def _resume(self, waiters: list[Any]) -> None:
        for future in waiters if not self.loop.is_closed() else ():
            if not future.done():
                future.set_result(None)


class GreenletQueue(_Queue):
    """That of one thread's greenlets. After gevent's monkey patch, a `Thread` is a greenlet too."""

    def __init__(self) -> None:
        super().__init__()
        threading.Thread(target=self._run, args=(os.getpid(),), name="paxtor.queue", daemon=True).start()

    def posted(self, number: int, timeout: float | None = None) -> None:
        event = threading.Event()
        self._waiters.setdefault(number, []).append(event)
        try:
            event.wait(timeout)
        finally:
            self._forget(number, event)

    def _run(self, process: int) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(self.descriptor, selectors.EVENT_READ)
            while selector.select() is not None and os.getpid() == process:
                self._resume(self._take_waiters())

    def _resume(self, waiters: list[Any]) -> None:
        for event in waiters:
            event.set()


# By the id of the loop, which its queue keeps alive.
_loop_queues: dict[int, weakref.ref[LoopQueue]] = {}
_greenlet_queues: dict[int, GreenletQueue] = {}
os.register_at_fork(after_in_child=_loop_queues.clear)
os.register_at_fork(after_in_child=_greenlet_queues.clear)


def running_loop() -> asyncio.AbstractEventLoop | None:
    # asyncio takes long to import, and most programs do not need it.
    find = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return find() if find else None


def current_task() -> asyncio.Task[object] | None:
    loop = running_loop()
    return sys.modules["asyncio"].current_task(loop) if loop else None


def loop_queue(loop: asyncio.AbstractEventLoop | None = None) -> LoopQueue:
    if (loop := loop or running_loop()) is None:
        raise Invalid("no event loop of asyncio runs here: use `with`, or call it through asyncio.run")
    if (known := _loop_queues.get(id(loop))) is None or (queue := known()) is None:
        queue = LoopQueue(loop)
        _loop_queues[id(loop)] = weakref.ref(queue, functools.partial(_loop_queues.pop, id(loop)))
    return queue


def greenlet_queue() -> GreenletQueue | None:
    """None unless gevent has patched `select`. A wait in the library would then stop the holder's greenlet too."""
    if isinstance(select.select, types.BuiltinFunctionType):
        return None
    thread = threading.get_native_id()
    if thread not in _greenlet_queues:
        for other in list(_greenlet_queues):
            if not os.path.exists(f"/proc/self/task/{other}") and (ended := _greenlet_queues.pop(other, None)):
                ended.close()
        _greenlet_queues.setdefault(thread, GreenletQueue())
    return _greenlet_queues[thread]


def wait(handle: ctypes.c_uint64, is_done: Callable[[int], bool], timeout: float | None) -> bool:
    """Calls `is_done` with times in milliseconds, until it returns True or the timeout has passed."""
    left = milliseconds(timeout)
    queue = greenlet_queue()
    if queue is None and threading.get_ident() != threading.main_thread().ident:
        return is_done(left)
    deadline = math.inf if left == _c.FOREVER else time.monotonic() + left / 1000
    if queue is None:
        while (remaining := (deadline - time.monotonic()) * 1000) > _SIGNAL_INTERVAL_MS:
            if is_done(_SIGNAL_INTERVAL_MS):
                return True
        return is_done(math.ceil(max(remaining, 0)))
    while not is_done(0):
        if (remaining := deadline - time.monotonic()) <= 0:
            return False
        if _c.library().notify(handle, queue.handle) == _c.OK:
            queue.posted(handle.value, min(remaining, 3600))
    return True
