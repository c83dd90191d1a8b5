"""Checks that scripts can rely on everything that they could rely on in the latest release.

Usage:
  interface.py check PAXTOR BENCH SHOP     compares with releases/*/interface.txt
  interface.py record PAXTOR BENCH SHOP    prints the interface.txt of a release

The arguments are the programs paxtor and paxtor-bench, and the example ticket_shop.
"""

import contextlib
import sys
from pathlib import Path

from scenario import Scenario

RELEASES = Path(__file__).parent / "releases"


def read_facts(file: Path) -> set[str]:
    lines = file.read_text().splitlines() if file.exists() else []
    return {line for line in lines if line and not line.startswith("#")}


def check(facts: set[str]) -> bool:
    files = sorted(RELEASES.glob("*/interface.txt"))
    passed = bool(files)
    for file in files:
        promised = read_facts(file) - read_facts(file.with_name("corrected.txt"))
        broken = sorted(promised - facts)
        for fact in broken:
            print(f"BROKEN since {file.parent.name}: {fact}")
        print(f"{file.parent.name}: {len(promised) - len(broken)} of {len(promised)} facts hold")
        passed = passed and bool(promised) and not broken
    return passed


def main(args: list[str]) -> int:
    if len(args) != 4 or args[0] not in ("check", "record"):
        print(__doc__, file=sys.stderr)
        return 64
    with contextlib.ExitStack() as cleanup, contextlib.redirect_stdout(sys.stderr):
        facts = Scenario(cleanup, *(str(Path(program).resolve()) for program in args[1:])).play()
    if args[0] == "check":
        return 0 if check(facts) else 1
    # A field that has a type also exists.
    implied = {fact.rpartition(" is ")[0] + " exists" for fact in facts}
    print("\n".join(sorted(facts - implied)))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
