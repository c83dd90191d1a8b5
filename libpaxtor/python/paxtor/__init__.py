"""Cluster-wide locks with fencing tokens. The manual's page is "Python".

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
import operator
import os
import threading
import time
import weakref
from collections.abc import Mapping, Sequence
from typing import Any, NoReturn, TypeAlias

from . import _c, _log, _waiting
from ._errors import Busy, Deadlock, Error, Forked, Invalid, NotJoined, OwnershipLost, TimedOut, Unreachable, checked
from ._handles import OfThisProcess
from ._locks import Held, Lock
from ._observer import Holder, Observer, Report

__all__ = ["SHARED", "Busy", "Cluster", "Deadlock", "Error", "Forked", "Held", "Holder", "Invalid", "Key", "Lock",
           "NotJoined", "Observer", "OwnershipLost", "Report", "TimedOut", "Unreachable", "default_cluster", "join"]

Key: TypeAlias = str | int | float | Sequence[Any] | Mapping[str, Any]
"""Any JSON value. The string "42" and the number 42 are one lock."""

SHARED = 4096
"""For `holders`: a reader, which shares the key with all other readers."""

_MAX_KEYS = 64
_MAX_KEY_BYTES = 4096
# A request gives a silent cluster this long beyond a short timeout, and so it does a node that still joins.
_LEAST_JOIN_WAIT = 2.5

_OTHER_ARGUMENTS = {
    "blocking": "write timeout=0 in place of blocking=False, and catch paxtor.Busy",
    "blocking_timeout": "call it timeout. A lock has no expiry: it ends with its block or its process",
    "sleep": "remove it, because a waiter is woken at once",
    "thread_local": "remove it, because any thread may release a lock",
}


def _text(text: str) -> bytes:
    if not isinstance(text, str):
        raise TypeError(f"a note must be a str, and not {type(text).__name__}")
    if "\0" in text:
        raise Invalid("a note or an option has a zero byte: remove it")
    return text.encode(errors="surrogateescape")


def _plain(value: object) -> object:
    if isinstance(value, (bytes, bytearray)):
        raise TypeError("it has bytes, so decode() them")
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Sequence):
        return list(value)
    raise TypeError(f"it has a {type(value).__name__}, so pass str() of that")


_encode = json.JSONEncoder(allow_nan=False, sort_keys=True, default=_plain).encode


def _key(key: Key) -> bytes:
    try:
        if isinstance(key, (str, Sequence)) and len(key) > _MAX_KEY_BYTES:
            raise ValueError(f"it has more than {_MAX_KEY_BYTES} bytes, so use a hash of it")
        return _encode(key).encode()
    except RecursionError:
        raise Invalid("a key has at most 32 levels") from None
    except (TypeError, ValueError) as problem:
        raise Invalid(f"a key must be a short JSON value: {problem}") from None


class Cluster(OfThisProcess):
    """This process's node, from `join`. All threads share one. It leaves when nothing refers to it any more."""

    def __init__(self) -> None:
        self._handle = ctypes.c_uint64()
        self._has_joined = False
        self._leave = weakref.finalize(self, _c.library().leave, self._handle)
        # Daemon threads may still wait for locks. The guardian reports the end of the process.
        self._leave.atexit = False

    def lock(self, key: Key, *more_keys: Key, timeout: float | None = None, strict: bool = False, note: str = "",
             holders: int = 1, lock_delay: float = 0, **others: NoReturn) -> Lock:
        """A lock of all these keys at once, for `with` or `async with`.

        timeout: raise TimedOut after waiting for so long. With 0, raise Busy in place of waiting.
        strict: the cluster never takes the lock from a silent node, and a partition ends nobody.
        note: at most 256 bytes, which observers and `paxtor why` show.
        holders: how many may hold each key at once: N for a semaphore, or SHARED.
        lock_delay: if this process dies or loses the cluster, nobody takes its place for this long.
        """
        for name in others:
            raise TypeError(f"lock() has no argument {name!r}: {_OTHER_ARGUMENTS.get(name, 'see help(cluster.lock)')}")
        if more_keys and isinstance(key, str) and isinstance(second := more_keys[0], (int, float, type(None))):
            raise TypeError(f"{second} would be a second key: write timeout={second} to limit the wait, or "
                            f'"{second}" for that key')
        if len(more_keys) >= _MAX_KEYS:
            raise Invalid(f"a lock has at most {_MAX_KEYS} keys")
        if not (hasattr(holders, "__index__") and 1 <= holders <= SHARED):
            raise Invalid(f"holders is {holders!r}: use 1 to {SHARED}")
        if timeout is not None and not hasattr(timeout, "__float__"):
            raise TypeError(f"timeout is {timeout!r}: write a number of seconds")
        if timeout is not None and timeout < 0:
            raise Invalid("timeout is negative: use None to wait forever, or 0 not to wait")
        if lock_delay and not (hasattr(lock_delay, "__float__") and lock_delay > 0):
            raise Invalid(f"lock_delay is {lock_delay!r}: use 0 to 600 seconds")
        others_in_c = (ctypes.c_char_p * (len(more_keys) + 1))(*map(_key, more_keys)) if more_keys else None
        terms = (_c.JSON_KEYS | (_c.STRICT if strict else 0), operator.index(holders),
                 _waiting.milliseconds(lock_delay) if lock_delay else 0, _text(note) if note else None, others_in_c)
        return Lock(self, _key(key), 1 + len(more_keys), _waiting.milliseconds(timeout), terms)

    def observe(self, key: Key) -> Observer:
        """Reports who holds the key."""
        return Observer(self, _key(key))

    def leave(self) -> None:
        """Waiting threads get NotJoined. Held locks stay valid, and the node leaves when the last one is released."""
        self._leave()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.leave()

    def _is_joined_within(self, timeout: float | None) -> bool:
        """Raises Unreachable after the first `join_timeout`, and whatever refuses the node."""
        if not self._has_joined:
            if not self._leave.alive:
                raise NotJoined("this node has left the cluster")
            if _waiting.wait(self._handle, lambda ms: checked(_c.library().wait(self._handle, ms)), timeout):
                self._has_joined = True
        return self._has_joined

    def _await_join(self, timeout_ms: int) -> int:
        """Returns what is left of a request's timeout."""
        began = time.monotonic()
        self._is_joined_within(_join_wait(timeout_ms))
        return _rest_of(timeout_ms, began)

    async def _await_join_async(self, timeout_ms: int) -> int:
        import asyncio

        began = time.monotonic()
        if not self._is_joined_within(0):
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(_waiting.loop_queue().news(self._handle), _join_wait(timeout_ms))
            self._is_joined_within(0)
        return _rest_of(timeout_ms, began)


def _join_wait(timeout_ms: int) -> float | None:
    return None if timeout_ms == _c.FOREVER else max(timeout_ms / 1000, _LEAST_JOIN_WAIT)


def _rest_of(timeout_ms: int, began: float) -> int:
    return timeout_ms if timeout_ms <= 0 else max(timeout_ms - int((time.monotonic() - began) * 1000), 1)


def join(*, wait: float | None = 5,
         **options: str | int | Sequence[str] | Mapping[str, str] | os.PathLike[str] | None) -> Cluster:
    """Starts a node in this process, which joins the cluster.

    It takes the node options, such as `ttl="5s"` or `alone=True`. Variables such as PAXTOR_VOTERS set the others,
    and those that are None.

    wait: if the cluster is down, return after this time. The node keeps trying, and a lock waits for it or raises
        Unreachable. With None, raise Unreachable here after the `join_timeout`.
    """
    texts = [_text(f"{name}={os.fspath(value) if isinstance(value, (str, os.PathLike)) else json.dumps(value)}")
             for name, value in options.items() if value is not None]
    cluster = Cluster()
    _log.start()
    try:
        checked(_c.library().start_join((ctypes.c_char_p * (len(texts) + 1))(*texts), cluster._handle))
        cluster._is_joined_within(wait)
    except BaseException:
        cluster.leave()
        raise
    return cluster


_default: Cluster | None = None
_default_guard = threading.RLock()


def default_cluster() -> Cluster:
    """The one node of all code in this process that calls this function. Variables such as PAXTOR_VOTERS configure it.

    The first call joins, without waiting for the cluster. So does the first after it has left.
    """
    global _default
    if (known := _default) and known._leave.alive:
        return known
    _log.start()  # Under gevent, this lets other greenlets run, which the guard may not keep out.
    with _default_guard:
        if not (_default and _default._leave.alive):
            _default = join(wait=0)
        return _default


for _kind in (Held, Lock, Holder, Observer, Report):
    _kind.__module__ = __name__
