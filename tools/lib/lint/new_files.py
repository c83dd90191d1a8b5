"""Prints "LANGUAGE PATH" for each code file that was added after release a24e44a.

Usage, from the project's root: new_files.py [ABSOLUTE_PATH...]
It reads released.txt and not git's history, so it also works in a shallow clone or a source archive.
"""

import hashlib
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

LANGUAGES = {
    ".cpp": "c++",
    ".hpp": "c++",
    ".sh": "shell",
    ".bash": "shell",
    ".py": "python",
    ".js": "javascript",
    ".mjs": "javascript",
}


def project_files() -> Iterator[Path]:
    for folder, children, names in os.walk("."):
        ignored = r"\.(?!ci$).*|build|build-.*" if folder == "." else r"\..*|node_modules"
        children[:] = [child for child in children if not re.fullmatch(ignored, child)]
        yield from (path for name in names if (path := Path(folder, name)).is_file())


def language_of(path: Path) -> str | None:
    if path.suffix in LANGUAGES:
        return LANGUAGES[path.suffix]
    with path.open("rb") as file:
        shebang = re.match(rb"#!.*\b(?:(sh|bash)|python3?)\b", file.readline(200))
    if not shebang:
        return None
    return "shell" if shebang[1] else "python"


def main(selected: list[Path]) -> None:
    lines = Path(__file__).with_name("released.txt").read_text().splitlines()
    rows = [line.split() for line in lines if line and not line.startswith("#")]
    released_digests = {row[0] for row in rows}
    released_paths = {Path(row[1]) for row in rows if len(row) > 1}
    # A released file that is gone from its folder has moved to wherever its name appears.
    moved_names = {path.name for path in released_paths if not path.exists()}
    for path in sorted(project_files()):
        if path in released_paths or path.name in moved_names:
            continue
        if selected and not any(path.absolute().is_relative_to(choice) for choice in selected):
            continue
        language = language_of(path)
        if language and hashlib.sha256(path.read_bytes()).hexdigest()[:12] not in released_digests:
            print(language, path)


if __name__ == "__main__":
    main([Path(argument) for argument in sys.argv[1:]])
