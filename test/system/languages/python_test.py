"""Tests the Python package. Usage: python_test.py PAXTOR LIBRARY [CLASS...]"""

import asyncio
import contextlib
import contextvars
import copy
import ctypes
import functools
import gc
import importlib.util
import itertools
import math
import multiprocessing.pool
import os
import pickle
import re
import select
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import types
import typing
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from harness import PATIENCE, ROOT, Child, Voter, await_waiter, eventually, leave_no_guardians, use_build

sys.path.insert(0, str(ROOT / "libpaxtor/python"))
import paxtor  # noqa: E402


def script(text):
    return Child(sys.executable, "-u", "-c", "import asyncio, os, sys, threading, paxtor\n" + textwrap.dedent(text))


def block(lock):
    """A block that any thread can begin and end, as in a web framework."""
    with lock as held:
        yield held


def interrupt_at(step):
    """A profiler that raises as a signal handler would: at the start of a function, or after a built-in one."""
    steps = itertools.count()

    def profile(frame, event, _):
        is_point = event == "c_return" or event == "call" and frame.f_code.co_name != "_warn_if_held"
        if is_point and frame.f_globals["__name__"].startswith("paxtor") and next(steps) == step:
            raise KeyboardInterrupt

    return profile


def is_alive(pid):
    with contextlib.suppress(OSError):
        return not re.search("State:\t[ZX]", Path(f"/proc/{pid}/status").read_text())
    return False


def descriptors():
    return len(os.listdir("/proc/self/fd"))


class WithVoter(unittest.TestCase):
    # So long that only a release or the guardian frees a lock in time.
    ttl = "60s"

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.voter = Voter("--ttl", self.ttl, data_dir=folder.name)
        self.addCleanup(self.voter.__exit__, None, None, None)
        os.environ.update(PAXTOR_VOTERS=self.voter.voters, PAXTOR_TTL=self.ttl)

    def join(self, **options):
        cluster = paxtor.join(wait=None, **options)
        self.addCleanup(cluster.leave)
        return cluster

    def assert_taken(self, cluster, key):
        self.assertRaises(paxtor.TimedOut, cluster.lock(key, timeout=0.05).acquire)

    def assert_free(self, cluster, key):
        cluster.lock(key, timeout=30).acquire().release()


class Locks(WithVoter):
    def test_threads_count_under_one_shared_lock(self):
        lock = self.join().lock("counter")
        tokens = []

        def count(_):
            with lock as held:
                seen = len(tokens)
                held.wait_lost(0.001)
                tokens[seen:] = [held.token]

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(count, range(40)))
        self.assertEqual(len(tokens), 40)
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_held_lock_and_its_release(self):
        cluster = self.join()
        before = descriptors()
        with self.assertRaises(KeyError), cluster.lock("k") as held:
            self.assertTrue(held.valid)
            held.check()
            self.assertTrue(1 < held.time_left <= 60)
            self.assertFalse(held.wait_lost(0.06))
            self.assertEqual(select.select([held, held], [], [], 0)[0], [])
            descriptor = held.fileno()
            self.assertRaises((paxtor.Busy, paxtor.TimedOut), cluster.lock("k", timeout=0).acquire)
            self.assertRaises(paxtor.TimedOut, cluster.lock("k", timeout=0.0001).acquire)
            self.assert_taken(cluster, "k")
            raise KeyError
        self.assertRaises(OSError, os.fstat, descriptor)
        self.assertEqual((held.valid, held.time_left, held.wait_lost()), (False, 0, True))
        self.assertRaises(paxtor.Invalid, held.check)
        self.assertRaises(paxtor.Invalid, held.release)
        eventually(lambda: descriptors() <= before, "the lock's descriptors are closed")
        with cluster.lock("k", strict=True, timeout=math.inf) as held:
            self.assertEqual(held.time_left, math.inf)
            held.release()

    def test_keys_are_those_of_the_shell(self):
        cluster = self.join()
        with cluster.lock("größe", ["invoice", 7], 42):
            for key in ("größe", "42", '["invoice",7]'):
                done = subprocess.run(["paxtor", "lock", key, "--timeout", "50ms", "--", "true"], capture_output=True)
                self.assertEqual(done.returncode, 75, done.stderr)
            self.assert_taken(cluster, "42")
            self.assert_free(cluster, "042")
            with cluster.lock("42", timeout=30):
                pass

    def test_semaphores_and_readers(self):
        cluster = self.join()
        with cluster.lock("a", holders=2) as first:
            second = cluster.lock("z", "a", holders=2).acquire()
            self.assertEqual((first.slots, second.slots), ((0,), (0, 1)))
            self.assertRaises(paxtor.TimedOut, cluster.lock("a", holders=2, timeout=0.05).acquire)
            second.release()
        with cluster.lock("r", holders=paxtor.SHARED) as outer:
            self.assertRaises(paxtor.Deadlock, cluster.lock("r").__enter__)
            with cluster.lock("r", holders=paxtor.SHARED, timeout=0) as inner:
                self.assert_taken(cluster, "r")
            self.assertEqual((outer.valid, inner.valid), (True, False))

    def test_a_block_ends_its_own_hold_on_any_thread(self):
        cluster = self.join()
        with ThreadPoolExecutor(1) as pool:
            for holders in (2, paxtor.SHARED):
                shared = cluster.lock(holders, holders=holders)
                first, second = block(shared), block(shared)
                held = [next(first), pool.submit(next, second).result()]
                pool.submit(first.close).result()
                self.assertEqual([one.valid for one in held], [False, True])
                second.close()
                self.assert_free(cluster, holders)
                with contextlib.ExitStack() as stack:
                    stack.enter_context(shared)
                    self.assertRaisesRegex(paxtor.Invalid, "for each block", pool.submit(shared.__enter__).result)
                self.assert_free(cluster, holders)

    def test_blocks_are_reentrant(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=30)

        class Wrapper:
            def __enter__(self):
                return lock.__enter__()

            def __exit__(self, *exception):
                return lock.__exit__(*exception)

        def descend(ways):
            if not ways:
                return self.assert_taken(cluster, "k") or set()
            with ways[0] as held:
                below = descend(ways[1:])
                self.assertTrue(held.valid)
            self.assertFalse(held.valid)
            return below | {held.token}

        for ways in itertools.permutations(range(4)):
            made = [lock, Wrapper(), contextlib.contextmanager(block)(lock), Wrapper()]
            self.assertEqual(len(descend([made[way] for way in ways])), 1)
        with contextlib.ExitStack() as stack:
            self.assertEqual(len({stack.enter_context(lock).token for _ in range(3)}), 1)
        self.assert_free(cluster, "k")

    def test_a_pools_thread_lends_no_lock_of_an_earlier_request(self):
        lock = self.join().lock("k", timeout=0.05)
        with ThreadPoolExecutor(1) as pool:
            suspended = block(lock)
            pool.submit(next, suspended).result()
            self.assertRaises(paxtor.TimedOut, pool.submit(next, block(lock)).result)
            suspended.close()
        # As a web framework enters a dependency: the loop of its thread stays on the stack.
        first, second = (contextlib.contextmanager(block)(lock) for _ in range(2))
        contextvars.copy_context().run(first.__enter__)
        self.assertRaises(paxtor.TimedOut, contextvars.copy_context().run, second.__enter__)
        first.__exit__(None, None, None)
        with multiprocessing.pool.ThreadPool(1) as pool:
            for _ in range(2):
                first, second = (contextlib.contextmanager(block)(lock) for _ in range(2))
                pool.apply(first.__enter__)
                self.assertRaises(paxtor.TimedOut, pool.apply, second.__enter__)
                pool.apply(first.__exit__, (None, None, None))

    def test_a_thread_that_must_end_a_block_does_not_wait_for_it(self):
        lock = self.join().lock("k", timeout=30)

        def write(*_):
            with lock:
                pass

        def left_open():
            stack = contextlib.ExitStack()
            stack.enter_context(lock)
            return stack

        async def left_open_async():
            stack = contextlib.AsyncExitStack()
            await stack.enter_async_context(lock)
            return stack

        async def main():
            async with contextlib.aclosing(await left_open_async()):
                with self.assertRaises(paxtor.Deadlock):
                    async with lock:
                        pass

        for _ in block(lock):
            self.assertRaises(paxtor.Deadlock, write)
        with contextlib.closing(left_open()), self.assertRaisesRegex(paxtor.Deadlock, "Use one"):
            write()
        asyncio.run(main())

    def test_a_helper_may_fill_an_exit_stack_in_an_attribute(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=0)

        class Job:
            __slots__ = ("parts", "stack")

            @property
            def broken(self):
                raise AssertionError

            def take(self):
                return self.parts.stack.enter_context(lock)

            async def take_async(self):
                return await self.stack.enter_async_context(lock)

            def __enter__(self):
                self.parts = types.SimpleNamespace(stack=contextlib.ExitStack())
                return self.take()

            def __exit__(self, *exception):
                self.parts.stack.close()

            def run(self):
                self.parts = types.SimpleNamespace()
                with contextlib.ExitStack() as self.parts.stack:
                    outer = self.take()
                    with lock as inner:
                        return inner.token == outer.token or self.broken

            async def run_async(self):
                async with contextlib.AsyncExitStack() as self.stack:
                    outer = await self.take_async()
                    async with lock as inner:
                        return inner.token == outer.token

        self.assertTrue(Job().run())
        self.assertTrue(asyncio.run(Job().run_async()))
        with Job() as outer, lock as inner:
            self.assertEqual(inner.token, outer.token)

    def test_a_block_that_may_be_passed_on_lends_no_lock(self):
        cluster = self.join()

        def lock():
            return cluster.lock("k", timeout=PATIENCE)

        @functools.singledispatch
        def decorated(_):
            with lock():
                pass

        def by_pop_all():
            with contextlib.ExitStack() as stack:
                stack.enter_context(lock())
                passed_on = stack.pop_all()
                self.assertRaises(paxtor.Deadlock, stack.enter_context, lock())
            self.assertRaises(paxtor.Deadlock, decorated, None)
            passed_on.close()

        def without_statement():
            stack = contextlib.ExitStack()
            stack.enter_context(lock())
            with self.assertRaises(paxtor.Deadlock):
                decorated(None)
            stack.close()

        def by_name():
            (entered := lock()).__enter__()
            with self.assertRaises(paxtor.Deadlock), lock():
                pass
            entered.__exit__(None, None, None)

        async def in_task():
            async with contextlib.AsyncExitStack() as stack:
                await stack.enter_async_context(lock())
                passed_on = stack.pop_all()
                with self.assertRaises(paxtor.Deadlock):
                    await stack.enter_async_context(lock())
            await passed_on.aclose()

        by_pop_all()
        without_statement()
        by_name()
        asyncio.run(in_task())
        self.assert_free(cluster, "k")

    def test_a_generator_reenters_its_lock_wherever_it_is_resumed(self):
        lock = self.join().lock("k", timeout=30)

        def rows():
            with lock as held:
                yield held.token
                with lock as inner:
                    yield inner.token

        async def more_rows():
            async with lock as held:
                yield held.token
                async with lock as inner:
                    yield inner.token

        async def main():
            with contextlib.closing(rows()) as stream:
                self.assertEqual(len({await asyncio.to_thread(next, stream) for _ in range(2)}), 1)
            async with contextlib.aclosing(more_rows()) as stream:
                self.assertEqual(len({await asyncio.ensure_future(anext(stream)) for _ in range(2)}), 1)

        asyncio.run(main())

    def test_explicit_calls_of_enter_and_exit_pair_up(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=30)

        def cycle(_):
            self.assertTrue(hasattr(lock, "__exit__"))
            lock.__enter__()
            lock.__exit__(None, None, None)

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(cycle, range(400)))
        cluster.lock("k", timeout=0).acquire().release()

    def test_tasks_reenter_their_own_locks_only(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=0.05)

        async def enter():
            async with lock as held:
                with lock as inner:
                    return {held.token, inner.token}

        async def main():
            async with lock as held:
                self.assertEqual(await enter(), {held.token})
                with self.assertRaises(paxtor.TimedOut):
                    await asyncio.create_task(enter())
            async with contextlib.AsyncExitStack() as stack:
                await asyncio.create_task(stack.enter_async_context(lock))
                results = await asyncio.gather(*(enter() for _ in range(20)), return_exceptions=True)
                self.assertTrue(all(isinstance(result, paxtor.TimedOut) for result in results), results)

        asyncio.run(main())
        self.assert_free(cluster, "k")

    def test_the_cluster_refuses_one_of_two_threads_that_wait_for_each_other(self):
        both_hold = threading.Barrier(2)

        def cross(cluster, own, other):
            with contextlib.suppress(paxtor.Deadlock), cluster.lock(own):
                both_hold.wait(PATIENCE)
                with cluster.lock(other):
                    return "through"
            return "refused"

        with ThreadPoolExecutor(2) as pool:
            self.assertEqual(sorted(pool.map(cross, (self.join(), self.join()), "ab", "ba")), ["refused", "through"])

    def test_a_released_key_is_free_for_the_next_process(self):
        one, other = self.join(), self.join()

        async def hand_over():
            async with one.lock("k"):
                pass
            (await other.lock("k", timeout=0).acquire_async()).release()
            await (await one.lock("k").acquire_async()).release_async()

        for _ in range(50):
            with one.lock("k"):
                pass
            other.lock("k", timeout=0).acquire().release()
            asyncio.run(hand_over())
            other.lock("k", timeout=0).acquire().release()

    def test_the_habits_of_other_locks_work_or_get_advice(self):
        cluster = self.join()
        lock = cluster.lock("k")
        self.assertTrue(lock.acquire())
        lock.release()
        self.assert_free(cluster, "k")
        self.assertRaisesRegex(paxtor.Invalid, "not acquired", lock.release)
        with lock.acquire() as held, ThreadPoolExecutor(1) as pool:
            self.assertRaisesRegex(paxtor.Invalid, "held.release", pool.submit(lock.release).result)
            self.assertTrue(held.valid)

        async def cancel_the_release():
            held = await lock.acquire()
            asyncio.create_task(held.release_async()).cancel()

        asyncio.run(cancel_the_release())
        self.assert_free(cluster, "k")
        self.assertRaisesRegex(TypeError, "number of seconds", cluster.lock, "k", timeout="5s")
        self.assertRaisesRegex(TypeError, "timeout=SECONDS", lock.acquire, blocking=False)
        self.assertRaisesRegex(TypeError, "timeout=10", cluster.lock, "k", 10)
        self.assertRaisesRegex(TypeError, "call it timeout", cluster.lock, "k", blocking_timeout=1)
        self.assertRaisesRegex(AttributeError, "stays valid", getattr, lock, "extend")

        def annotated(key: paxtor.Key | None): ...

        self.assertIn(str, typing.get_args(typing.get_type_hints(annotated)["key"]))
        with cluster.lock(range(2), types.MappingProxyType({"a": 1})):
            self.assert_taken(cluster, [0, 1])

    def test_threads_share_the_default_cluster(self):
        with ThreadPoolExecutor(8) as pool:
            (cluster,) = set(pool.map(lambda _: paxtor.default_cluster(), range(64)))
        with cluster:
            self.assert_free(cluster, "k")
        with paxtor.default_cluster() as later:
            self.assert_free(later, "k")

    def test_a_stale_release_does_not_make_a_lock_forget_its_next_holder(self):
        lock = self.join().lock("k", timeout=30)
        earlier = lock.acquire()
        earlier.release()
        later = lock.acquire()
        self.assertRaises(paxtor.Invalid, earlier.release)
        lock.release()
        self.assertFalse(later.valid)

    def test_the_log_goes_to_logging(self):
        with self.assertLogs("paxtor", "INFO") as logs:
            self.join(log_level="info")
            eventually(lambda: any("INFO:paxtor:joined the cluster" in line for line in logs.output), "it logs")

    def test_an_interrupt_leaks_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        with mock.patch("sys.unraisablehook") as unraisable, warnings.catch_warnings(record=True) as warned:
            for step in itertools.count():
                try:
                    sys.setprofile(interrupt_at(step))
                    with lock:
                        pass
                    break
                except KeyboardInterrupt:
                    pass
                finally:
                    sys.setprofile(None)
                lock.acquire().release()
        self.assertEqual([str(warning.message) for warning in warned], [])
        self.assertLessEqual({call.args[0].exc_type for call in unraisable.call_args_list}, {KeyboardInterrupt})
        lock.acquire().release()

    def test_a_block_that_never_ends_warns(self):
        with self.assertWarnsRegex(RuntimeWarning, "stays held"):
            self.join().lock("k", strict=True).__enter__()
            gc.collect()

    def test_nothing_is_pickled_or_copied(self):
        cluster = self.join()
        with cluster.lock("k") as held, cluster.observe("k") as observer:
            for thing in (cluster, cluster.lock("k"), held, observer):
                for duplicate in (pickle.dumps, copy.copy, copy.deepcopy):
                    self.assertRaisesRegex(TypeError, "in each process", duplicate, thing)

    def test_timeouts_pass_on_other_threads(self):
        cluster = self.join()
        with ThreadPoolExecutor(1) as pool, cluster.lock("k") as held:
            self.assertFalse(pool.submit(held.wait_lost, 0.01).result(PATIENCE))

    def test_a_block_that_holds_up_the_event_loop_is_refused(self):
        lock = self.join().lock("k", timeout=30)

        async def enter():
            async with lock:
                pass

        async def block_the_loop():
            with lock:
                pass

        async def main():
            async with lock:
                with self.assertRaises(paxtor.Deadlock):
                    await asyncio.create_task(block_the_loop())

        asyncio.run(main())
        with lock:
            self.assertRaises(paxtor.Deadlock, asyncio.run, enter())

        async def block_behind_a_waiter():
            held = lock.acquire()
            waiter = asyncio.create_task(enter())
            await asyncio.to_thread(await_waiter, "k")
            with self.assertRaises(paxtor.Deadlock):
                await block_the_loop()
            held.release()
            await waiter

        asyncio.run(block_behind_a_waiter())

    def test_a_reader_may_run_an_event_loop_with_readers(self):
        lock = self.join().lock("k", timeout=30, holders=paxtor.SHARED)

        async def read():
            async with lock as held:
                return held.slots

        with lock as held:
            self.assertNotEqual(asyncio.run(read()), held.slots)

    def test_a_task_may_acquire_again_and_an_async_loop_ends_at_close(self):
        cluster = self.join()

        async def main():
            held = await cluster.lock("k").acquire_async()
            with self.assertRaises(paxtor.TimedOut):
                await cluster.lock("k", timeout=0.05).acquire_async()
            held.release()
            observer = cluster.observe("k")
            async for _ in observer:
                observer.close()

        asyncio.run(main())

    def test_a_block_that_a_helper_has_entered_is_reentrant(self):
        cluster = self.join()

        def take(stack, *keys):
            return [stack.enter_context(cluster.lock(key, timeout=PATIENCE)) for key in keys]

        class Wrapper:
            def open(self):
                return lock.__enter__()

            def __enter__(self):
                return self.open()

            def __exit__(self, *exception):
                lock.__exit__(*exception)

        lock, keys = cluster.lock("a", timeout=PATIENCE), ["a", "b"]
        with contextlib.ExitStack() as stack:
            tokens = [held.token for held in take(stack, *keys)]
            self.assertEqual([held.token for held in take(stack, *keys)], tokens)
        with Wrapper() as outer, cluster.lock("a", timeout=0) as inner:
            self.assertEqual(inner.token, outer.token)

        async def take_async(stack):
            return await stack.enter_async_context(cluster.lock("a"))

        async def main():
            async with contextlib.AsyncExitStack() as stack:
                outer = await take_async(stack)
                async with cluster.lock("a", timeout=0) as inner:
                    self.assertEqual(inner.token, outer.token)

        asyncio.run(main())

    def test_a_task_that_is_dropped_in_its_block_releases_the_lock(self):
        cluster = self.join()
        ended = []

        async def in_statement(entered):
            async with cluster.lock("k"):
                entered.set_result(None)
                await entered.get_loop().create_future()

        async def in_stack(entered):
            async with contextlib.AsyncExitStack() as stack:
                await stack.enter_async_context(cluster.lock("k"))
                entered.set_result(None)
                await entered.get_loop().create_future()

        async def run(hold, entered):
            try:
                await hold(entered)
            finally:
                ended.append(hold)

        for hold in (in_statement, in_stack):
            for is_closed in (False, True):
                loop = asyncio.new_event_loop()
                loop.set_exception_handler(lambda *_: None)
                entered = loop.create_future()
                task = loop.create_task(run(hold, entered))
                loop.run_until_complete(entered)
                still_open = loop.close() if is_closed else loop
                del loop, entered, task
                with warnings.catch_warnings(record=True) as warned:
                    warnings.simplefilter("always")
                    gc.collect()
                self.assertNotIn("stays held", "".join(str(one.message) for one in warned))
                self.assertIs(ended.pop(), hold)
                cluster.lock("k", timeout=PATIENCE).acquire().release()
                if still_open:
                    still_open.close()

    def test_the_blocks_of_a_task_leave_nothing_behind(self):
        lock = self.join().lock("k")

        async def main():
            async with lock as held:
                descriptor = held.fileno()
            self.assertRaises(OSError, os.fstat, descriptor)
            gc.collect()
            self.assertEqual(paxtor._waiting.loop_queue().scopes, set())

        asyncio.run(main())

    def test_a_task_that_is_cancelled_as_its_news_arrives_holds_up_no_other(self):
        cluster = self.join()

        async def main():
            held = cluster.lock("k").acquire()
            cancelled, other = (asyncio.create_task(held.lost()) for _ in range(2))
            await asyncio.sleep(0)
            held.release()
            select.select([paxtor._waiting.loop_queue().descriptor], [], [], PATIENCE)
            # The loop's next turn runs this, then reads the queue, and only later resumes the task.
            asyncio.get_running_loop().call_soon(cancelled.cancel)
            await asyncio.wait_for(other, 30)

        asyncio.run(main())

    def test_a_timeout_that_the_join_has_used_up_is_no_try(self):
        self.addCleanup(self.join().lock("k").acquire().release)
        self.voter.send_signal(signal.SIGSTOP)
        cluster = paxtor.join(wait=0)
        self.addCleanup(cluster.leave)
        self.voter.send_signal(signal.SIGCONT)
        # Each look at the clock finds that a minute has passed.
        with mock.patch("paxtor.time", monotonic=itertools.count(step=60).__next__):
            self.assertRaises(paxtor.TimedOut, cluster.lock("k", timeout=30).acquire)

    def test_misuse_raises(self):
        cluster = self.join()
        for keys, options in [([b"bytes"], {}), ([math.nan], {}), (["k" * 5000], {}), (["k"], {"note": "a\0b"}),
                              (["k"], {"holders": 0}), (["k"], {"holders": 2**64 + 1}), (["k"], {"lock_delay": 601}),
                              (["k"], {"lock_delay": -1}), (["k"], {"timeout": math.nan}), (["k"], {"timeout": -1}),
                              (["k"], {"holders": None}), (["k"], {"lock_delay": "5s"})]:
            with self.subTest(keys=keys, options=options), self.assertRaises(paxtor.Invalid):
                cluster.lock(*keys, **options).acquire()
        with cluster.lock("k"), self.assertRaises(paxtor.Invalid), cluster.lock("k", strict=True):
            pass
        self.assertRaises(paxtor.Invalid, cluster.lock, functools.reduce(lambda inner, _: [inner], range(100_000)))
        self.assertRaises(paxtor.Invalid, cluster.lock, *range(65))
        self.assertRaisesRegex(paxtor.Invalid, "ttl", paxtor.join, tll="5s")
        with self.assertRaises(paxtor.Error) as caught:
            paxtor.join(data_dir=Path(__file__, "data"), wait=None)
        self.assertEqual((type(caught.exception), caught.exception.code), (paxtor.Error, 10))

    def test_options_of_each_type(self):
        with tempfile.TemporaryDirectory() as folder:
            with paxtor.join(voters=[self.voter.voters], guardian=False, capacity=3, data_dir=Path(folder, "data"),
                             ttl=None):
                self.assertTrue(Path(folder, "data").is_dir())

    def test_the_garbage_collector_releases_no_lock_but_ends_an_unused_node(self):
        cluster = self.join()
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            # Strict, or the watchdog would end this process a ttl after the voter's end.
            paxtor.join(name="dropped").lock("k", strict=True).acquire()
            gc.collect()
        self.assertIn("stays held", str(warned[0].message))
        self.assert_taken(cluster, "k")
        paxtor.join(name="unused")
        self.join(name="unused")

    def test_leave_ends_waits_and_loops(self):
        cluster = self.join()
        with ThreadPoolExecutor() as pool, cluster.lock("k") as held:
            reports = pool.submit(list, cluster.observe("k"))
            waiter = pool.submit(cluster.lock("k").acquire)
            await_waiter("k")
            cluster.leave()
            self.assertRaises(paxtor.NotJoined, waiter.result, PATIENCE)
            reports.result(PATIENCE)
            self.assertTrue(held.valid)

    def test_an_observer_sees_the_leader(self):
        cluster = self.join(name="here")
        with cluster.observe("leader") as observer:
            self.assertEqual(next(report for report in observer if report.current), (True, ()))
            self.assertIsNone(observer.next(0.06))
            with cluster.lock("leader", note="höst:80") as held:
                self.assertEqual(select.select([observer], [], [], PATIENCE)[0], [observer])
                self.assertEqual(observer.next(0), (True, (paxtor.Holder("here", "höst:80", held.token, 0),)))
        self.assertEqual(list(observer), [])

    def test_asyncio(self):
        cluster = self.join()
        lock = cluster.lock("k")
        tokens = []

        async def count():
            async with lock as held:
                seen = len(tokens)
                await asyncio.sleep(0)
                tokens[seen:] = [held.token]

        async def main():
            await count()
            before = descriptors()
            async with lock:
                waiting = asyncio.gather(*(count() for _ in range(599)))
                await asyncio.sleep(0)
                self.assertLessEqual(descriptors(), before)
            await waiting
            async with lock as held:
                lost = asyncio.create_task(held.lost())
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(lock.acquire_async(), 0.05)
                async for report in cluster.observe("k"):
                    if report.holders and report.holders[0].token == held.token:
                        break
                self.assertFalse(lost.done())
            await asyncio.wait_for(lost, PATIENCE)
            eventually(lambda: descriptors() <= before, "no descriptor is left")

        asyncio.run(main())
        self.assertEqual(len(tokens), 600)
        self.assert_free(cluster, "k")


class Nesting(WithVoter):
    def test_a_worker_with_a_statement_of_its_own_lends_no_lock_to_its_next_job(self):
        lock = self.join().lock("k", timeout=0.05)
        first, second = (contextlib.contextmanager(block)(lock) for _ in range(2))

        def work(*jobs):
            for job, arguments in jobs:
                with contextlib.nullcontext():
                    job(*arguments)

        self.assertRaises((paxtor.TimedOut, paxtor.Deadlock), work, (first.__enter__, ()), (second.__enter__, ()))
        first.__exit__(None, None, None)

    def test_a_wrapper_that_is_entered_by_name_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        wrapper = contextlib.contextmanager(block)(lock)
        wrapper.__enter__()
        with self.assertRaises(paxtor.Deadlock), lock:
            pass
        wrapper.__exit__(None, None, None)

    def test_a_function_without_a_statement_gets_no_lock_of_a_wrapper(self):
        lock = self.join().lock("k", timeout=30)
        wrapper = contextlib.contextmanager(block)(lock)
        begin = wrapper.__enter__

        def handle():
            begin()
            next(block(lock))

        self.assertRaises(paxtor.Deadlock, handle)
        wrapper.__exit__(None, None, None)

    def test_the_statement_of_another_exit_stack_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        passed_on = contextlib.ExitStack()
        with contextlib.ExitStack() as stack:
            passed_on.enter_context(lock)
            self.assertRaises(paxtor.Deadlock, stack.enter_context, contextlib.contextmanager(block)(lock))
        passed_on.close()

    def test_a_generator_that_an_enter_has_started_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)

        def rows():
            lock.__enter__()
            yield
            lock.__exit__(None, None, None)

        @contextlib.contextmanager
        def started(stream):
            next(stream)
            yield stream

        with started(rows()) as stream:
            self.assertRaises(paxtor.Deadlock, next, block(lock))
            list(stream)

    def test_an_exit_stack_may_be_a_global(self):
        names = {"stack": contextlib.ExitStack(), "lock": self.join().lock("k", timeout=30)}
        exec(textwrap.dedent("""
            def run():
                with stack:
                    outer = stack.enter_context(lock)
                    with lock as inner:
                        return inner.token == outer.token"""), names)
        self.assertTrue(names["run"]())

    def test_an_exit_stack_may_be_made_before_its_statement(self):
        lock = self.join().lock("k", timeout=30)
        stack = contextlib.ExitStack()
        with stack:
            outer = stack.enter_context(lock)
            with lock as inner:
                self.assertEqual(inner.token, outer.token)

    def test_a_generator_does_not_reenter_a_block_that_it_has_passed_on(self):
        lock = self.join().lock("k", timeout=30)

        def rows():
            with contextlib.ExitStack() as stack:
                stack.enter_context(lock)
                with contextlib.closing(stack.pop_all()):
                    self.assertRaises(paxtor.Deadlock, next, block(lock))
            yield

        list(rows())

    def test_a_block_is_reentrant_when_the_one_passed_on_has_ended(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=30)
        with lock as outer, contextlib.ExitStack() as stack:
            stack.enter_context(cluster.lock("other"))
            stack.pop_all().close()
            with lock as inner:
                self.assertEqual(inner.token, outer.token)

    def test_a_second_exit_stack_does_not_hide_that_the_first_is_passed_on(self):
        cluster = self.join()
        lock = cluster.lock("k", timeout=30)
        with contextlib.ExitStack() as first, contextlib.ExitStack() as second:
            first.enter_context(lock)
            second.enter_context(cluster.lock("other"))
            with contextlib.closing(first.pop_all()):
                self.assertRaises(paxtor.Deadlock, next, block(lock))

    def test_a_generator_lends_no_lock_to_the_tasks_of_its_loop(self):
        lock = self.join().lock("k", timeout=30)

        async def main():
            async with lock:
                pass

        def rows():
            with lock:
                self.assertRaises(paxtor.Deadlock, asyncio.run, main())
                yield

        list(rows())

    def test_the_exit_stack_around_a_loop_lends_no_lock_to_a_task(self):
        lock = self.join().lock("k", timeout=30)

        async def main():
            stack.enter_context(lock)
            with self.assertRaises(paxtor.Deadlock):
                async with lock:
                    pass

        with contextlib.ExitStack() as stack:
            asyncio.run(main())

    def test_a_dropped_lock_is_watched_no_longer(self):
        before = set(paxtor._locks._watched)
        with self.assertWarnsRegex(RuntimeWarning, "stays held"):
            self.join().lock("k", strict=True).acquire()
            gc.collect()
        self.assertLessEqual(set(paxtor._locks._watched), before)

    def test_a_child_of_fork_drops_a_lock_without_a_warning(self):
        with script("""
            import gc, warnings
            held = paxtor.join().lock("k").acquire()
            if not os.fork():
                with warnings.catch_warnings(record=True) as warned:
                    del held
                    gc.collect()
                print(len(warned))
                os._exit(0)
            os.wait()
            held.release()""") as child:
            self.assertEqual(child.line(), "0")
            self.assertEqual(child.wait(PATIENCE), 0)

    def test_a_lock_does_not_keep_the_threads_that_have_released_it(self):
        lock = self.join().lock("k", timeout=30)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(lambda: lock.acquire().release()).result()
        self.assertEqual(lock._acquired, {})

    def test_a_block_that_a_wrapper_has_passed_on_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        passed_on = []

        @contextlib.contextmanager
        def resources():
            with contextlib.ExitStack() as stack:
                stack.enter_context(lock)
                yield stack

        class Resources(contextlib.ExitStack):
            def __enter__(self):
                self.enter_context(lock)
                return self

        class Starter(contextlib.nullcontext):
            def __enter__(self):
                with contextlib.ExitStack() as stack:
                    stack.enter_context(lock)
                    passed_on.append(stack.pop_all())

        for make in (resources, Resources):
            with make() as stack, contextlib.closing(stack.pop_all()):
                self.assertRaises(paxtor.Deadlock, next, block(lock))
        with self.assertRaises(paxtor.Deadlock):
            for _ in range(2):
                with Starter():
                    pass
        self.assertRaises(paxtor.Deadlock, next, block(lock))
        passed_on.pop().close()
        stack = contextlib.ExitStack()  # The name is that of a statement which has ended.
        for make in (lambda: lock, lambda: contextlib.contextmanager(block)(lock)):
            stack.enter_context(make())
            self.assertRaises(paxtor.Deadlock, lambda: next(block(lock)))
            stack.close()

    def test_a_stack_that_is_filled_before_its_statement_lends_its_lock(self):
        cluster = self.join()

        def lock(key="k"):
            return cluster.lock(key, timeout=30)

        def expect_deadlock(key="k"):
            with self.assertRaises(paxtor.Deadlock):
                next(block(lock(key)))

        def bare(manager):
            stack = contextlib.ExitStack()
            return stack, stack.enter_context(manager)

        def popped(manager):
            with contextlib.ExitStack() as stack:
                held = stack.enter_context(manager)
                return stack.pop_all(), held

        for make, wrap in itertools.product((bare, popped), (lambda one: one, contextlib.contextmanager(block))):
            (other, _), (stack, held) = make(lock("other")), make(wrap(lock()))
            expect_deadlock()
            with stack:
                self.assertEqual(next(block(lock())).token, held.token)
                expect_deadlock("other")
                stack.enter_context(other)
                next(block(lock("other")))
                with contextlib.closing(stack.pop_all()):
                    expect_deadlock()

    def test_the_thread_or_task_that_enters_a_stack_takes_its_locks_over(self):
        lock = self.join().lock("k", timeout=0)

        def filled():
            with contextlib.ExitStack() as stack:
                return stack.enter_context(lock).token, stack.pop_all()

        def work(stack):
            with stack:
                yield next(block(lock)).token

        token, stack = filled()
        with ThreadPoolExecutor(1) as pool:
            steps = work(stack)
            self.assertEqual(pool.submit(next, steps).result(), token)
            self.assertRaises(paxtor.Busy, next, block(lock))
            pool.submit(steps.close).result()

        async def filled_async():
            async with contextlib.AsyncExitStack() as stack:
                await stack.enter_async_context(lock)
                return stack.pop_all()

        async def work_async(stack, inside, done):
            async with stack, lock:
                inside.set()
                await done.wait()

        async def main():
            inside, done = asyncio.Event(), asyncio.Event()
            worker = asyncio.create_task(work_async(await filled_async(), inside, done))
            await asyncio.wait_for(inside.wait(), PATIENCE)
            with self.assertRaises(paxtor.Busy):
                async with lock:
                    pass
            done.set()
            await worker
            async with await filled_async(), lock:
                pass

        asyncio.run(main())

    def test_a_name_that_now_stands_for_another_stack_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        with contextlib.ExitStack() as stack:
            held = stack.enter_context(lock)
            self.assertEqual(next(block(lock)).token, held.token)
            stack = stack.pop_all()
            self.assertRaises(paxtor.Deadlock, next, block(lock))
            stack.close()
            stack.enter_context(lock)
            self.assertRaises(paxtor.Deadlock, next, block(lock))
            stack.close()
        with (stack := contextlib.ExitStack()):
            held = stack.enter_context(lock)
            self.assertEqual(next(block(lock)).token, held.token)
            with contextlib.nullcontext(contextlib.ExitStack.pop_all(stack)) as passed_on:
                self.assertRaises(paxtor.Deadlock, next, block(lock))
        passed_on.close()

    def test_a_wrapper_with_a_filled_stack_lends_its_lock_only_by_a_statement(self):
        lock = self.join().lock("k", timeout=30)

        class Resources(contextlib.ExitStack):
            pass

        def filled():
            with Resources() as stack:
                stack.enter_context(lock)
                return stack.pop_all()

        @contextlib.contextmanager
        def entering():
            with filled() as stack:
                yield stack

        @contextlib.contextmanager
        def closing():
            with contextlib.closing(filled()):
                yield

        with entering() as stack, lock:
            self.assertIsInstance(stack, Resources)
        with closing():
            self.assertRaises(paxtor.Deadlock, next, block(lock))

    def test_a_statement_that_has_chosen_another_manager_lends_no_lock(self):
        lock = self.join().lock("k", timeout=30)
        other, stack = contextlib.nullcontext(), contextlib.ExitStack()
        with other or stack, other if lock else stack:
            stack.enter_context(lock)
            self.assertRaises(paxtor.Deadlock, next, block(lock))
        stack.close()

    def test_many_stacks_without_a_statement_have_few_scopes_and_lend_only_their_own_locks(self):
        cluster = self.join()
        stacks = [contextlib.ExitStack() for _ in range(100)]
        held = [stack.enter_context(cluster.lock(f"k{number}")) for number, stack in enumerate(stacks)]
        self.assertEqual(len({one._scope for one in held}), 65)
        for stack in stacks[:-1]:
            with stack:
                self.assertRaises(paxtor.Deadlock, next, block(cluster.lock("k99", timeout=30)))
        stacks[-1].close()

    def test_a_wrapper_lends_no_lock_after_a_second_pop_all(self):
        cluster = self.join()

        class Wrapper(contextlib.nullcontext):
            def __enter__(self):
                with contextlib.ExitStack() as stack:
                    self.held = [stack.enter_context(cluster.lock(key)) for key in "ab"]
                    self.stacks = [stack.pop_all()]
                return self

        with Wrapper() as wrapper:
            for key, held in zip("ab", wrapper.held, strict=True):
                self.assertEqual(next(block(cluster.lock(key, timeout=30))).token, held.token)
            with contextlib.closing(wrapper.stacks[0].pop_all()):
                for key in "ab":
                    self.assertRaises(paxtor.Deadlock, next, block(cluster.lock(key, timeout=30)))

    def test_the_same_attribute_of_another_object_is_not_the_stack_of_a_statement(self):
        lock = self.join().lock("k", timeout=30)
        mine, job = types.SimpleNamespace(stack=contextlib.ExitStack()), types.SimpleNamespace()
        with mine.stack:
            held = mine.stack.enter_context(lock)
            self.assertEqual(next(block(lock)).token, held.token)
            job.stack = mine.stack.pop_all()
            self.assertRaises(paxtor.Deadlock, next, block(lock))
        job.stack.close()

    def test_a_stack_that_is_filled_again_after_pop_all_keeps_its_new_lock(self):
        cluster = self.join()
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(cluster.lock("first"))
        first = stack.pop_all()
        stack.enter_context(cluster.lock("k"))
        with first:
            self.assertRaises(paxtor.Deadlock, next, block(cluster.lock("k", timeout=30)))

    def test_a_wrapper_keeps_the_locks_of_its_stack_and_of_an_inner_one(self):
        cluster = self.join()

        class Wrapper(contextlib.nullcontext):
            def __enter__(self):
                with contextlib.ExitStack() as stack:
                    stack.enter_context(cluster.lock("first"))
                    held = stack.enter_context(contextlib.ExitStack()).enter_context(cluster.lock("k"))
                    return held, stack.pop_all()

        with Wrapper() as (held, kept):
            self.addCleanup(kept.close)
            self.assertEqual(next(block(cluster.lock("k", timeout=30))).token, held.token)

    def test_a_stack_that_is_filled_early_lends_the_lock_of_a_wrappers_stack(self):
        lock = self.join().lock("k", timeout=30)

        @contextlib.contextmanager
        def resources():
            with contextlib.ExitStack() as inner:
                yield inner.enter_context(lock)

        stack = contextlib.ExitStack()
        held = stack.enter_context(resources())
        with stack:
            self.assertEqual(next(block(lock)).token, held.token)

    def test_an_exit_stack_may_be_an_attribute_of_a_class(self):
        lock = self.join().lock("k", timeout=30)
        owner = type("Owner", (), {"stack": contextlib.ExitStack()})()
        with owner.stack:
            self.assertEqual(owner.stack.enter_context(lock).token, next(block(lock)).token)

    def test_the_outermost_of_three_stacks_passes_a_lock_on(self):
        lock = self.join().lock("k", timeout=30)
        with contextlib.ExitStack() as outer:
            outer.enter_context(contextlib.ExitStack()).enter_context(contextlib.ExitStack()).enter_context(lock)
            with contextlib.closing(outer.pop_all()):
                self.assertRaises(paxtor.Deadlock, next, block(lock))

    def test_an_exit_stack_may_follow_the_target_of_another_item(self):
        lock = self.join().lock("k", timeout=30)
        stack = contextlib.ExitStack()
        with contextlib.nullcontext() as _, stack:  # Python 3.13 stores and loads in one instruction.
            self.assertEqual(stack.enter_context(lock).token, next(block(lock)).token)

    def test_an_exit_stack_may_be_a_variable_of_an_outer_function(self):
        lock = self.join().lock("k", timeout=30)
        stack = contextlib.ExitStack()

        def run():
            with stack:
                self.assertEqual(stack.enter_context(lock).token, next(block(lock)).token)

        run()

    def test_a_stack_that_is_filled_early_lends_no_lock_of_a_later_one(self):
        cluster = self.join()
        early, passed_on = contextlib.ExitStack(), contextlib.ExitStack()
        self.addCleanup(passed_on.close)
        early.enter_context(cluster.lock("first"))
        with early:
            passed_on.enter_context(cluster.lock("k"))
            self.assertRaises(paxtor.Deadlock, next, block(cluster.lock("k", timeout=30)))

    def test_a_wrapper_lends_no_lock_of_an_inner_stack_that_is_passed_on(self):
        lock = self.join().lock("k", timeout=30)

        class Wrapper(contextlib.nullcontext):
            def __enter__(self):
                with contextlib.ExitStack() as stack:
                    inner = stack.enter_context(contextlib.ExitStack())
                    inner.enter_context(lock)
                    self.stack = stack.pop_all()
                return inner

        with Wrapper() as inner, contextlib.closing(inner.pop_all()):
            self.assertRaises(paxtor.Deadlock, next, block(lock))

    def test_blocks_without_a_statement_share_a_scope_but_no_lock(self):
        cluster = self.join()
        stack = contextlib.ExitStack()
        with cluster.lock("outer") as outer:
            held = [stack.enter_context(cluster.lock(key, timeout=30)) for key in ("a", "b", "outer")]
            self.assertEqual((len({one._scope for one in held}), held[-1].token), (1, outer.token))
            for key in ("a", "b", "outer"):
                with self.assertRaises(paxtor.Deadlock):
                    stack.enter_context(cluster.lock(key, timeout=30))
            stack.close()

    def test_a_release_that_needs_no_answer_ends_the_wait_for_a_loss(self):
        cluster = self.join()

        async def watch(held):
            lost = asyncio.create_task(held.lost())
            await asyncio.sleep(0)
            return lost

        async def main():
            async with cluster.lock("k"):
                async with cluster.lock("k") as held:
                    waits = [await watch(held)]
                async with contextlib.AsyncExitStack() as stack:
                    waits.append(await watch(await stack.enter_async_context(cluster.lock("k"))))
                async with cluster.lock("k") as held:
                    waits.append(await watch(held))
                    held.release()
                async with cluster.lock("k") as held:
                    waits.append(await watch(held))
                    await held.release_async()
            await asyncio.wait_for(asyncio.gather(*waits), PATIENCE)

        asyncio.run(main())

    def test_a_statement_lends_its_lock_through_stacks_generators_and_decorators(self):
        cluster = self.join()

        def lock():
            return cluster.lock("k", timeout=30)

        def is_lent(outer):
            with lock() as inner:
                return inner.token == outer.token

        @contextlib.contextmanager
        def delegating():
            yield from block(lock())

        def logged(function):
            return lambda *arguments: function(*arguments)

        class Decorated(contextlib.ExitStack):
            @logged
            def __enter__(self):
                return self.enter_context(lock())

        for make in (delegating, Decorated):
            with make() as held:
                self.assertTrue(is_lent(held))
        with contextlib.ExitStack() as stack:
            held = stack.enter_context(lock())
            kept = stack.pop_all()
        self.assertRaises(paxtor.Deadlock, is_lent, held)
        with kept:
            self.assertTrue(is_lent(held))
        for passes_on_inner in (False, True):
            with contextlib.ExitStack() as outer:
                inner = outer.enter_context(contextlib.ExitStack())
                held = inner.enter_context(lock())
                self.assertTrue(is_lent(held))
                passed_on = (inner if passes_on_inner else outer).pop_all()
                self.assertRaises(paxtor.Deadlock, is_lent, held)
                passed_on.close()

    def test_a_wrapper_lends_its_lock_from_its_enter_to_its_exit(self):
        cluster = self.join()
        tokens = []

        def note():
            with cluster.lock("k", timeout=0) as held:
                tokens.append(held.token)

        @contextlib.contextmanager
        def wrapper():
            with cluster.lock("k"):
                note()
                try:
                    yield
                finally:
                    note()

        for fails in (False, True):
            tokens.clear()
            with (contextlib.suppress(KeyError),
                  wrapper(),
                  contextlib.ExitStack() as stack):
                stack.enter_context(cluster.lock("other"))
                stack.callback(note)
                with stack.pop_all():
                    try:
                        raise ValueError
                    except ValueError:
                        note()
                if fails:
                    raise KeyError
            self.assertEqual(tokens, tokens[:1] * 4)


class Processes(WithVoter):
    def test_ctrl_c_ends_a_wait_and_withdraws_it(self):
        cluster = self.join()
        held = cluster.lock("k").acquire()
        with script("""
            import signal
            signal.signal(signal.SIGINT, signal.default_int_handler)
            cluster = paxtor.join()
            try:
                cluster.lock("k").acquire()
            except KeyboardInterrupt as kept:
                print("interrupted")
                input()""") as child:
            await_waiter("k")
            child.send_signal(signal.SIGINT)
            self.assertEqual(child.line(), "interrupted")
            held.release()
            self.assert_free(cluster, "k")

    @unittest.skipUnless(importlib.util.find_spec("gevent"), "it needs the package gevent")
    def test_greenlets_of_gevent_wait_for_each_other(self):
        with script("""
            import gevent.monkey
            gevent.monkey.patch_all()
            lock = paxtor.join().lock("k")
            def work():
                with lock as held:
                    gevent.sleep(0.01)
                    return held.wait_lost(0.01)
            print([one.get() for one in [gevent.spawn(work) for _ in range(3)]])""") as child:
            self.assertEqual(child.line(), "[False, False, False]")

    def test_a_lock_that_outlives_the_module_prints_nothing(self):
        with script("""
            import builtins
            os.dup2(1, 2)
            os.kept = builtins.kept = paxtor.join(log_level="off").lock("k").acquire()
            sys.module = paxtor""") as child:
            self.assertEqual(child.line(), "")
            self.assertEqual(child.wait(PATIENCE), 0)

    def test_ctrl_c_ends_a_join(self):
        self.voter.send_signal(signal.SIGSTOP)
        with script("""
            import signal
            signal.signal(signal.SIGINT, signal.default_int_handler)
            sys.stderr = open(os.devnull, "w")
            paxtor.join(join_timeout="1h", wait=None)""") as child:
            eventually(lambda: len(os.listdir(f"/proc/{child.pid}/task")) > 8, "it joins")
            child.send_signal(signal.SIGINT)
            self.assertEqual(child.wait(PATIENCE), -signal.SIGINT)

    def test_the_end_of_a_process_frees_its_locks_at_once(self):
        cluster = self.join()
        for end, status in [("sys.exit(3)", 3), ("os.kill(os.getpid(), 9)", -9)]:
            with self.subTest(end), script(f"""
                cluster = paxtor.join()
                held = cluster.lock("k", strict=True).acquire()
                threading.Thread(target=cluster.lock("k").acquire, daemon=True).start()
                {end}""") as child:
                self.assertEqual(child.wait(PATIENCE), status)
                self.assert_free(cluster, "k")

    def test_the_guardian_can_tell_the_children_of_bounded_locks_from_those_of_older_strict_ones(self):
        with script("""
            import resource, struct
            from pathlib import Path
            cluster = paxtor.join()
            page = next(file for file in Path("/proc/self/fd").iterdir() if "paxtor-lease" in str(file.resolve()))
            first_marks = lambda: struct.unpack_from("24xQ8xQ", page.read_bytes())  # As in lease_page.
            mark = lambda: resource.getrlimit(10)[0]
            with cluster.lock("strict", strict=True):
                strict = mark()
                with cluster.lock("bounded").acquire():
                    print(first_marks() == (strict, mark()))
                print(first_marks() == (strict, 0))""") as child:
            self.assertEqual([child.line(), child.line()], ["True", "True"])

    def test_what_was_started_under_a_lock_is_dead_before_the_next_holder_begins(self):
        cluster = self.join()
        for end in ("os.kill(os.getpid(), 9)", "os._exit(0)", "os.execlp('sleep', 'sleep', '1000')"):
            with self.subTest(end), script(f"""
                from subprocess import Popen, check_output
                cluster = paxtor.join()
                with cluster.lock("released"):
                    spared = Popen(["cat"]).pid
                with cluster.lock("k", strict=True):
                    daemon = check_output("setsid sleep 1000 > /dev/null & echo $!", shell=True)
                    print(spared, int(daemon), Popen(["sleep", "1000"], env={{}}, start_new_session=True).pid)
                    {end}""") as child:
                processes = child.line().split()
                with cluster.lock("k", timeout=30):
                    self.assertEqual([is_alive(pid) for pid in processes], [True, False, False])

    def test_the_child_of_an_older_fork_server_dies_with_the_holder(self):
        cluster = self.join()
        with script("""
            import multiprocessing, time
            context, cluster = multiprocessing.get_context("forkserver"), paxtor.join()
            context.Process(target=os.getpid).start()
            with cluster.lock("k"):
                work = "import os, time; print(os.getpid(), flush=True); time.sleep(60)"
                context.Process(target=exec, args=(work, {})).start()
                input()""") as child:
            worker = child.line()
            child.kill()
            with cluster.lock("k", timeout=30):
                self.assertFalse(is_alive(worker))

    def test_the_child_of_a_fork_server_does_not_begin_after_the_holders_death(self):
        with script("""
            import pickle
            if os.fork() == 0:
                with paxtor.join().lock("k"):
                    print(pickle.dumps(paxtor._children._Mark()).hex())
                    os._exit(0)
            os.wait()
            try:
                pickle.loads(bytes.fromhex(input()))
                print("began")
            except ProcessLookupError:
                print("refused")""") as child:
            mark = child.line()
            # The guardian has looked for marked processes by now.
            self.assert_free(self.join(), "k")
            child.stdin.write(f"{mark}\n".encode())
            self.assertEqual(child.line(), "refused")

    def test_a_program_can_wait_for_all_its_children(self):
        with script("""
            with paxtor.join().lock("k"):
                try:
                    os.wait()
                except ChildProcessError:
                    print("none")""") as child:
            self.assertEqual(child.line(), "none")

    def test_a_join_returns_while_the_cluster_is_down(self):
        self.voter.send_signal(signal.SIGSTOP)
        cluster = paxtor.join(wait=0)
        self.addCleanup(cluster.leave)
        observer = cluster.observe("k")
        self.assertIsNone(observer.next(0))
        self.assertRaises(paxtor.Unreachable, cluster.lock("k", timeout=0).acquire)
        self.assertRaises(paxtor.Unreachable, asyncio.run, cluster.lock("k", timeout=0).acquire_async())
        self.assertRaises(paxtor.Unreachable, paxtor.join, join_timeout="100ms", wait=None)
        self.voter.send_signal(signal.SIGCONT)
        held = asyncio.run(cluster.lock("k").acquire_async())
        self.assertEqual(next(report for report in observer if report.holders).holders[0].token, held.token)
        with self.assertRaises(paxtor.TimedOut) as busy:
            cluster.lock("k", timeout=0.05).acquire()
        self.assertNotIsInstance(busy.exception, paxtor.Unreachable)
        held.release()

    def test_a_lock_delay_follows_a_death_and_no_release(self):
        cluster = self.join()
        with script("""
            cluster = paxtor.join()
            with cluster.lock("released", lock_delay=600):
                pass
            with cluster.lock("k", lock_delay=600), cluster.lock("plain"):
                os._exit(0)""") as child:
            self.assertEqual(child.wait(PATIENCE), 0)
        self.assert_free(cluster, "released")
        self.assert_free(cluster, "plain")
        self.assert_taken(cluster, "k")

    def test_a_child_of_fork_is_told_and_frees_nothing(self):
        with script("""
            cluster = paxtor.join()
            with cluster.lock("k") as held:
                if os.fork() == 0:
                    for call in (held.check, cluster.lock("other").acquire, paxtor.join):
                        try:
                            call()
                        except paxtor.Forked:
                            print("told", end=" ")
                    print(held.valid, held.wait_lost())
                    held.release()
                    sys.exit(5)
                print(os.waitstatus_to_exitcode(os.wait()[1]), held.valid)
                input()""") as child:
            self.assertEqual(child.line(), "told told told False True")
            self.assertEqual(child.line(), "5 True")
            self.assert_taken(self.join(), "k")

    def test_each_worker_of_a_pre_forking_server_joins(self):
        with script("""
            paxtor.join().leave()
            for worker in range(3):
                if os.fork() == 0:
                    with paxtor.join() as cluster, cluster.lock("k") as held:
                        os.write(1, f"{held.token}\\n".encode())
                    sys.exit()
            print([os.wait()[1] for worker in range(3)])""") as child:
            tokens = [int(child.line()) for _ in range(3)]
            self.assertEqual(tokens, sorted(set(tokens)))
            self.assertEqual(child.line(), "[0, 0, 0]")


class Outage(WithVoter):
    ttl = "8s"

    def test_holders_that_let_go_live_and_the_others_are_ended(self):
        polite = """
            cluster = paxtor.join(log_level="off")
            with cluster.lock("{key}") as held:
                print("held")
                {wait}
                try:
                    held.check()
                except paxtor.OwnershipLost:
                    print("lost")
            with cluster.lock("{key}") as again:
                print(again.token > held.token)"""
        with (script(polite.format(key="thread", wait="held.wait_lost()")) as thread,
              script(polite.format(key="task", wait="asyncio.run(held.lost())")) as task,
              script("""
                with paxtor.join(log_level="off").lock("stubborn"):
                    print("held")
                    input()""") as stubborn,
              script("""
                with paxtor.join(log_level="off").lock("strict", strict=True) as held:
                    print("held")
                    input()
                    print(held.valid)""") as strict):
            self.assertEqual([child.line() for child in (thread, task, stubborn, strict)], ["held"] * 4)
            self.voter.send_signal(signal.SIGSTOP)
            self.assertEqual([thread.line(), task.line()], ["lost", "lost"])
            self.assertEqual(stubborn.wait(PATIENCE), 70)
            self.voter.send_signal(signal.SIGCONT)
            self.assertEqual([thread.line(), task.line()], ["True", "True"])
            strict.stdin.write(b"\n")
            self.assertEqual(strict.line(), "True")

    def test_a_stopped_holder_and_the_children_of_a_lost_lock_are_killed(self):
        holder = """
            import contextlib, resource
            from subprocess import Popen
            with paxtor.join(log_level="off").lock("{key}") as held:
                child = Popen(["sleep", "1000"])
                print(child.pid)
                resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
                with contextlib.suppress(OSError):
                    while os.dup(0): pass
                held.wait_lost()
            print(child.wait())"""
        with script(holder.format(key="stopped")) as stopped, script(holder.format(key="cut off")) as cut_off:
            child, _ = stopped.line(), cut_off.line()
            # No voter can have granted the locks again. The tests of lease_rule check when a guardian kills.
            stopped.send_signal(signal.SIGSTOP)
            self.voter.send_signal(signal.SIGSTOP)
            self.assertEqual(cut_off.line(), "-9")
            self.assertEqual(stopped.wait(PATIENCE), -signal.SIGKILL)
            eventually(lambda: not is_alive(child), "the stopped holder's child is killed")
            self.voter.send_signal(signal.SIGCONT)
            self.assert_free(self.join(), "stopped")

    def test_the_release_of_a_strict_lock_arrives_after_a_leave_and_an_exit(self):
        holder = """
            cluster = paxtor.join(log_level="off", guardian={guardian})
            with cluster.lock("{key}", strict=True) as held:
                print("held")
                input()
            print("released")
            {end}"""
        ways = {"guardian": (True, "cluster.leave(); print('left'); input()"),
                "leave": (False, "cluster.leave(); input()"), "exit": (False, "")}
        with contextlib.ExitStack() as stack:
            children = [stack.enter_context(script(holder.format(key=key, guardian=guardian, end=end)))
                        for key, (guardian, end) in ways.items()]
            self.assertEqual([child.line() for child in children], ["held"] * 3)
            self.voter.kill()
            self.voter.wait()
            for child in children:
                child.stdin.write(b"\n")
            self.assertEqual([child.line() for child in children], ["released"] * 3)
            self.assertEqual(children[0].line(), "left")
            stack.enter_context(self.voter.again())
            cluster = self.join()
            for key in ways:
                self.assert_free(cluster, key)
            self.assertEqual(children[2].wait(PATIENCE), 0)


if __name__ == "__main__":
    use_build(*sys.argv[1:3])
    leave_no_guardians()
    # The linker has read LD_LIBRARY_PATH already. It finds a loaded library by its name.
    ctypes.CDLL(sys.argv[2])
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
