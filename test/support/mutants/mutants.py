#!/usr/bin/env python3
"""Takes out one condition at a time, and says which of these mutants survive the tests. README.md shows how it is used."""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

# In the copy: is condition `number` the one that is taken out? And a note that it was true.
SWITCH = """#pragma once
#include <cstdlib>
#include <type_traits>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
namespace paxtor::mutants {
inline int out() {
  static const int number = [] {
    const char* text = std::getenv("MUTANT");
    return text == nullptr ? -1 : std::atoi(text);
  }();
  return number;
}
inline char* seen() {
  static char* const notes = [] {
    static char nowhere[COUNT];
    const char* path = std::getenv("MUTANTS_SEEN");
    const int fd = path == nullptr ? -1 : ::open(path, O_RDWR | O_CLOEXEC);
    void* const all =
      fd < 0 ? MAP_FAILED : ::mmap(nullptr, COUNT, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (fd >= 0)
      ::close(fd);
    return all == MAP_FAILED ? nowhere : static_cast<char*>(all);
  }();
  return notes;
}
constexpr bool holds(int number, bool condition) {
  if (std::is_constant_evaluated())
    return condition;
  if (condition)
    seen()[number] = 1;
  return condition && number != out();
}
} // namespace paxtor::mutants
"""


def closing(text, start):
    """Where the parenthesis that opens at `start` is closed."""
    depth = 0
    place = start
    while place < len(text):
        char = text[place]
        if char in "\"'" and not (char == "'" and text[place - 1].isalnum()):
            place += 1
            while text[place] != char:
                place += 2 if text[place] == "\\" else 1
        elif char == "(":
            depth += 1
        elif char == ")":
            depth -= 1
            if depth == 0:
                return place
        place += 1
    raise ValueError("a parenthesis is not closed")


def switched(text, path, found):
    """The text with a switch at each condition that declares nothing; adds them to `found`."""
    result, done = [], 0
    for match in re.finditer(r"^[ }]*(?:else )?if (\()", text, re.MULTILINE):
        begin = match.start(1)
        end = closing(text, begin)
        condition = text[begin + 1 : end]
        if re.search(r"(?<![=!<>+\-|&])=(?!=)|;|canary\(", condition):
            continue
        line = text.count("\n", 0, begin) + 1
        result += [text[done : begin + 1], f"paxtor::mutants::holds({len(found)}, static_cast<bool>({condition}))"]
        found.append(f"{path}:{line}: if ({' '.join(condition.split())})")
        done = end
    return "".join(result + [text[done:]])


def make(args):
    root = Path(__file__).resolve().parents[3]
    to = Path(args.copy).resolve()
    files = subprocess.check_output(["git", "ls-files"], cwd=root, text=True).split("\n")[:-1]
    found = []
    for name in files:
        (to / name).parent.mkdir(parents=True, exist_ok=True)
        if name.endswith(".cpp") and any(name.startswith(where) for where in args.where):
            text = switched((root / name).read_text(), name, found)
            (to / name).write_text('#include "mutants.hpp"\n' + text)
        else:
            shutil.copy(root / name, to / name)
    (to / "mutants.hpp").write_text(SWITCH.replace("COUNT", str(len(found))))
    (to / "mutants.txt").write_text("\n".join(found) + "\n")
    print(f"{len(found)} conditions, listed in {to / 'mutants.txt'}")


def run(args):
    copy = Path(args.copy).resolve()
    found = (copy / "mutants.txt").read_text().split("\n")[:-1]
    notes = copy / "mutants.seen"
    command = " ".join(args.command)

    def test(**more):
        began = time.monotonic()
        try:
            outcome = subprocess.run(command, shell=True, cwd=copy, env={**os.environ, **more}, timeout=args.timeout,
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode
        except subprocess.TimeoutExpired:
            outcome = -1
        return outcome, time.monotonic() - began

    notes.write_bytes(bytes(len(found)))
    outcome, took = test(MUTANTS_SEEN=str(notes))
    if outcome != 0:
        sys.exit(f"the tests fail with nothing taken out (status {outcome}): {command}")
    seen = [number for number, note in enumerate(notes.read_bytes()) if note]
    print(f"{took:.0f} s a run; {len(seen)} of {len(found)} conditions are ever true", flush=True)
    if args.never:
        print("\n".join(line for number, line in enumerate(found) if number not in set(seen)))
    chosen = random.Random(args.seed).sample(seen, min(args.count, len(seen)))
    survived = 0
    for number in chosen:
        outcome, took = test(MUTANT=str(number))
        survived += outcome == 0
        print(f"{'SURVIVED' if outcome == 0 else 'killed'} after {took:.0f} s: {number} {found[number]}", flush=True)
    if chosen:
        print(f"{survived} of {len(chosen)} survived")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    sub = commands.add_parser("make", help="copy the sources, with a switch at each condition")
    sub.add_argument("copy", help="a new folder")
    sub.add_argument("where", nargs="+", help="what the paths of the sources begin with: net/ actors/client/")
    sub.set_defaults(do=make)
    sub = commands.add_parser("run", help="run tests in a copy that was built, with one condition taken out")
    sub.add_argument("copy")
    sub.add_argument("--count", type=int, default=30, help="how many, drawn from those that are ever true (30)")
    sub.add_argument("--seed", type=int, default=1, help="which are drawn (1)")
    sub.add_argument("--timeout", type=int, default=300, help="seconds; a run that takes longer counts as killed (300)")
    sub.add_argument("--never", action="store_true", help="list the conditions that no test makes true")
    sub.add_argument("command", nargs="+", help="the tests, in the copy: a status that is not 0 finds the mutant")
    sub.set_defaults(do=run)
    args = parser.parse_args()
    args.do(args)


if __name__ == "__main__":
    main()
