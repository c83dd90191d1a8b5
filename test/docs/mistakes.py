#!/usr/bin/env python3
"""Compiles common mistakes. Each must give one error, which says what to add and names the user's line.

Usage: mistakes.py COMPILER INCLUDE_FOLDER...
"""

import os
import re
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).with_name("mistakes.cpp.txt")
# The compiler's own errors follow this one.
IN_NAMESPACE = "#include <paxtor/message.hpp>\nnamespace shop { struct sale {}; PAXTOR_MESSAGE(sale) }"


def main(compiler: str, *folders: str) -> int:
    command = [compiler, "-std=c++20", "-fsyntax-only", "-w", *(f"-I{folder}" for folder in folders if folder)]
    output = subprocess.run([*command, "-x", "c++", SOURCE], capture_output=True, text=True, check=False,
                            env={**os.environ, "LC_ALL": "C"}).stderr
    errors = [line for line in output.splitlines() if " error: " in line]
    macros = subprocess.run([*command, "-E", "-dM", "-x", "c++", "-"], input="#include <caf/config.hpp>",
                            capture_output=True, text=True, check=True).stdout
    expectation = r'// (?:CAF 1\.x: )?"(.+)"$' if "#define CAF_VERSION_MAJOR " in macros else r'// "(.+)"$'
    faults = []
    for number, line in enumerate(SOURCE.read_text().splitlines(), 1):
        if words := re.search(expectation, line):
            error = next((error for error in errors if words[1] in error), None)
            if error is None or f"{SOURCE.name}:{number}:" not in output:
                faults.append(f"no error names line {number} and says '{words[1]}'")
            else:
                errors.remove(error)
    faults += [f"one error too many: {error}" for error in errors]
    first = subprocess.run([*command, "-Wfatal-errors", "-x", "c++", "-"], input=IN_NAMESPACE, capture_output=True,
                           text=True, check=False).stderr
    if "outside of all namespaces" not in first:
        faults.append(f"the first error about a namespace does not say what to do: {first}")
    print(output, *faults, sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
