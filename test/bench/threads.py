#!/usr/bin/python3
"""Measures the locks without actors, with three voters that sync every change. README.md has the method.

Usage: threads.py BUILD [--blocks N] [--kills N] [--dir FOLDER]
It runs Debian's Python, because the comparison needs the packages python3-etcd3 and etcd-server.
"""

import argparse
import ctypes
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
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "system/languages"))
from harness import ROOT, Child, await_waiter, eventually, run, use_build  # noqa: E402

sys.path.insert(0, str(ROOT / "libpaxtor/python"))
import paxtor  # noqa: E402

LOCKS_IN_BLOCK = 100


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


def time_block(make_lock):
    """Returns the milliseconds until each grant, and until each release has returned."""
    times = []
    for _ in range(LOCKS_IN_BLOCK):
        begun = time.perf_counter()
        with make_lock():
            granted = time.perf_counter()
        times.append((1000 * (granted - begun), 1000 * (time.perf_counter() - begun)))
    return times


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
    parser.add_argument("--blocks", type=int, default=30, help=f"of {LOCKS_IN_BLOCK} locks, for each side")
    parser.add_argument("--kills", type=int, default=15)
    parser.add_argument("--dir", default="/var/tmp", help="on the disk that the voters use")
    given = parser.parse_args()
    library = given.build.resolve() / "libpaxtor_c.so.1"
    use_build(given.build / "tools/paxtor", library)
    ctypes.CDLL(library)
    with ExitStack() as stack:
        work = stack.enter_context(tempfile.TemporaryDirectory(prefix="paxtor-threads-", dir=given.dir))
        start_voters(stack, work)
        lines = run(given.build / "test/paxtor-threads-bench", str(given.blocks)).splitlines()
        actor, thread = (p50([float(line.split()[1]) / 1000 for line in lines if line.startswith(side)])
                         for side in ("actor", "thread"))
        print(f"One lock, p50: actor {actor:.2f} ms, thread {thread:.2f} ms: {thread / actor:.2f} times as long")

        cluster = stack.enter_context(paxtor.join())
        takeovers = [time_takeover(cluster) for _ in range(given.kills)]
        print(f"Python holder killed, until the next grant: p50 {statistics.median(takeovers):.1f} ms, "
              f"longest {max(takeovers):.1f} ms")

        sides = {"Paxtor": lambda: cluster.lock("python")}
        if shutil.which("etcd") and importlib.util.find_spec("etcd3"):
            etcd = stack.enter_context(start_etcd(stack, work))
            sides["etcd"] = lambda: etcd.lock("python")
        else:
            print("No comparison with etcd: install etcd-server and python3-etcd3")
        times = {side: [] for side in sides}
        for _ in range(given.blocks):
            for side, make_lock in sides.items():
                times[side] += time_block(make_lock)
        for column, title in enumerate(("One lock", "Lock and release")):
            medians = {side: p50([row[column] for row in rows]) for side, rows in times.items()}
            ratio = f": {medians['etcd'] / medians['Paxtor']:.2f} times as quick" if "etcd" in medians else ""
            figures = ", ".join(f"{side} {ms:.2f} ms" for side, ms in medians.items())
            print(f"{title} from Python, p50: {figures}{ratio}")


if __name__ == "__main__":
    main()
