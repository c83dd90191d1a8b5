"""Opens the data of each release on arm64, under qemu-user, and runs it in a cluster with this machine's programs.

Usage: mixed.py NATIVE_BUILD ARM64_BUILD ARM64_ROOT
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "compat"))
from processes import PATIENCE, free_port, start

DATA = Path(__file__).parents[2] / "compat/data"


@dataclass
class Build:
    folder: str
    emulator: list[str]

    def command(self, *args: str, program: str = "tools/paxtor") -> list[str]:
        return [*self.emulator, f"{self.folder}/{program}", *args]

    def run(self, *args: str, program: str = "tools/paxtor") -> str:
        return subprocess.check_output(self.command(*args, program=program), encoding="utf-8", timeout=3 * PATIENCE)


def check_archive(cleanup: contextlib.ExitStack, archive: Path, native: Build, arm: Build) -> None:
    data = cleanup.enter_context(tempfile.TemporaryDirectory())
    subprocess.run(["tar", "-xf", archive, "-C", data], check=True)
    arm.run("store", "inspect", f"{data}/a")
    has_state = (DATA / f"{archive.name.split('-')[0]}.jsonl").exists()
    if has_state:
        # The first line has the time.
        ours, theirs = (build.run("state", "export", "--from", f"{data}/a").splitlines()[1:] for build in (native, arm))
        assert len(ours) > 1
        assert ours == theirs

    # c stays down, so each decision needs both kinds of voter.
    os.environ["PAXTOR_VOTERS"] = ",".join(f"{name}=127.0.0.1:{free_port(cleanup)}" for name in "abc")
    for name, build in (("a", arm), ("b", native)):
        start(cleanup, build.command("node", "--name", name, "--data-dir", f"{data}/{name}"))
    assert arm.run("get", "kinds", "42", "--timeout", f"{PATIENCE}s").strip() == "1.5"
    if has_state:
        for turn, build in enumerate((native, arm, native), 1):
            assert build.run("é", program="test/paxtor-char-state") == "é" * turn


def main(native: str, arm: str, root: str) -> None:
    for name in [name for name in os.environ if name.startswith("PAXTOR_")]:
        del os.environ[name]
    # An emulated program cannot start another one, such as its guardian.
    os.environ.update(PAXTOR_GUARDIAN="off", PAXTOR_TTL="10s", PAXTOR_JOIN_TIMEOUT=f"{PATIENCE}s")
    archives = sorted(set(DATA.glob("*.tar.xz")) - set(DATA.glob("archive-*")))
    assert archives
    for archive in archives:
        print(archive.name, flush=True)
        with contextlib.ExitStack() as cleanup:
            check_archive(cleanup, archive, Build(native, []), Build(arm, ["qemu-aarch64", "-L", root]))


if __name__ == "__main__":
    main(*sys.argv[1:])
