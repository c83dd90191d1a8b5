"""What the tests of this folder share: child processes that end with their test, and a voter."""

import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import time
import uuid
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# For what must happen. It is never used up in a test that passes.
PATIENCE = 120


def use_build(program, library):
    """Makes this process and its children use the build's programs and library, and the package of the checkout."""
    for name in [name for name in os.environ if name.startswith("PAXTOR_")]:
        del os.environ[name]
    os.environ["PATH"] = f"{Path(program).resolve().parent}:{os.environ['PATH']}"
    os.environ["LD_LIBRARY_PATH"] = f"{Path(library).resolve().parent}:{os.environ.get('LD_LIBRARY_PATH', '')}"
    os.environ["PYTHONPATH"] = str(ROOT / "libpaxtor/python")
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    os.environ["PAXTOR_JOIN_TIMEOUT"] = f"{PATIENCE}s"


def leave_no_guardians():
    """Returns in a child, whose guardians end after it. One whose node kept a strict lock would try for a day."""
    os.environ["TEST_RUN"] = run_id = uuid.uuid4().hex
    if (child := os.fork()) == 0:
        return
    _, status = os.waitpid(child, 0)
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            is_ours = run_id.encode() in (process / "environ").read_bytes()
            if is_ours and (process / "comm").read_text() == "paxtor-guardian\n":
                os.kill(int(process.name), signal.SIGKILL)
    sys.exit(os.waitstatus_to_exitcode(status))


def skip_without(*tools):
    for tool in tools:
        if not shutil.which(tool):
            print(f"skipped: it needs the program {tool}")
            sys.exit(77)


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=5 * PATIENCE, **options)
    assert done.returncode == 0, f"{command} ended with {done.returncode}: {done.stdout}"
    return done.stdout


def eventually(condition, what):
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"it never happened that {what}"
        time.sleep(0.005)
    return result


def await_waiter(key):
    eventually(lambda: json.loads(run("paxtor", "why", key, "--json"))["waiting"], f"somebody waits for {key}")


class Child(subprocess.Popen):
    """A process that talks in lines, and is killed at the end of its `with` block."""

    def __init__(self, *command, **options):
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, **options)

    def line(self):
        assert select.select([self.stdout], [], [], PATIENCE)[0], f"{self.args} says nothing"
        return self.stdout.readline().decode().strip()

    def __exit__(self, *exception):
        self.kill()
        super().__exit__(*exception)


class Voter(Child):
    """A cluster of one voter. `voters` is the option for its clients."""

    def __init__(self, *options, host="127.0.0.1", port=0, program="paxtor", data_dir=None):
        store = ["--data-dir", data_dir] if data_dir else ["--memory"]
        super().__init__(program, "node", "--name", "v", "--voters", f"v={host}:{port}", "--listen", f"{host}:{port}",
                         *store, "--json", "--log-level", "error", *options)
        self.again = lambda: Voter(*options, port=self.voters.rpartition(":")[2], data_dir=data_dir)
        self.voters = "v=" + json.loads(self.line())["address"]
