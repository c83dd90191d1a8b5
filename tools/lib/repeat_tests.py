"""Repeats tests beside a busy core, to find those that fail only now and then.

It reads the output of `ctest --show-only=json-v1` from stdin. Each test gets the same share of the time, so a short
one runs hundreds of times and a long one a few times. Each runs at least once. The output of each failure is kept.
It prints "PASSED FAILED", where a test has passed if all its runs have. Each further line names a skipped test.
"""

import argparse
import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

PROGRESS_SECONDS = 60
# The shortest tests leave the rest of their share to the others.
MAX_RUNS = 500


@dataclass(eq=False)
class Test:
    name: str
    command: list[str]
    properties: dict[str, Any]
    seconds: float = 0
    runs: int = 0
    failures: int = 0
    is_skipped: bool = False

    def matches(self, name: str, output: str) -> bool:
        """Whether the output matches the CTest property with this name."""
        return any(re.search(pattern, output, re.DOTALL) for pattern in self.properties.get(name, []))


@contextlib.contextmanager
def process_group(command: list[str], folder: str | None,
                  output: IO[bytes] | None) -> Iterator[subprocess.Popen[bytes]]:
    """Starts a process, and kills it and its children at the end."""
    # Not a session: the kernel may share time among sessions, and would shield a test from the busy core.
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                          process_group=0) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


class Run(contextlib.ExitStack):
    def __init__(self, test: Test) -> None:
        super().__init__()
        self.test = test
        self.began = time.monotonic()
        self.output = self.enter_context(tempfile.TemporaryFile())  # noqa: SIM115
        self.process = self.enter_context(
            process_group(test.command, test.properties.get("WORKING_DIRECTORY"), self.output))

    def is_over(self) -> bool:
        timeout: float = self.test.properties.get("TIMEOUT", 600)
        return self.process.poll() is not None or time.monotonic() - self.began > timeout

    def finish(self, keep: Path) -> None:
        test, status, seconds = self.test, self.process.poll(), time.monotonic() - self.began
        self.output.seek(0)
        output = self.output.read().decode(errors="replace")
        self.close()
        test.seconds += seconds
        test.runs += 1
        if status == 0 and not test.matches("FAIL_REGULAR_EXPRESSION", output):
            test.is_skipped = test.matches("SKIP_REGULAR_EXPRESSION", output)
            return
        test.failures += 1
        result = "timed out" if status is None else f"exit status {status}"
        keep.mkdir(parents=True, exist_ok=True)
        prefix = re.sub(r"\W+", "-", test.name)[:80] + "-"
        with tempfile.NamedTemporaryFile("w", dir=keep, prefix=prefix, suffix=".log", delete=False) as log:
            log.write(f"{shlex.join(test.command)}\nRun {test.runs}: {result} after {seconds:.1f} s\n\n{output}")
        print(f"FAILED in run {test.runs}: {test.name}\n  {log.name}", file=sys.stderr)


def summary(tests: list[Test]) -> str:
    runs = sorted(test.runs for test in tests)
    return (f"{sum(runs)} runs of {len(tests)} tests ({runs[0]} to {runs[-1]} each, median {runs[len(runs) // 2]}), "
            f"{sum(test.failures for test in tests)} failed")


def repeat(tests: list[Test], seconds: float, jobs: int, keep: Path) -> None:
    began = shown = time.monotonic()
    waiting = list(tests)
    running: list[Run] = []
    try:
        while waiting or running:
            while waiting and len(running) < jobs:
                test = min(waiting, key=lambda other: other.seconds)
                waiting.remove(test)
                if test.runs == 0 or (time.monotonic() - began < seconds and test.runs < MAX_RUNS):
                    running.append(Run(test))
            time.sleep(0.01)
            for run in [run for run in running if run.is_over()]:
                running.remove(run)
                run.finish(keep)
                if not run.test.is_skipped:
                    waiting.append(run.test)
            if time.monotonic() - shown >= PROGRESS_SECONDS:
                shown = time.monotonic()
                print(f"Repeating, {shown - began:.0f} of {seconds:.0f} s: {summary(tests)}", file=sys.stderr)
    finally:
        for run in running:
            run.close()
    print(f"Repeated for {time.monotonic() - began:.0f} s: {summary(tests)}", file=sys.stderr)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, required=True, help="start no repeat after this time")
    parser.add_argument("--jobs", type=int, choices=range(1, 257), metavar="N", required=True, help="tests at a time")
    parser.add_argument("--keep", type=Path, required=True, help="the folder for the output of failures")
    options = parser.parse_args()
    listed = json.load(sys.stdin)["tests"]
    if not listed or any("command" not in test for test in listed):
        parser.error("no test matches, or a test's program is not built")
    tests = [Test(test["name"], test["command"], {item["name"]: item["value"] for item in test["properties"]})
             for test in listed]
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    # It also ends if this process is killed.
    with process_group([sys.executable, "-c", f"import os\nwhile os.getppid() == {os.getpid()}: pass"], None, None):
        repeat(tests, options.seconds, options.jobs, options.keep)
    failed = sum(test.failures > 0 for test in tests)
    skipped = [test.name for test in tests if test.is_skipped and test.failures == 0]
    print(f"{len(tests) - failed - len(skipped)} {failed}", *skipped, sep="\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
