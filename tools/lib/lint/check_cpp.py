"""Runs clang-tidy on C++ files, and the build's compiler on those outside test/. Any finding is an error.

Usage, from the project's root: check_cpp.py BUILD_FOLDER JOBS FILE...
Nearly all of the time goes into the headers of CAF and other libraries. So files that a unity build compiles together
are also checked together, without the other files of their target.
"""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path.cwd()
# Output files and precompiled headers. Without the latter, a missing include is a finding too.
UNWANTED_FLAGS = re.compile(
    r" (-[oc] (\"[^\"]*\"|\S+)|-Winvalid-pch|-fpch-preprocess|-Werror"
    r"|(-Xclang )?-include(-pch)? (-Xclang )?(\"[^\"]*cmake_pch[^\"]*\"|\S*cmake_pch\S*))(?= |$)"
)
DIAGNOSTIC = re.compile(r"^(.+?):\d+:\d+: (?:warning|error): ", re.MULTILINE)


@dataclass
class Unit:
    """A translation unit: a compile command of the build, and the files to check with it."""

    folder: str
    command: list[str]
    files: list[Path] = field(default_factory=list)


def read_units(build: Path) -> dict[Path, Unit]:
    """Returns the unit that compiles each source file."""
    units: dict[Path, Unit] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        unit = Unit(entry["directory"], shlex.split(UNWANTED_FLAGS.sub("", entry["command"])))
        source = Path(entry["file"])
        names = [entry["file"]]
        if source.parent.name == "Unity":
            names = re.findall(r'^#include "(.*)"$', source.read_text(), re.MULTILINE)
        for name in names:
            units.setdefault(Path(name).resolve(), unit)
    return units


def nearest_unit(path: Path, units: dict[Path, Unit]) -> Unit:
    """Returns the unit whose flags suit a header, or a source that this build does not compile."""
    if path.is_relative_to(ROOT / "libpaxtor/include"):
        path = ROOT / "actors/api" / path.name

    def closeness(source: Path) -> tuple[int, bool, bool, int]:
        shared = Path(os.path.commonpath([source, path]))
        # Among the sources of one folder, the longest command has the most include paths.
        return len(shared.parts), source.parent == path.parent, source.stem == path.stem, len(units[source].command)

    return units[max(units, key=closeness)]


def group_files(paths: list[Path], units: dict[Path, Unit]) -> list[Unit]:
    groups: dict[int, Unit] = {}
    for path in paths:
        if path.name.endswith("_caf1.cpp") and path not in units:
            print(f"{path.relative_to(ROOT)}: only a build with CAF 1.x can check more than its format")
            continue
        unit = units.get(path) or nearest_unit(path, units)
        if path.suffix == ".cpp" and path not in units:
            # It may define names, such as main, that its neighbours define too.
            unit = Unit(unit.folder, unit.command)
        groups.setdefault(id(unit), unit).files.append(path)
    return list(groups.values())


def run(command: list[str], folder: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "LC_ALL": "C"}
    return subprocess.run(
        command, cwd=folder, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


def check(unit: Unit, main_file: Path) -> str:
    """Returns the findings in the files of a unit; empty if there are none. Writes main_file."""
    main_file.write_text("".join(f'#include "{path}" // NOLINT\n' for path in unit.files))
    findings = ""
    sources = {path for path in unit.files if not path.is_relative_to(ROOT / "test")}
    if sources:
        result = run([*unit.command, "-fsyntax-only", str(main_file)], unit.folder)
        if result.returncode != 0:
            return result.stdout or f"the compiler ended with status {result.returncode}\n"
        if any(Path(name).resolve() in sources for name in DIAGNOSTIC.findall(result.stdout)):
            findings += result.stdout
    header_filter = "|".join(re.escape(f"/{path.relative_to(ROOT)}") for path in unit.files)
    tidy = [os.environ["CLANG_TIDY"], "--quiet", f"--config-file={ROOT / '.clang-tidy'}", "--warnings-as-errors=*"]
    result = run([*tidy, f"--header-filter=({header_filter})$", str(main_file), "--", *unit.command[1:]], unit.folder)
    if result.returncode != 0:
        findings += result.stdout or f"clang-tidy ended with status {result.returncode}\n"
    return findings


def main(build: str, jobs: str, *names: str) -> int:
    groups = group_files([ROOT / name for name in names], read_units(Path(build)))
    groups.sort(key=lambda unit: -len(unit.files))
    started = time.monotonic()
    status = 0
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(int(jobs)) as pool:
        checks = [pool.submit(check, unit, Path(scratch, f"unit_{number}.cpp")) for number, unit in enumerate(groups)]
        for number, finished in enumerate(as_completed(checks), 1):
            if findings := finished.result():
                print(findings, end="")
                status = 1
            print(f"[{number}/{len(checks)}] C++ units checked in {time.monotonic() - started:.0f} s", flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
