#!/usr/bin/env python3
"""Finds message types and atoms that get the same type id with CAF 1.x.

Such a program ends at its start, and a build with CAF 0.17 does not show that. The ids are hashes of the names:
see <paxtor/message_type.hpp>.

Usage: type_numbers.py ROOT
"""

import re
import sys
from collections import defaultdict
from pathlib import Path

NAMES = re.compile(r'atom<"(\w+)">|^PAXTOR_(?:MESSAGE_TYPE|TYPE_NUMBER)\((.+)\)$', re.MULTILINE)


def main(root: Path) -> int:
    header = (root / "libpaxtor/include/paxtor/message_type.hpp").read_text()
    constants = dict(re.findall(r"^inline constexpr \S+ (\w+) = (\d+);", header, re.MULTILINE))
    names_by_id = defaultdict(set)
    for folder in ("libpaxtor", "net", "actors", "tools", "test"):
        for path in (root / folder).rglob("*.[hc]pp"):
            for atom, message in NAMES.findall(path.read_text()):
                value = 14695981039346656037 + int(constants["salt"])
                for byte in (atom or message).encode():
                    value = (value ^ byte) * 1099511628211 % 2**64
                names_by_id[(value >> 32) % int(constants["numbers"])].add(atom or message)
    clashes = [sorted(names) for names in names_by_id.values() if len(names) > 1]
    for names in clashes:
        print(f"type ids: {' and '.join(names)} get the same one: rename one that no release sends to other nodes")
    print(f"house: {len(names_by_id)} type ids, {len(clashes)} clashes")
    return 1 if clashes or not names_by_id else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
