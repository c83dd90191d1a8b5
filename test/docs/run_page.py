#!/usr/bin/env python3
"""Runs the marked shell commands of a manual page as one bash script. README.md describes the marks.

Usage: run_page.py PAGE FOLDER...   The folders hold the programs that the page calls.
"""

import contextlib
import ctypes
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TIMEOUT_SECONDS = 240
PR_SET_CHILD_SUBREAPER = 36

BLOCK = re.compile(
    r"^<!-- test: run -->\n```sh\n(?P<shown>.*?)^```$|^<!-- test: hidden\n(?P<hidden>.*?)^-->$",
    re.MULTILINE | re.DOTALL,
)

PRELUDE = r"""
set -eu
trap 'echo "FAILED in the block at $block: $BASH_COMMAND"' ERR
# printed REGEX: the last shown block has printed a line that matches.
printed() { tail -c "+$((offset + 1))" "$transcript" | grep -E -- "$1" > /dev/null; }
# eventually COMMAND...: repeats the command until it succeeds, for a minute at most.
eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "never succeeded: $*"; return 1; }
    sleep 0.1
  done
}
"""


def script_of(page: Path) -> str:
    """Returns the page's marked blocks as one script."""
    text = page.read_text()
    blocks = list(BLOCK.finditer(text))
    if not blocks or len(blocks) != text.count("<!-- test:"):
        sys.exit(f"{page}: no block is marked, or a '<!-- test:' mark is malformed")
    script = PRELUDE
    for block in blocks:
        line = text.count("\n", 0, block.start()) + 1
        script += f"block={page.name}:{line}\n"
        if block["shown"] is not None:
            script += 'echo "--- $block"; offset=$(stat -c %s "$transcript")\n'
        script += block["shown"] or block["hidden"]
    # A loopback address of its own keeps the page's fixed ports free, whatever else runs.
    address = "127." + ".".join(str(random.randint(1, 254)) for _ in range(3))
    machines = address.rpartition(".")[0] + "."
    return script.replace("127.0.0.1", address).replace("10.0.0.", machines)


def stop_children() -> None:
    """Kills and reaps every process that the script has left. Orphans are children of this process."""
    children = Path(f"/proc/self/task/{os.getpid()}/children")
    while pids := [int(pid) for pid in children.read_text().split()]:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for pid in pids:
            os.waitpid(pid, 0)


def run(page: Path, folders: list[str], work: Path) -> bool:
    """Runs the page in the folder `work`, and prints its output. Returns whether it passed."""
    transcript = work / "transcript.txt"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
    environment["PATH"] = os.pathsep.join([*map(os.path.abspath, folders), os.environ["PATH"]])
    environment["PAXTOR_JOIN_TIMEOUT"] = "60s"  # The machine may be busy.
    environment["page"] = str(page.resolve())
    environment["transcript"] = str(transcript)
    command = ["bash", "-c", script_of(page)]
    status = None
    with transcript.open("a") as output:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                status = subprocess.run(
                    command, cwd=work, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                    timeout=TIMEOUT_SECONDS, start_new_session=True, check=False,
                ).returncode
        finally:
            stop_children()
    print(transcript.read_text(), end="")
    if status is None:
        print(f"FAILED: the last block did not end within {TIMEOUT_SECONDS} s")
    if status != 0:
        for log in sorted(work.glob("*.log")):
            print(f"--- the end of {log.name}", *log.read_text().splitlines()[-20:], sep="\n")
    return status == 0


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    page = Path(sys.argv[1])
    started = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="paxtor-page-") as work:
        passed = run(page, sys.argv[2:], Path(work))
    print(f"{page.name}: {'passed' if passed else 'FAILED'} after {time.monotonic() - started:.0f} s")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
