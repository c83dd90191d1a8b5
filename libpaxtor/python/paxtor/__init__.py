"""Cluster-wide locks with fencing tokens. The manual's page is "Locks without actors".

    cluster = paxtor.join()
    with cluster.lock("deploy") as held:
        deploy(held.token)

A holder that does not release a lost lock before the lease ends is ended: its process exits with status 70.
All times are seconds.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import math
import os
import select
import selectors
import sys
import threading
import time
import types
import warnings
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, NoReturn, TypeAlias

from . import _c

__all__ = ["SHARED", "Busy", "Cluster", "Deadlock", "Error", "Forked", "Held", "Holder", "Invalid", "Key", "Lock",
           "NotJoined", "Observer", "OwnershipLost", "Report", "TimedOut", "join"]

Key: TypeAlias = "str | int | float | Sequence[Key] | Mapping[str, Key]"
"""Any JSON value. The string "42" and the number 42 are one lock."""

SHARED = 4096
"""For `holders`: a reader, which shares the key with all other readers."""

# Python runs signal handlers only between calls, so a wait returns this often.
_SIGNAL_INTERVAL_MS = 50
_LONGEST_TIME = 100 * 365 * 24 * 3600


class Error(Exception):
    """Every error of this package. `code` is a status of <paxtor/paxtor.h>."""

    code = 14


class Busy(Error):
    """The timeout was 0, and somebody else holds or waits for a key."""

    code = 2


class TimedOut(Error, TimeoutError):
    """The timeout has passed. Nothing is held."""

    code = 3


class Deadlock(Error):
    """An enclosing `with` block of this thread or task holds the key."""

    code = 4


class OwnershipLost(Error):
    """The node is losing its lease. Stop the work, and release the lock at once."""

    code = 5


class NotJoined(Error):
    """The node has left."""

    code = 6


class Forked(Error):
    """This is a child of `fork`. It holds nothing, and cannot use its parent's node."""

    code = 7


class Invalid(Error, ValueError):
    """An argument or an option is wrong, or the lock was released."""

    code = 8


_ERRORS = {kind.code: kind for kind in Error.__subclasses__()}


def _checked(status: int) -> bool:
    """Returns False for PAXTOR_PENDING, and raises for an error."""
    if status in (_c.OK, _c.PENDING):
        return status == _c.OK
    error = _ERRORS.get(status, Error)(_c.library().paxtor_last_error().decode(errors="replace"))
    error.code = status
    raise error


def _text(text: str) -> bytes:
    if "\0" in text:
        raise Invalid("a note or an option has a zero byte: remove it")
    return text.encode(errors="surrogateescape")


def _key(key: Key) -> bytes:
    try:
        return json.dumps(key, allow_nan=False, sort_keys=True).encode()
    except (TypeError, ValueError) as problem:
        raise Invalid(f"a key must be a JSON value: {problem}") from None


def _milliseconds(seconds: float | None) -> int:
    """A time that has passed counts as 0."""
    if seconds is not None and math.isnan(seconds):
        raise Invalid("a time is not a number")
    return _c.FOREVER if seconds is None or seconds > _LONGEST_TIME else math.ceil(max(seconds, 0) * 1000)


def _wait(handle: ctypes.c_uint64, is_done: Callable[[int], bool], timeout: float | None) -> bool:
    """Calls `is_done` with times in milliseconds, until it returns True or the timeout has passed."""
    left = _milliseconds(timeout)
    deadline = math.inf if left == _c.FOREVER else time.monotonic() + left / 1000
    # gevent has replaced it. A wait in the library would stop all greenlets, and the holder among them.
    if not isinstance(select.select, types.BuiltinFunctionType):
        while not is_done(0):
            if (remaining := deadline - time.monotonic()) <= 0:
                return False
            with (contextlib.suppress(Invalid),  # Another thread has just released it.
                  open(_open_descriptor(handle), "rb", 0) as descriptor, selectors.DefaultSelector() as selector):
                selector.register(descriptor, selectors.EVENT_READ)
                selector.select(min(remaining, 3600))
        return True
    if threading.current_thread() is not threading.main_thread():
        return is_done(left)
    while (remaining := (deadline - time.monotonic()) * 1000) > _SIGNAL_INTERVAL_MS:
        if is_done(_SIGNAL_INTERVAL_MS):
            return True
    return is_done(math.ceil(max(remaining, 0)))


def _open_descriptor(handle: ctypes.c_uint64) -> int:
    descriptor = ctypes.c_int()
    _checked(_c.library().paxtor_descriptor(handle, descriptor))
    return descriptor.value


async def _readable(handle: ctypes.c_uint64) -> None:
    import asyncio  # It takes long to import, and most programs do not need it.

    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    descriptor = _open_descriptor(handle)
    try:
        loop.add_reader(descriptor, ready.set)
        try:
            await ready.wait()
        finally:
            loop.remove_reader(descriptor)
    finally:
        os.close(descriptor)


def _current_task() -> int:
    import asyncio

    return id(asyncio.current_task())


class _Descriptor:
    """Opens a handle's descriptor on first use, and closes it once."""

    def __init__(self) -> None:
        self._opened: list[int] = []

    def get(self, handle: ctypes.c_uint64) -> int:
        if not self._opened:
            self._opened.append(_open_descriptor(handle))
        return self._opened[0]

    def close(self) -> None:
        while self._opened:
            os.close(self._opened.pop())


class _OfThisProcess:
    """A handle is a number, which in another process would name another lock."""

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle or copy a paxtor.{type(self).__name__}: pass the key or the token, and call "
                        "paxtor.join() in each process")


class Held(_OfThisProcess):
    """A granted lock. Any thread may use it and release it."""

    token: int
    """The fencing token: larger than that of every earlier holder."""
    slots: tuple[int, ...]
    """For each key, a number below `holders` that no other holder has."""
    _is_released = True  # For __del__, if __init__ was interrupted.

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._handle = ctypes.c_uint64()
        self._descriptor = _Descriptor()
        self._is_released = False

    # At shutdown, the module's names may be gone.
    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        # The program may still work under the lock, so a release here could make two holders.
        if not is_finalizing() and self._needs_release():
            warnings.warn("a paxtor lock was dropped without release(), and stays held until the process ends",
                          RuntimeWarning, stacklevel=2)

    @property
    def valid(self) -> bool:
        """False once the lock is lost or released, and in a child of `fork`."""
        return bool(_c.library().paxtor_check(self._handle) == _c.OK)

    @property
    def time_left(self) -> float:
        """How long it stays valid if the cluster falls silent now. `math.inf` for a strict lock."""
        grant = _c.Grant(ctypes.sizeof(_c.Grant))
        _c.library().paxtor_read_grant(self._handle, 0, grant)
        return math.inf if grant.time_left_ms == 2**63 - 1 else int(grant.time_left_ms) / 1000

    def check(self) -> None:
        """Raises OwnershipLost, Forked or Invalid unless it is valid."""
        _checked(_c.library().paxtor_check(self._handle))

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is no longer valid. Returns False if the timeout passes first."""
        return _wait(self._handle, lambda ms: bool(_c.library().paxtor_wait_lost(self._handle, ms) != _c.OK), timeout)

    async def lost(self) -> None:
        """Waits until it is no longer valid."""
        while self.valid:
            with contextlib.suppress(Invalid):  # Another thread has just released it.
                await _readable(self._handle)

    def fileno(self) -> int:
        """A descriptor that becomes readable at the loss. The release closes it."""
        return self._descriptor.get(self._handle)

    def release(self) -> None:
        """Raises Invalid if it was released before. Does nothing in a child of `fork`."""
        if (status := self._release()) != _c.FORKED:
            _checked(status)

    def _needs_release(self) -> bool:
        return not self._is_released and _c.library().paxtor_check(self._handle) not in (_c.FORKED, _c.INVALID)

    def _release(self) -> int:
        status: int = _c.library().paxtor_release(self._handle)
        self._is_released = True
        self._descriptor.close()
        return status

    def _read_grant(self, key_count: int) -> None:
        grant = _c.Grant(ctypes.sizeof(_c.Grant))
        slots = []
        for index in range(key_count):
            _checked(_c.library().paxtor_read_grant(self._handle, index, grant))
            slots.append(grant.slot)
        self.token, self.slots = grant.token, tuple(slots)


class Lock(_OfThisProcess):
    """What `Cluster.lock` returns. Each `with` or `acquire` is a request of its own.

    Threads and tasks may share it. But with `holders` above 1, it serves only one `with` block.
    """

    def __init__(self, cluster: Cluster, keys: list[bytes], timeout_ms: int, options: _c.LockOptions) -> None:
        self._cluster = cluster
        self._keys = keys
        self._timeout_ms = timeout_ms
        self._options = options
        # Python does not tell __exit__ which block ends, so only one may be open. A dict, because setdefault is atomic.
        self._block: dict[str, Held] = {}

    def acquire(self) -> Held:
        """Waits for the lock. You release the result, on any thread."""
        return self._acquire(0)

    async def acquire_async(self) -> Held:
        """The same for asyncio. Cancelling it withdraws the request."""
        return await self._acquire_async(0)

    def __enter__(self) -> Held:
        return self._acquire(threading.get_ident())

    def __exit__(self, *exception: object) -> None:
        held = self._block["open"]
        try:
            self._end(held)
        except BaseException:  # Such as KeyboardInterrupt.
            self._end(held)
            raise

    async def __aenter__(self) -> Held:
        return await self._acquire_async(_current_task())

    async def __aexit__(self, *exception: object) -> None:
        self.__exit__()

    def _acquire(self, caller: int) -> Held:
        """`caller` is the thread or task of a block, or 0 without a block."""
        held = Held(self._cluster)
        try:
            self._request(held, caller, is_async=False)
            _wait(held._handle, lambda ms: _checked(_c.library().paxtor_wait(held._handle, ms)), None)
            return self._begin(held, caller)
        except BaseException:
            self._end(held)
            raise

    async def _acquire_async(self, caller: int) -> Held:
        held = Held(self._cluster)
        try:
            self._request(held, caller, is_async=True)
            while not _checked(_c.library().paxtor_wait(held._handle, 0)):
                await _readable(held._handle)
            return self._begin(held, caller)
        except BaseException:
            self._end(held)
            raise

    def _request(self, held: Held, caller: int, is_async: bool) -> None:
        if caller:
            self._refuse_mixed_blocks(held, is_async)
        options = _c.LockOptions.from_buffer_copy(self._options)
        options.caller = caller
        node = self._cluster._handle
        _checked(_c.library().paxtor_request(node, self._keys[0], self._timeout_ms, options, held._handle))

    def _refuse_mixed_blocks(self, held: Held, is_async: bool) -> None:
        """The library takes a thread and its tasks for different callers, although they can wait for each other."""
        blocks = self._cluster._blocks.by_is_async
        for other, keys in blocks[not is_async].items():
            if self._timeout_ms != 0 and not keys.isdisjoint(self._keys) and other._needs_release():
                raise Deadlock("this thread uses both `with` and `async with` for one key, and could wait for itself: "
                               "end the other block first")
        blocks[is_async][held] = set(self._keys)

    def _begin(self, held: Held, caller: int) -> Held:
        held._read_grant(len(self._keys))
        if caller and self._block.setdefault("open", held) is not held:
            raise Invalid("another `with` block has used this Lock: call cluster.lock(...) for each block")
        return held

    def _end(self, held: Held) -> None:
        """May be repeated."""
        # A Lock of several holders stays used, so that sharing it fails at once, and not only under load.
        if self._options.holders == 1 and self._block.get("open") is held:
            del self._block["open"]
        held._release()


class _ThreadBlocks(threading.local):
    """The keys of one thread's `with` blocks, and those of its `async with` blocks."""

    def __init__(self) -> None:
        self.by_is_async: list[weakref.WeakKeyDictionary[Held, set[bytes]]] = [
            weakref.WeakKeyDictionary(), weakref.WeakKeyDictionary()]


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


class Observer(_OfThisProcess):
    """Yields a Report now, and one after each change, with `for` or `async for`. One thread or task reads it."""

    def __init__(self, cluster: Cluster, key: Key) -> None:
        self._cluster = cluster
        self._handle = ctypes.c_uint64()
        self._descriptor = _Descriptor()
        self._close = weakref.finalize(self, self._release, self._handle, self._descriptor)
        self._close.atexit = False
        _checked(_c.library().paxtor_observe(cluster._handle, _key(key), _c.JSON_KEYS, self._handle))

    def next(self, timeout: float | None = None) -> Report | None:
        """Returns a report that it has not returned yet, or None after the timeout."""
        if not _wait(self._handle, lambda ms: _checked(_c.library().paxtor_wait(self._handle, ms)), timeout):
            return None
        read = _c.Holder(ctypes.sizeof(_c.Holder))
        holders: list[Holder] = []
        while _checked(_c.library().paxtor_read_holder(self._handle, len(holders), read)) and len(holders) < read.count:
            holders.append(Holder(read.node.decode(), read.note.decode(errors="replace"), read.token, read.slot))
        return Report(bool(read.current), tuple(holders))

    def fileno(self) -> int:
        """A descriptor that is readable while `next` would not wait."""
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
            while (report := self.next(0)) is None:
                await _readable(self._handle)
            return report
        except (NotJoined, Invalid):
            raise StopAsyncIteration from None

    @staticmethod
    def _release(handle: ctypes.c_uint64, descriptor: _Descriptor) -> None:
        _c.library().paxtor_release(handle)
        descriptor.close()


class Cluster(_OfThisProcess):
    """This process's node, from `join`. All threads share one. It leaves when nothing refers to it any more."""

    def __init__(self) -> None:
        self._handle = ctypes.c_uint64()
        self._blocks = _ThreadBlocks()
        self._leave = weakref.finalize(self, _c.library().paxtor_leave, self._handle)
        # Daemon threads may still wait for locks. The guardian reports the end of the process.
        self._leave.atexit = False

    def lock(self, key: Key, *more_keys: Key, timeout: float | None = None, strict: bool = False, note: str = "",
             holders: int = 1, lock_delay: float = 0) -> Lock:
        """A lock of all these keys at once, for `with` or `async with`.

        timeout: raise TimedOut after this time. With 0, raise Busy in place of waiting.
        strict: the cluster never takes the lock from a silent node, and a partition ends nobody.
        note: at most 256 bytes, which observers and `paxtor why` show.
        holders: how many may hold each key at once: N for a semaphore, or SHARED.
        lock_delay: if this process dies or loses the cluster, nobody takes its place for this long.
        """
        if not 1 <= holders <= SHARED:
            raise Invalid(f"holders is {holders}: use 1 to {SHARED}")
        if timeout is not None and timeout < 0:
            raise Invalid("timeout is negative: use None to wait forever, or 0 not to wait")
        if lock_delay < 0:
            raise Invalid("lock_delay is negative: use 0 to 10 minutes")
        keys = [_key(one) for one in (key, *more_keys)]
        options = _c.LockOptions(ctypes.sizeof(_c.LockOptions), _c.JSON_KEYS | (_c.STRICT if strict else 0), holders,
                                 _milliseconds(lock_delay), 0, _text(note), (ctypes.c_char_p * len(keys))(*keys[1:]))
        return Lock(self, keys, _milliseconds(timeout), options)

    def observe(self, key: Key) -> Observer:
        """Reports who holds the key."""
        return Observer(self, key)

    def leave(self) -> None:
        """Waiting threads get NotJoined. Held locks stay valid, and the node leaves when the last one is released."""
        self._leave()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.leave()


def join(**options: str | int | bool | Sequence[str] | os.PathLike[str] | None) -> Cluster:
    """Starts a node in this process, and waits until it has joined the cluster.

    It takes the node options, such as `ttl="5s"` or `alone=True`. Variables such as PAXTOR_VOTERS set the others,
    and those that are None.
    """
    texts = [_text(f"{name}={os.fspath(value) if isinstance(value, (str, os.PathLike)) else json.dumps(value)}")
             for name, value in options.items() if value is not None]
    cluster = Cluster()
    problems: list[Error] = []

    def run() -> None:
        try:
            _checked(_c.library().paxtor_join((ctypes.c_char_p * (len(texts) + 1))(*texts), cluster._handle))
        except Error as problem:
            problems.append(problem)

    # On another thread, so that Ctrl-C ends the wait. A node that joins after that is dropped, and leaves.
    thread = threading.Thread(target=run, name="paxtor.join", daemon=True)
    thread.start()
    thread.join()
    if problems:
        raise problems.pop()
    return cluster
