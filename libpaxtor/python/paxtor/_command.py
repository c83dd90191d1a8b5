"""The command `paxtor` of the wheel."""

import os
import signal
import sys

from . import _c


def main() -> None:
    # Python ignores these two, and the command of `paxtor lock` would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    program = os.path.join(os.path.dirname(_c.library_file()), "..", "bin", "paxtor")
    # Python may have changed LC_CTYPE in its own environment.
    with open("/proc/self/environ", "rb") as file:
        entries = [entry.partition(b"=") for entry in file.read().split(b"\0")]
    variables = {name: value for name, _, value in entries if name}
    os.execve(program, ["paxtor", *sys.argv[1:]], variables)
