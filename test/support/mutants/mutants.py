#!/usr/bin/env python3
"""Plants one small fault at a time, and says which of these mutants survive the tests. README.md shows its use."""

import argparse
import collections
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
MAX_MUTANTS = 1 << 16  # as in switches.hpp

NEVER_TRUE = "paxtor::mutants::holds(NUMBER, static_cast<bool>(", "))"
NEVER_FALSE = "!paxtor::mutants::holds(NUMBER, !static_cast<bool>(", "))"
NEVER_RUN = "paxtor::mutants::holds(NUMBER, true) ? void(", ") : void()"

PROSE = re.compile(r"""#.*|//.*|/\*[\s\S]*?\*/|"(?:\\.|[^"\\\n])*"|(?<!\w)'(?:\\.|[^'\\\n])+'""")
CONDITION = re.compile(r"^[ }]*(?:else )?if (\()", re.MULTILINE)
# clang-format puts blanks on both sides of a comparison, and never of a template's bracket. `< 0` and `>= 0` test
# for the error of a system call, and are no boundaries.
COMPARISON = re.compile(r"(?<= )(?!(?:<|>=) 0\b)[<>]=?(?= )")
# A call, an assignment or a step. It is matched with the content of brackets blanked. A declaration has two words.
STATEMENT = re.compile(r"""(?!return\b|break\b|continue\b|throw\b|PAXTOR_|static_assert)
                           (?:\+\+|--|\*)?[\w(](?:[\w:()\[\]<>]|\s*\.|\s*->)*
                           (?:\s[-+*/|&]?=\s(?!default|delete)[^;]+)?(?=;)""", re.VERBOSE)
STATEMENT_START = re.compile(r"(?:[;{})]|\w:|\belse)\s*\n +(?=\S)")
CLASS = re.compile(r"^ *(?:class|struct) [^;{]*(\{)", re.MULTILINE)
# These bind less tightly than && and ||.
OPERAND_END = re.compile(r"[;,]|\s(?:[?:]|[-+|&]?=)(?=\s)|\breturn\b")
BRACKET = re.compile(r"(?P<other>->|(?<!template)\s[<>=]+|operator[<>=]+)|(?P<opens>[(\[{<])|[)\]}>]")
# Assertions, canaries and choices of the compiler are not the product's behaviour. The bound of a counting loop would
# only crash.
LEFT_OUT = re.compile(r"\b(?:PAXTOR_CHECK|static_assert|canary|if constexpr |requires ?)(\()"
                      r"|\bfor (\()(?:int|auto|std::\w+) \w+ = 0;")
CANARY_BRANCH = re.compile(r"\bif \((?:[^;{|]*&& )?canary\([^;{|]*(?:;|(\{))")


def without_prose(text):
    """Blanks comments, literals and directives. All else keeps its place."""
    return PROSE.sub(lambda match: (" " if match[0][0] in "/#" else "_") * len(match[0]), text)


def brackets(code):
    """Returns {where a bracket opens: where it closes}, also for those of templates."""
    closing, pending = {}, []
    for match in BRACKET.finditer(code):
        if match["opens"]:
            pending.append(match.start())
        elif not match["other"]:
            closing[pending.pop()] = match.start()
    return closing


def outer_level(code, closing, start):
    """Returns the bracket that opens at `start`, without its end, and with the content of inner brackets blanked."""
    level, place = code[start], start + 1
    while place < closing[start]:
        after = closing.get(place, place + 1)
        level += code[place].ljust(after - place, "_")
        place = after
    return level


def split(level, span, separator):
    """Returns the spans between the separators, without the blanks around them."""
    matches = re.compile(separator).finditer(level, *span)
    cuts = [span[0], *(place for match in matches for place in match.span()), span[1]]
    return [(end - len(level[begin:end].lstrip()), begin + len(level[begin:end].rstrip()))
            for begin, end in zip(cuts[::2], cuts[1::2], strict=True)]


def operands(level):
    """Yields (begin, end, operator) for each operand of && and ||. It passes over those that only serve a canary."""
    for expression in split(level, (1, len(level)), OPERAND_END):
        if "..." in level[slice(*expression)]:
            continue  # A fold.
        terms = [term for term in split(level, expression, r"\s\|\|\s")
                 if not re.search(r"(?<!!)canary\(", level[slice(*term)])]
        for term in terms:
            if len(terms) > 1:
                yield *term, "||"
            factors = split(level, term, r"\s&&\s")
            if len(factors) > 1:
                yield from ((*factor, "&&") for factor in factors if "canary(" not in level[slice(*factor)])


def all_sites(code, closing):
    for match in CONDITION.finditer(code):
        begin, end = match.end(), closing[match.start(1)]
        begin += outer_level(code, closing, begin - 1)[1:].rfind(";") + 1
        if not re.search(r"(?<![=!<>])=(?!=)|canary\(", code[begin:end]):
            yield begin, end, "never true", *NEVER_TRUE
    for match in COMPARISON.finditer(code):
        other = match[0][0] if "=" in match[0] else match[0] + "="
        yield *match.span(), f"{other} for {match[0]}", "< paxtor::mutants::boundary{NUMBER} ", ""
    classes = {match.start(1) for match in CLASS.finditer(code)}
    for start in closing:
        level = outer_level(code, closing, start)
        for begin, end, operator in operands(level):
            operand = " ".join(code[start + begin : start + end].split())
            switch = NEVER_TRUE if operator == "||" else NEVER_FALSE
            yield start + begin, start + end, f"without `{operator} {operand}`", *switch
        if level[0] != "{" or start in classes:
            continue
        for before in STATEMENT_START.finditer(level):
            if match := STATEMENT.match(level, before.end()):
                yield start + match.start(), start + match.end(), "left out", *NEVER_RUN


def sites(text):
    """Returns (begin, end, fault, before, after) per mutant. Its switch is `before` + text[begin:end] + `after`."""
    code = without_prose(text)
    closing = brackets(code)
    left_out = [range(match.start(), closing[match.start(match.lastindex)] if match.lastindex else match.end())
                for pattern in (LEFT_OUT, CANARY_BRANCH) for match in pattern.finditer(code)]
    return [site for site in all_sites(code, closing) if not any(site[0] in span for span in left_out)]


def with_switches(text, path, mutants, numbers):
    """Returns the text with a switch at each site. Appends the sites to `mutants`, and numbers the new ones."""
    insertions = []
    repeats = collections.Counter()
    for begin, end, fault, before, after in sorted(sites(text)):
        source = " ".join(text[text.rfind("\n", 0, begin) + 1 : text.find("\n", end)].split())
        repeats[fault, source] += 1
        # The name has no line, so that a mutant keeps its number and its records when the file changes elsewhere.
        name = f"{path} {fault} {source} {repeats[fault, source]}"
        number = numbers.setdefault(name, len(numbers))
        line = text.count("\n", 0, begin) + 1
        mutants.append({"number": number, "path": path, "label": f"{path}:{line}: {fault}: {source}"})
        # Of two switches that begin or end at one place, the longer one encloses the other.
        insertions += [(begin, -end, before.replace("NUMBER", str(number))), (end, -begin, after)]
    for place, _, inserted in sorted(insertions, reverse=True):
        text = text[:place] + inserted + text[place:]
    return '#include "test/support/mutants/switches.hpp"\n' + text


def make(args):
    root, copy = HERE.parents[2], Path(args.copy)
    files = subprocess.check_output(["git", "ls-files", "-co", "--exclude-standard"], cwd=root, text=True).splitlines()
    files = sorted(name for name in files if (root / name).is_file())
    mutants, numbers = [], load(copy, "numbers", {})
    for name in files:
        content = (root / name).read_bytes()
        if name.endswith(".cpp") and name.startswith(tuple(args.paths)):
            content = with_switches(content.decode(), name, mutants, numbers).encode()
        # An unchanged file keeps its time, so that the next build compiles little.
        if not (copy / name).exists() or (copy / name).read_bytes() != content:
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            (copy / name).write_bytes(content)
            shutil.copymode(root / name, copy / name)
    for name in set(load(copy, "files", [])) - set(files):
        (copy / name).unlink(missing_ok=True)
    save(copy, "files", files)
    save(copy, "numbers", numbers)
    save(copy, "list", mutants)
    print(f"{len(mutants)} mutants")


def load(copy, table, default):
    file = Path(copy) / f"mutants-{table}.json"
    return json.loads(file.read_text()) if file.exists() else default


def save(copy, table, content):
    (Path(copy) / f"mutants-{table}.json").write_text(json.dumps(content))


def exit_status(command, timeout, **variables):
    """Runs a test in a temporary folder. None: it timed out. Kills its group, since a mutant may leave processes."""
    with tempfile.TemporaryDirectory(prefix="mutant-", ignore_cleanup_errors=True) as folder:
        os.chmod(folder, 0o755)  # Some tests change their user.
        child = subprocess.Popen(command, cwd=folder, env={**os.environ, "TMPDIR": folder, **variables},
                                 stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                 start_new_session=True)
        try:
            return child.wait(timeout)
        except subprocess.TimeoutExpired:
            return None
        finally:
            try:
                os.killpg(child.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            child.wait()


def test_cases(program, options):
    """Returns {name: command} for the test cases of a doctest program."""
    listing = subprocess.check_output([program, "--list-test-cases", *options], text=True)
    names = re.split(r"^=+\n", listing, flags=re.MULTILINE)[1].splitlines()
    return {name: [program, "--abort-after=1", "--test-case=" + re.sub(r"[,\\]", "?", name)] for name in names}


def record(args):
    program = str(Path(args.program).resolve())
    whole = {" ".join([Path(program).name, *args.options]): [program, *args.options]}
    recorded = {}
    with tempfile.NamedTemporaryFile() as notes:
        for name, command in (whole if args.whole else test_cases(program, args.options)).items():
            Path(notes.name).write_bytes(bytes(MAX_MUTANTS))
            began = time.monotonic()
            if exit_status(command, args.timeout, MUTANTS_REACHED=notes.name) != 0:
                print(f"left out, because it fails or times out without a mutant: {name}", flush=True)
                continue
            reached = [number for number, note in enumerate(Path(notes.name).read_bytes()) if note]
            recorded[name] = {"command": command, "seconds": time.monotonic() - began, "reached": reached}
    save(args.copy, "tests", load(args.copy, "tests", {}) | recorded)
    print(f"{len(recorded)} tests recorded, which take {sum(test['seconds'] for test in recorded.values()):.0f} s")


def run(args):
    tests = load(args.copy, "tests", {})
    killers = dict(load(args.copy, "killers", []))
    reaching = collections.defaultdict(list)
    for name in sorted(tests, key=lambda name: tests[name]["seconds"]):
        for number in tests[name]["reached"]:
            reaching[number].append(name)
    drawn = [mutant for mutant in load(args.copy, "list", [])
             if mutant["path"].startswith(tuple(args.only)) and not (args.skip_killed and mutant["number"] in killers)]
    if args.numbers:
        drawn = [mutant for mutant in drawn if mutant["number"] in args.numbers]
    if args.count:
        drawn = random.Random(args.seed).sample(drawn, min(args.count, len(drawn)))
    verdicts = collections.Counter()
    for mutant in drawn:
        number = mutant["number"]
        candidates = reaching[number]
        if candidates and args.never:
            continue
        if killers.get(number) in candidates:
            candidates.insert(0, candidates.pop(candidates.index(killers[number])))
        verdict, killer = try_mutant(number, candidates, tests, args.seconds)
        verdicts[verdict] += 1
        print(f"{verdict} {number} {mutant['label']}" + (f"\n    by {killer}" if killer else ""), flush=True)
        if killer:
            killers[number] = killer
            save(args.copy, "killers", list(killers.items()))
    print(f"of {len(drawn)}: " + ", ".join(f"{count} {verdict}" for verdict, count in verdicts.items()))


def try_mutant(number, candidates, tests, seconds):
    """Returns the verdict, and the first test that fails."""
    for name in candidates:
        seconds -= tests[name]["seconds"]
        if seconds < 0:
            return "UNDECIDED", None
        test = tests[name]["command"], 3 + 5 * tests[name]["seconds"]
        status = exit_status(*test, MUTANT=str(number))
        # On a busy machine, a test may also fail by itself.
        if status != 0 and exit_status(*test) == 0 and exit_status(*test, MUTANT=str(number)) != 0:
            return "hung" if status is None else "killed", name
    return "SURVIVED" if candidates else "UNREACHED", None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    sub = commands.add_parser("make", help="copy the sources with a switch for each mutant, or update the copy")
    sub.add_argument("copy", help="a folder")
    sub.add_argument("paths", nargs="+", help="how the paths of the sources to mutate begin: net/ actors/client/")
    sub.set_defaults(do=make)
    sub = commands.add_parser("record", help="run each test case once, and note which mutants it reaches")
    sub.add_argument("--whole", action="store_true", help="the program is one test, and not a doctest program")
    sub.add_argument("--timeout", type=float, default=300, help="seconds; a slower test is left out (300)")
    sub.add_argument("copy")
    sub.add_argument("program", help="a test program that was built from the copy")
    sub.add_argument("options", nargs=argparse.REMAINDER, help="its options, such as doctest's filters")
    sub.set_defaults(do=record)
    sub = commands.add_parser("run", help="try mutants against the recorded tests that reach them")
    sub.add_argument("copy")
    sub.add_argument("--count", type=int, help="draw this many at random (default: try all)")
    sub.add_argument("--seed", type=int, default=1, help="of the draw (1)")
    sub.add_argument("--only", nargs="+", default=[""], metavar="PATH", help="mutants whose paths begin like this")
    sub.add_argument("--numbers", nargs="+", type=int, metavar="NUMBER", help="only these mutants")
    sub.add_argument("--never", action="store_true", help="run nothing, and list the mutants that no test reaches")
    sub.add_argument("--skip-killed", action="store_true", help="leave out the mutants that an earlier run killed")
    sub.add_argument("--seconds", type=float, default=sys.float_info.max,
                     help="leave a mutant undecided when its next test would exceed this time")
    sub.set_defaults(do=run)
    args = parser.parse_args()
    args.do(args)


if __name__ == "__main__":
    main()
