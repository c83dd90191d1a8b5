"""A lock, and a grant of it."""

from __future__ import annotations

import ctypes
import functools
import math
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Generator
from types import FrameType
from typing import TYPE_CHECKING, Any, NoReturn

from . import _c, _children, _nesting, _waiting
from ._errors import Deadlock, Invalid, checked
from ._handles import Descriptor, OfThisProcess

if TYPE_CHECKING:
    from . import Cluster

    # The flags, holders, lock delay, note and further keys of `_c.LockOptions`.
    _Terms = tuple[int, int, int, bytes | None, ctypes.Array[ctypes.c_char_p] | None]

_COROUTINE_FLAG = 0x80  # CO_COROUTINE
_NO_EXPIRY = "a lock stays valid for as long as its process is alive and reaches the cluster"
_NOT_INSIDE = (". Only code inside a `with` statement gets that statement's lock again. Use one, also for an "
               "ExitStack. To pass a lock on to another thread, use acquire()")
_OTHER_HABITS = {
    "locked": "use `held.valid` for your own lock, or cluster.observe(key) for any holder",
    "owned": "use `held.valid`, where `held` is the result of `with` or acquire()",
    "extend": f"remove the call: {_NO_EXPIRY}",
    "reacquire": f"remove the call: {_NO_EXPIRY}",
}

# Guards the lists of each Lock. A signal handler may take a lock too.
_guard = threading.RLock()


def _renew_guard() -> None:
    global _guard
    _guard = threading.RLock()


os.register_at_fork(after_in_child=_renew_guard)


# For each Held that is not released, unless a `with` statement will do that.
# A `__del__` would run for the others too, and could swallow an interrupt.
_watched: dict[int, weakref.ref[Any]] = {}


# At shutdown, the module's names may be gone.
def _watch_handle(number: int, handle: ctypes.c_uint64, _: object,
                  is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
    """The collector calls this before it closes a coroutine, which may release the lock. The handle goes afterwards."""
    if not is_finalizing():
        _watched[number] = weakref.ref(handle, functools.partial(_warn_if_held, number, handle.value))


def _warn_if_held(number: int, handle: int, _: object, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
    if is_finalizing():
        return
    _watched.pop(number, None)
    # The program may still work under the lock, so a release here could make two holders.
    if _c.library().check(handle) not in (_c.FORKED, _c.INVALID):
        warnings.warn("a paxtor lock was dropped without release(), and stays held until the process ends",
                      RuntimeWarning, stacklevel=2)


def _caller() -> object:
    """The current task, or else thread."""
    return _waiting.current_task() or threading.current_thread()


class Held(OfThisProcess):
    """A granted lock. Any thread may use it and release it."""

    token: int
    """The fencing token: larger than that of every earlier holder."""
    slots: tuple[int, ...]
    """For each key, a number below `holders` that no other holder has."""
    _descriptor: Descriptor | None = None
    _scope: _nesting.Scope | None = None
    _acquired_from: tuple[weakref.ref[Lock], object] | None = None
    _is_of_task = False
    _is_of_statement = False
    _queue: _waiting.LoopQueue | None = None
    """Set by an `async with` statement, which has looked it up already."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._handle = ctypes.c_uint64()

    # For `with lock.acquire()` and `await lock.acquire()`, which would otherwise fail with the lock held.
    def __enter__(self) -> Held:
        return self

    def __exit__(self, *exception: object) -> None:
        self._release()

    def __await__(self) -> Generator[None, None, Held]:
        yield from ()
        return self

    @property
    def valid(self) -> bool:
        """False once the lock is lost or released, and in a child of `fork`."""
        return bool(_c.library().check(self._handle) == _c.OK)

    @property
    def time_left(self) -> float:
        """How long it stays valid if the cluster falls silent now. `math.inf` for a strict lock."""
        grant = _c.Grant(_c.GRANT_SIZE)
        _c.library().read_grant(self._handle, 0, grant)
        return math.inf if grant.time_left_ms == 2**63 - 1 else int(grant.time_left_ms) / 1000

    def check(self) -> None:
        """Raises OwnershipLost, Forked or Invalid unless it is valid."""
        checked(_c.library().check(self._handle))

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is no longer valid. Returns False if the timeout passes first."""
        return _waiting.wait(self._handle, lambda ms: bool(_c.library().wait_lost(self._handle, ms) != _c.OK), timeout)

    async def lost(self) -> None:
        """Waits until it is no longer valid."""
        while self.valid:
            await _waiting.loop_queue().news(self._handle)

    def fileno(self) -> int:
        """A descriptor that becomes readable at the loss. The release closes it."""
        self._descriptor = self._descriptor or Descriptor()
        return self._descriptor.get(self._handle)

    def release(self) -> None:
        """Others find the key free when it returns. An event loop does not wait for that: see `release_async`.

        Raises Invalid if it was released before. Does nothing in a child of `fork`.
        """
        if (status := self._release()) > _c.PENDING and status != _c.FORKED:
            checked(status)

    def release_async(self) -> Coroutine[Any, Any, None]:
        """The same for asyncio. The release begins with the call, so cancelling does not stop it."""
        queue = _waiting.loop_queue() if _waiting.running_loop() else None
        status = queue.start_release(self._handle) if queue else self._release()
        self._forget()
        if status > _c.PENDING and status != _c.FORKED:
            checked(status)
        return self._finish_async(queue, status)

    def _release(self) -> int:
        """May be repeated."""
        status: int
        if self._is_of_task and (loop := _waiting.running_loop()):
            status = _waiting.loop_queue(loop).start_release(self._handle)
        elif greenlets := _waiting.greenlet_queue():
            status = greenlets.start_release(self._handle)
            self._finish_in(greenlets, status)
        else:
            status = _c.library().release(self._handle)
        self._forget()
        return status

    async def _release_async(self) -> None:
        queue = _waiting.loop_queue()
        await self._finish_async(queue, queue.start_release(self._handle))

    def _finish_in(self, queue: _waiting.GreenletQueue | None, status: int) -> None:
        self._forget()
        if queue and status == _c.PENDING:
            queue.posted(self._handle.value)

    async def _finish_async(self, queue: _waiting.LoopQueue | None, status: int) -> None:
        self._forget()
        if queue and status == _c.PENDING:
            await queue.posted(self._handle.value)

    def _watch(self) -> None:
        _watched[id(self)] = weakref.ref(self, functools.partial(_watch_handle, id(self), self._handle))

    def _forget(self) -> None:
        _watched.pop(id(self), None)
        if self._descriptor:
            self._descriptor.close()
        if self._acquired_from and (lock := self._acquired_from[0]()):
            lock._drop(self, self._acquired_from[1])

    def _read_grant(self, key_count: int) -> None:
        grant, read = _c.Grant(_c.GRANT_SIZE), _c.library().read_grant
        slots: tuple[int, ...] = ()
        for index in range(key_count):
            if status := read(self._handle, index, grant):
                checked(status)
            slots += (grant.slot,)
        self.token, self.slots = grant.token, slots


class _BlockEnd:
    """The `__exit__` or `__aexit__` of a Lock.

    A `with` statement fetches it just before it enters. So each block gets a function of its own, which knows the
    block's lock. That function is the library's: an interrupt at the start of a Python function would skip the release.

    Other code fetches it from the class, or when the block ends. It then ends the latest block that was entered so.
    """

    def __init__(self, is_async: bool) -> None:
        self._is_async = is_async

    def __get__(self, lock: Lock | None, _: object = None) -> Callable[..., Any]:
        if lock is None:
            return Lock._end_entered_async if self._is_async else Lock._end_entered
        return self._prepare(lock, sys._getframe(1))

    def _prepare(self, lock: Lock, frame: FrameType) -> Callable[..., Any]:
        held = Held(lock._cluster)
        held._is_of_statement = True
        prepared = lock._prepared[frame] = weakref.ref(held)
        entered = lock._entered[-1:]
        if entered:
            held._handle.value = entered[0]._handle.value
        queue: _waiting.LoopQueue | _waiting.GreenletQueue | None
        if self._is_async:
            queue = held._queue = _waiting.loop_queue()
        else:
            queue = _waiting.greenlet_queue()

        def finish(status: int, raised: object) -> Awaitable[None] | None:
            ended = held
            if lock._prepared.get(frame) is prepared:
                del lock._prepared[frame]
                ended = entered[0] if entered else held
            lock._close_block(ended)
            if queue:
                queue.on_release(ended._handle.value, status)
            if isinstance(queue, _waiting.LoopQueue):
                if status == _c.INVALID:  # The queue may have gone with its closed loop.
                    _c.library().start_release(ended._handle, 0)
                # A coroutine that is being closed cannot wait.
                if status != _c.PENDING or raised is GeneratorExit and frame.f_code.co_flags & _COROUTINE_FLAG:
                    return ended._finish_async(None, status)
                ended._forget()
                return queue.expect(ended._handle.value)
            ended._finish_in(queue, status)
            return None

        if queue is None:
            return functools.partial(_c.library().release_then, held._handle, finish)
        return functools.partial(_c.library().start_release_then, held._handle, queue.handle, finish)


class Lock(OfThisProcess):
    """What `Cluster.lock` returns. Each `with` or `acquire` is a new request, so threads and tasks may share it."""

    def __init__(self, cluster: Cluster, key: bytes, key_count: int, timeout_ms: int, terms: _Terms) -> None:
        self._cluster = cluster
        self._key = key
        self._key_count = key_count
        self._timeout_ms = timeout_ms
        self._terms = terms
        self._prepared: dict[FrameType, weakref.ref[Held]] = {}
        """By the frame of a `with` statement that is about to enter. Only its `__exit__` keeps each alive."""
        self._acquired: dict[object, dict[Held, None]] = {}
        """What `acquire` has returned to each thread or task."""
        self._entered: list[Held] = []
        """The open blocks without such a statement, as of an ExitStack. Each is inside the one before."""

    def acquire(self, *others: NoReturn, **named: NoReturn) -> Held:
        """Waits for the lock, also inside a block that holds it. You release the result, on any thread."""
        if others or named:
            raise TypeError("acquire() takes no arguments: write cluster.lock(key, timeout=SECONDS).acquire(), and "
                            "catch paxtor.TimedOut, or paxtor.Busy for timeout=0")
        held, withdraw = Held(self._cluster), _c.library().start_release
        try:
            self._acquire(held, None)
            return self._keep(held)
        except BaseException:
            withdraw(held._handle, 0)
            raise

    async def acquire_async(self) -> Held:
        """The same for asyncio. Cancelling it withdraws the request."""
        held, withdraw = Held(self._cluster), _c.library().start_release
        try:
            await self._acquire_async(held, None)
            return self._keep(held)
        except BaseException:
            withdraw(held._handle, 0)
            raise

    def release(self) -> None:
        """Releases what `acquire` has last returned to this thread or task."""
        # Another's lock would be wrong after a failed `acquire`, as in a `finally`, or after a loss.
        with _guard:
            latest = next(reversed(self._acquired.get(_caller(), {})), None)
        if latest is None:
            raise Invalid("this Lock is not acquired by this thread or task. To release it elsewhere, write `held = "
                          "lock.acquire()` and `held.release()`. A `with` block releases by itself")
        latest.release()

    # An interrupt may follow any call, so none stands between the end of `try` and the block.
    def __enter__(self) -> Held:
        frame, withdraw = sys._getframe(1), _c.library().start_release
        prepared = fetched() if (fetched := self._prepared.pop(frame, None)) else None
        held = prepared or Held(self._cluster)
        held._handle.value = 0
        try:
            outer = self._acquire(held, frame)
            if prepared is None:
                self._note_entered(held, outer)
            return held
        except BaseException:
            withdraw(held._handle, 0)
            self._close_block(held)
            raise

    async def __aenter__(self) -> Held:
        frame, withdraw = sys._getframe(1), _c.library().start_release
        prepared = fetched() if (fetched := self._prepared.pop(frame, None)) else None
        held = prepared or Held(self._cluster)
        held._handle.value = 0
        try:
            outer = await self._acquire_async(held, frame)
            if prepared is None:
                self._note_entered(held, outer)
            return held
        except BaseException:
            withdraw(held._handle, 0)
            self._close_block(held)
            raise

    if TYPE_CHECKING:
        def __exit__(self, *exception: object) -> None: ...

        async def __aexit__(self, *exception: object) -> None: ...
    else:
        __exit__ = _BlockEnd(is_async=False)
        __aexit__ = _BlockEnd(is_async=True)

        def __getattr__(self, name: str) -> NoReturn:
            advice = _OTHER_HABITS.get(name)
            raise AttributeError(f"a paxtor.Lock has no attribute {name!r}" + (f": {advice}" if advice else ""))

    def _keep(self, held: Held) -> Held:
        held._watch()
        caller = _caller()
        held._acquired_from = weakref.ref(self), caller
        with _guard:
            self._acquired.setdefault(caller, {})[held] = None
        return held

    def _drop(self, held: Held, caller: object) -> None:
        with _guard:
            if held in (mine := self._acquired.get(caller, {})):
                del mine[held]
                if not mine:
                    del self._acquired[caller]

    def _acquire(self, held: Held, frame: FrameType | None) -> list[_nesting.Scope]:
        """`frame` has entered the block. It is None without a block. Returns as `_request`."""
        timeout_ms = self._timeout_ms if self._cluster._has_joined else self._cluster._await_join(self._timeout_ms)
        loop = _waiting.running_loop() if frame else None
        outer = self._request(held, timeout_ms, frame, _waiting.loop_queue(loop) if loop else None)
        _waiting.wait(held._handle, lambda ms: checked(_c.library().wait(held._handle, ms)), None)
        held._read_grant(self._key_count)
        return outer

    async def _acquire_async(self, held: Held, frame: FrameType | None) -> list[_nesting.Scope]:
        held._is_of_task = True
        library, handle, queue = _c.library(), held._handle, held._queue or _waiting.loop_queue()
        timeout_ms = self._timeout_ms
        if not self._cluster._has_joined:
            timeout_ms = await self._cluster._await_join_async(timeout_ms)
        outer = self._request(held, timeout_ms, frame, queue)
        # Only a lock inside another one can have its keys already. After a cancellation, the withdrawal is the news.
        status = library.poll(handle, 0) if outer else _c.PENDING
        while status == _c.PENDING:
            if library.notify(handle, queue.handle) == _c.OK:
                await queue.expect(handle.value)
            status = library.poll(handle, 0)
        if status:
            checked(status)
        held._read_grant(self._key_count)
        return outer

    def _request(self, held: Held, timeout_ms: int, frame: FrameType | None,
                 queue: _waiting.LoopQueue | None) -> list[_nesting.Scope]:
        """`queue` is that of the running loop. Returns the scopes whose locks it may reenter."""
        flags, holders, delay_ms, note, more_keys = self._terms
        caller = 0
        outer: list[_nesting.Scope] = []
        blocked: list[_nesting.Scope] = []
        if frame is not None:
            task = sys.modules["asyncio"].current_task(queue.loop) if queue else None
            held._scope, outer, blocked = _nesting.enter(frame, task, held._is_of_statement)
            if queue and task:
                if not held._is_of_task:
                    blocked += [scope for known in list(queue.scopes) if (scope := known()) and scope.task is not task]
                queue.scopes.add(weakref.ref(held._scope, queue.scopes.discard))
            flags, caller = flags | _c.REENTRANT, held._scope.number
        options = _c.LockOptions(_c.OPTIONS_SIZE, flags, holders, delay_ms, caller)
        if note or more_keys:
            options.note, options.more_keys = note, more_keys
        if outer or blocked:
            options.outer_callers, options.blocked_callers = _callers(outer), _callers(blocked)
        _children.pass_on_marks()
        if status := _c.library().request(self._cluster._handle, self._key, timeout_ms, options, held._handle):
            checked(status, _NOT_INSIDE if blocked and status == Deadlock.code else "")
        return outer

    def _note_entered(self, held: Held, outer: list[_nesting.Scope]) -> None:
        with _guard:
            # Another thread's `__exit__` frees the key before it takes its block off the list.
            while self._entered and _c.library().check(self._entered[-1]._handle) == _c.INVALID:
                self._entered.pop()
            # Nothing would tell which of two such blocks ends.
            if self._entered and self._entered[-1]._scope not in outer:
                raise Invalid("another block uses this Lock without a `with` statement, as through an ExitStack: call "
                              "cluster.lock(...) for each block")
            self._entered.append(held)
        held._watch()

    def _close_block(self, held: Held) -> None:
        held._scope = None
        if self._entered:
            _watched.pop(id(held), None)
            with _guard:
                if held in self._entered:
                    self._entered.remove(held)

    def _end_entered(self, *exception: object) -> None:
        held = self._entered[-1]
        try:
            self._close_block(held)
        finally:
            held._release()

    async def _end_entered_async(self, *exception: object) -> None:
        held = self._entered[-1]
        self._close_block(held)
        if exception[:1] == (GeneratorExit,) or not _waiting.running_loop():
            held._release()
        else:
            await held._release_async()


def _callers(scopes: list[_nesting.Scope]) -> ctypes.Array[ctypes.c_uint64]:
    return (ctypes.c_uint64 * (len(scopes) + 1))(*(scope.number for scope in scopes))
