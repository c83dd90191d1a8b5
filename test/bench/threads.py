#!/usr/bin/python3
"""Measures the locks without actors, with three voters that sync every change. README.md has the method.

Usage: threads.py BUILD [--blocks N] [--rounds N] [--kills N] [--dir FOLDER]
It runs Debian's Python, because the comparisons need the packages python3-etcd3, etcd-server, python3-redis and
redis-server.
"""

import argparse
import asyncio
import ctypes
import functools
import importlib
import importlib.util
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "system/languages"))
from harness import ROOT, Child, await_waiter, eventually, run, use_build  # noqa: E402

sys.path.insert(0, str(ROOT / "libpaxtor/python"))
import paxtor  # noqa: E402

SECONDS_IN_ROUND = 1.5
MANY = 64


def free_addresses(count):
    with ExitStack() as stack:
        probes = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{probe.getsockname()[1]}" for probe in probes]


def start_voters(stack, work):
    addresses = dict(zip("abc", free_addresses(3), strict=True))
    os.environ["PAXTOR_VOTERS"] = ",".join(f"{name}={address}" for name, address in addresses.items())
    voters = [stack.enter_context(Child("paxtor", "node", "--name", name, "--listen", address, "--first-start",
                                        "--data-dir", f"{work}/{name}", "--log-level", "error", "--json"))
              for name, address in addresses.items()]
    for voter in voters:
        voter.line()


def start_etcd(stack, work):
    """Returns a client of the leader, which is the quickest member."""
    etcd3 = importlib.import_module("etcd3")
    addresses = free_addresses(6)
    members = ",".join(f"e{number}=http://{addresses[number]}" for number in range(3))
    for number in range(3):
        peer, client = f"http://{addresses[number]}", f"http://{addresses[3 + number]}"
        stack.enter_context(Child(
            "etcd", "--name", f"e{number}", "--data-dir", f"{work}/e{number}", "--initial-cluster", members,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client,
            "--advertise-client-urls", client, stderr=subprocess.DEVNULL))

    def leader():
        try:
            with etcd3.client(*addresses[3].split(":"), timeout=5) as client:
                found = client.status().leader
        except etcd3.exceptions.Etcd3Exception:
            return None
        return found and found.client_urls

    return etcd3.client(*eventually(leader, "etcd has a leader")[0].removeprefix("http://").split(":"))


def start_redis(stack):
    """One server, which neither replicates nor syncs."""
    redis = importlib.import_module("redis")
    host, port = free_addresses(1)[0].split(":")
    stack.enter_context(Child("redis-server", "--bind", host, "--port", port, "--save", "", "--loglevel", "warning"))
    client = redis.Redis(host, int(port))

    def answers():
        try:
            return client.ping()
        except redis.ConnectionError:
            return False

    eventually(answers, "Redis answers")
    return client


def rate_of_threads(lock, count):
    """Locks and releases a second, with a key for each thread."""
    begun = time.perf_counter()

    def cycles(number):
        done = 0
        while time.perf_counter() < begun + SECONDS_IN_ROUND:
            with lock(f"thread{number}"):
                done += 1
        return done

    with ThreadPoolExecutor(count) as pool:
        return sum(pool.map(cycles, range(count))) / (time.perf_counter() - begun)


async def rate_of_tasks(lock, count):
    begun = time.perf_counter()

    async def cycles(number):
        done = 0
        while time.perf_counter() < begun + SECONDS_IN_ROUND:
            async with lock(f"task{number}"):
                done += 1
        return done

    return sum(await asyncio.gather(*map(cycles, range(count)))) / (time.perf_counter() - begun)


def compare_with_actors(build, blocks, callers):
    rows = [line.split() for line in run(build / "test/paxtor-threads-bench", str(blocks), str(callers)).splitlines()]
    for side in ("actor", "thread"):
        wait, rate = (p50([float(row[column]) for row in rows if row[0] == side]) for column in (1, 2))
        print(f"{callers} {side}(s): {rate:.0f}/s, p50 until a grant {wait / 1000:.2f} ms", flush=True)


def compare_with_peers(cluster, peers, rounds):
    for count in (1, MANY):
        sides = {name: functools.partial(rate_of_threads, lock, count)
                 for name, lock in {"Paxtor": cluster.lock, **peers}.items()}
        sides["Paxtor with asyncio"] = lambda count=count: asyncio.run(rate_of_tasks(cluster.lock, count))
        measured = [[measure() for measure in sides.values()] for _ in range(rounds)]
        medians = map(statistics.median, zip(*measured, strict=True))
        figures = ", ".join(f"{name} {rate:.0f}/s" for name, rate in zip(sides, medians, strict=True))
        print(f"Python, {count} at once: {figures}", flush=True)


def time_takeover(cluster):
    granted = []

    def wait():
        with cluster.lock("takeover"):
            granted.append(time.perf_counter())

    with Child(sys.executable, "-uc", "import paxtor\nwith paxtor.join().lock('takeover'): input('held\\n')") as holder:
        assert holder.line() == "held"
        waiter = threading.Thread(target=wait)
        waiter.start()
        await_waiter("takeover")
        killed = time.perf_counter()
        holder.kill()
        waiter.join()
    return 1000 * (granted[0] - killed)


def p50(times):
    """Leaves out the first fifth, as warm-up."""
    return statistics.median(times[len(times) // 5:])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--blocks", type=int, default=30, help="of 100 locks, for one thread and for one actor")
    parser.add_argument("--rounds", type=int, default=5, help="of each other load")
    parser.add_argument("--kills", type=int, default=15)
    parser.add_argument("--dir", default="/var/tmp", help="on the disk that the voters use")
    given = parser.parse_args()
    library = given.build.resolve() / "libpaxtor_c.so.1"
    use_build(given.build / "tools/paxtor", library)
    ctypes.CDLL(library)
    with ExitStack() as stack:
        work = stack.enter_context(tempfile.TemporaryDirectory(prefix="paxtor-threads-", dir=given.dir))
        start_voters(stack, work)
        compare_with_actors(given.build, given.blocks, 1)
        compare_with_actors(given.build, given.rounds, 256)

        cluster = stack.enter_context(paxtor.join())
        takeovers = [time_takeover(cluster) for _ in range(given.kills)]
        print(f"Python holder killed, until the next grant: p50 {statistics.median(takeovers):.1f} ms, "
              f"longest {max(takeovers):.1f} ms")

        peers = {}
        if shutil.which("etcd") and importlib.util.find_spec("etcd3"):
            peers["etcd"] = stack.enter_context(start_etcd(stack, work)).lock
        else:
            print("No comparison with etcd: install etcd-server and python3-etcd3")
        if shutil.which("redis-server") and importlib.util.find_spec("redis"):
            peers["Redis"] = functools.partial(stack.enter_context(start_redis(stack)).lock, timeout=10)
        else:
            print("No comparison with Redis: install redis-server and python3-redis")
        compare_with_peers(cluster, peers, given.rounds)


if __name__ == "__main__":
    main()
