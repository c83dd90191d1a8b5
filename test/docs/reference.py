#!/usr/bin/env python3
"""Compares the manual's reference pages with the code. Prints one line per difference.

Usage: reference.py ROOT PAXTOR [--selftest]   ROOT is the project's folder, PAXTOR the built program.
With --selftest, it plants wrong statements in the pages, and fails unless each one is found.
"""

import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

PUBLIC_HEADERS = ("admin", "adopt", "cluster", "config", "document", "durable", "durable_map",
                  "error", "grant", "key", "node_options", "once",
                  "options", "reports", "singleton_context", "subscription", "trace")
# Functions that only CAF and nlohmann-json call.
HOOKS = {"fields", "inspect", "to_json", "from_string", "from_integer", "message_types", "on_exit"}
UNITS = {"": 1, "bytes": 1, "s": 1, "ms": 1, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}

@cache
def read(path: Path) -> str:
    return path.read_text()

def rows(page: str) -> list[list[str]]:
    """Returns the cells of each table row."""
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in page.splitlines() if line.startswith("|")]

def quoted(text: str) -> list[str]:
    return re.findall(r"`([^`]+)`", text)

def compare(kind: str, in_code: set[str], on_page: set[str]) -> Iterator[str]:
    if not in_code:
        yield f"found no {kind} in the code"
    yield from (f"lacks the {kind} {name}" for name in sorted(in_code - on_page))
    yield from (f"has the {kind} {name}, which the code lacks" for name in sorted(on_page - in_code))

def code_of(header: Path) -> str:
    """Returns a header without comments, preprocessor lines and macro calls."""
    return re.sub(r"//.*|^#(?:.*\\\n)*.*|^[A-Z_]+\(.*", "", read(header), flags=re.MULTILINE)

def declarations(code: str) -> Iterator[tuple[str, str]]:
    """Yields each top-level declaration as its text before the braces, and the text within them."""
    head, body, braces, parentheses = "", "", 0, 0
    for char in code:
        if braces == 0:
            parentheses += (char == "(") - (char == ")")
        if parentheses == 0:
            braces += (char == "{") - (char == "}")
        if parentheses == 0 and braces == 0 and char in ";}":
            yield " ".join(head.split()), body[1:]
            head, body = "", ""
        elif braces > 0:
            body += char
        else:
            head += char

def public_api(code: str, scope: str = "") -> Iterator[tuple[str, str, bool]]:
    """Yields (class or "", name, whether it is a function) for all that is public."""
    for declaration, body in declarations(re.split("private:|protected:", code)[0] if scope else code):
        head = re.sub(r"template <.*?> |\[\[nodiscard\]\] |public: |(?<=std::function)<.*>", "", declaration)
        if re.search(r"\boperator\b|= delete$|^(friend|using|concept|enum|static_assert)\b", head):
            continue
        if head.startswith("namespace"):
            if head == "namespace paxtor":
                yield from public_api(body)
        elif type_name := re.match(r"(?:class|struct) (\w+)", head):
            yield from public_api(body, type_name[1])
        elif function := re.match(r"[^=(]*?(\w+)\(", head):
            if function[1] not in HOOKS | {scope}:
                yield scope, function[1], True
        elif scope and (field := re.match(r"[^=]* (\w+)(?: =.*)?$", head)):
            yield scope, field[1], False

def fields_on_page(page: str) -> dict[str, list[str]]:
    """Returns the names that the page lists for each struct, in their order. A struct has a row of a table, or
    heads a table with a row for each field. Remarks in parentheses do not count."""
    listed = {}
    for table in map(rows, re.findall(r"(?:^\|.*\n)+", page, re.MULTILINE)):
        if struct := re.fullmatch(r"`(\w+)`", table[0][0]):
            listed[struct[1]] = [name for row in table[2:] for name in quoted(row[0])]
        else:
            listed |= {row[0].strip("`"): quoted(re.sub(r" \([^)]*\)", "", row[-1])) for row in table[2:]}
    listed["node_options"] = quoted(page.partition("order of declaration:\n\n")[2].partition("\n\n")[0])
    return listed

def check_order(struct: str, fields: list[str], listed: list[str]) -> Iterator[str]:
    """C++ takes designated initializers only in the order of declaration, so readers copy that from the page."""
    if [name for name in listed if name in fields] != [name for name in fields if name in listed]:
        yield f"has the fields of {struct} twice or out of order: they are {', '.join(fields)}"

def check_api(page: str, root: Path, _: Path) -> Iterator[str]:
    api = [item for name in PUBLIC_HEADERS
           for item in public_api(code_of(root / f"libpaxtor/include/paxtor/{name}.hpp"))]
    calls = {name for text in quoted(page) for name in re.findall(r"(\w+)(?:<[^>]*>)?\(", text)}
    in_tables = {name for row in rows(page) for text in quoted(row[0]) for name in re.findall(r"(\w+)\(", text)}
    functions = {name for _, name, is_function in api if is_function}
    yield from compare("call", functions, in_tables | (calls & functions))
    listed = fields_on_page(page)
    # For the fields of these structs, the page refers to their header.
    reports = {scope for scope, _, _ in public_api(code_of(root / "libpaxtor/include/paxtor/reports.hpp"))}
    for struct in sorted({scope for scope, _, is_function in api if not is_function} - reports):
        fields = [name for scope, name, is_function in api if scope == struct and not is_function]
        yield from (f"lacks the field {struct}::{name}" for name in fields if name not in listed.get(struct, []))
        if struct.endswith("_options") or struct == "voter_wish":
            yield from check_order(struct, fields, listed.get(struct, []))

def check_testing(page: str, root: Path, _: Path) -> Iterator[str]:
    code = code_of(root / "libpaxtor/include/paxtor/testing.hpp")
    options, _brace, classes = code.partition("struct cluster_options {")[2].partition("\n};")
    names = {name for _, name, _ in public_api(classes.rpartition("}")[0])}
    fields = re.findall(r" (\w+)(?: = \d+|\{[\d']*\});$", options, re.MULTILINE)
    listed = [match[0] for row in rows(page) for text in quoted(row[0]) if (match := re.match(r"\w+", text))]
    yield from compare("name", names | set(fields), set(listed))
    yield from check_order("cluster_options", fields, listed[:len(fields)])

def check_errors(page: str, root: Path, _: Path) -> Iterator[str]:
    enum = code_of(root / "libpaxtor/include/paxtor/errc.hpp").partition("enum class errc")[2].partition("}")[0]
    codes = set(re.findall(r"^ +(\w+)", enum.partition("{")[2], re.MULTILINE))
    yield from compare("code", codes, {name for row in rows(page) for name in quoted(row[0])})

@cache
def commands(program: Path, *words: str) -> dict[str, set[str]]:
    """Returns the flags of this command and of all its subcommands, as --help lists them."""
    if words in (("demo",), ("bench",)):  # Another program runs these.
        return {words[0]: set()}
    text = subprocess.run([program, *words, "--help"], capture_output=True, text=True, check=True).stdout
    usage = re.search(r"^Usage: .*", text, re.MULTILINE)
    found = {}
    if usage and not usage[0].endswith(" SUBCOMMAND"):
        found[" ".join(words)] = set(re.findall(r"^  (?:-\w,)?(--[\w-]+)", text, re.MULTILINE))
    listed = "".join(re.findall(r"commands:\n((?:.+\n)+)", text))
    for name in re.findall(r"^  ([a-z][\w-]*)", listed, re.MULTILINE):
        found |= commands(program, *words, name)
    return found

def check_cli(page: str, root: Path, program: Path) -> Iterator[str]:
    options = read(root / "docs/reference/options.md")
    common = {flag for row in rows(page) for flag in quoted(row[0]) if flag.startswith("--")}
    common |= {"--" + name.replace("_", "-") for row in rows(options) for name in quoted(row[0])}
    listed = {match[1].strip(): set(quoted(row[1])) for row in rows(page)
              if (match := re.match(r"`paxtor((?: [a-z][\w-]*)+)", row[0]))}
    real = {name: flags for name, flags in commands(program).items() if name}
    yield from compare("command", set(real), set(listed))
    for name in sorted(real.keys() & listed.keys()):
        yield from (f"lacks the flag {flag} of {name}" for flag in sorted(real[name] - listed[name] - common))
        yield from (f"has the flag {flag}, which {name} lacks" for flag in sorted(listed[name] - real[name]))
    statuses = set(re.findall(r"^  exit_\w+ = (\d+),", read(root / "tools/cli/exit_status.hpp"), re.MULTILINE))
    statuses |= set(re.findall(r"watchdog_exit_status = (\d+)", read(root / "actors/client/watchdog.hpp")))
    yield from compare("exit status", statuses,
                       {match[0] for row in rows(page) if (match := re.match(r"\d+", row[0]))})

def check_http(page: str, root: Path, _: Path) -> Iterator[str]:
    real = {path: set[str]() for path in re.findall(r'path == "(/[^"]*)"', read(root / "actors/http/door.cpp"))}
    real["/assets/NAME"] = set()
    call_route = read(root / "actors/http/server/call_route.cpp")
    real["/api/v1/call/TYPE/KEY/CALL"] = set(re.findall(r'name != "(\w+)"', call_route))
    routes = re.findall(r'\{"([\w/-]+)", "(\w*)", "([\w ]*)", &api::', read(root / "actors/http/routes/api.cpp"))
    real |= {f"/api/v1/{name}/{rest}".rstrip("/"): set(parameters.split()) for name, rest, parameters in routes}
    listed = {path: {match[0] for text in quoted(row[1]) if (match := re.match(r"[a-z_]+", text))}
              for row in rows(page) for path in quoted(row[0])}
    yield from compare("path", set(real), set(listed))
    for path in sorted(real.keys() & listed.keys()):
        if real[path] != listed[path]:
            yield f"has other parameters of {path} than {sorted(real[path])}"

@cache
def constants(root: Path) -> list[tuple[str, str, int]]:
    """Returns (file, name, value) of each constant that is a number, or a number shifted left."""
    pattern = r"constexpr [\w:]+ (\w+)(?: = |\{)(?:[\w:]+\{)?([\d']+)\}?(?: << (\d+)U?)?;"
    return [(str(path), name, int(number.replace("'", "")) << int(shift or 0))
            for folder in ("libpaxtor", "net", "actors", "tools") for path in (root / folder).rglob("*.?pp")
            for name, number, shift in re.findall(pattern, read(path))]

def check_limits(page: str, root: Path, _: Path) -> Iterator[str]:
    for row in rows(page):
        if len(row) < 3 or row[-1] in ("Constant", "---"):
            continue
        file, _colon, name = row[-1].strip("`").rpartition(":")
        values = {value for path, other, value in constants(root) if other == name and path.endswith(file)}
        number, _space, unit = row[1].partition(" ")
        if values != {int(number.replace(",", "")) * UNITS[unit]}:
            yield f"says that {name} is {row[1]}, but the code has {sorted(values)}"

def anchors(page: str) -> set[str]:
    """Returns the anchors that GitHub makes of the headings."""
    prose = re.sub(r"^```.*?^```", "", page, flags=re.MULTILINE | re.DOTALL)
    return {re.sub(r"[^\w -]", "", title).lower().replace(" ", "-")
            for title in re.findall(r"^#+ (.*)", prose, re.MULTILINE)}

def check_index(page: str, root: Path, _: Path) -> Iterator[str]:
    pages = {str(path.relative_to(root / "docs")) for path in (root / "docs").rglob("*.md")} - {"README.md"}
    yield from compare("page", pages, set(re.findall(r"\]\((\w[\w/-]*\.md)\)", page)))

def broken_anchors(path: Path, page: str) -> Iterator[str]:
    for file, anchor in re.findall(r"\]\(([\w./-]*)#([\w-]+)\)", page):
        target = path.parent / file if file else path
        if not target.is_file() or anchor not in anchors(read(target)):
            yield f"links to {file}#{anchor}, which does not exist"

CHECKS: dict[str, Callable[[str, Path, Path], Iterator[str]]] = {
    "docs/README.md": check_index,
    "docs/internals/limits.md": check_limits,
    "docs/reference/api.md": check_api,
    "docs/reference/cli.md": check_cli,
    "docs/reference/errors.md": check_errors,
    "docs/reference/http.md": check_http,
    "docs/reference/limits.md": check_limits,
    "docs/guide/testing.md": check_testing,
}

# (page, a text on it, the text that replaces it, a part of the complaint)
PLANTED = [
    ("docs/README.md", "(concepts.md)", "", "lacks the page concepts.md"),
    ("docs/reference/api.md", "`cluster`, `name`,", "`name`, `cluster`,", "node_options twice or out of order"),
    ("docs/reference/api.md", "`tls_ca`,", "`tls_ca`, `tls_crl`,", "node_options twice or out of order"),
    ("docs/reference/api.md", "`owned`, `deadline`", "`deadline`, `owned`", "put_options twice or out of order"),
    ("docs/reference/api.md", "with_lock(", "", "lacks the call with_lock"),
    ("docs/reference/api.md", "`grant.valid()`", "`grant.unlock()`", "has the call unlock"),
    ("docs/reference/api.md", "`fewest`", "", "name_options::fewest"),
    ("docs/reference/api.md", "`found`", "", "document::found"),
    ("docs/reference/api.md", "(cli.md#json-output)", "(cli.md#json)", "links to cli.md#json,"),
    ("docs/reference/cli.md", "`paxtor store inspect", "`paxtor store look", "lacks the command store inspect"),
    ("docs/reference/cli.md", "`--strict`", "`--lax`", "lacks the flag --strict of lock"),
    ("docs/reference/cli.md", "| 76 |", "| 78 |", "lacks the exit status 76"),
    ("docs/reference/errors.md", "`busy`", "`taken`", "has the code taken"),
    ("docs/reference/http.md", "/api/v1/graph", "/api/v1/map", "lacks the path /api/v1/graph"),
    ("docs/reference/http.md", "`waited=1`", "", "other parameters of /api/v1/locks"),
    ("docs/reference/limits.md", "| 4 KiB |", "| 8 KiB |", "max_term_bytes is 8 KiB"),
    ("docs/guide/testing.md", "`drain()`", "", "lacks the name drain"),
    ("docs/guide/testing.md", "| `voters` |", "| `timeout`, `voters` |", "cluster_options twice or out of order"),
]

def differences(name: str, page: str, root: Path, program: Path) -> list[str]:
    found = [*broken_anchors(root / name, page), *(CHECKS[name](page, root, program) if name in CHECKS else ())]
    return [f"{name}: {line}" for line in found]

def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    root, program = Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve()
    if "--selftest" in sys.argv:
        problems = [f"{name}: not found: {wanted}" for name, old, new, wanted in PLANTED
                    if wanted not in "\n".join(differences(name, read(root / name).replace(old, new), root, program))]
    else:
        pages = {str(path.relative_to(root)) for path in [*root.glob("*.md"), *(root / "docs").rglob("*.md")]}
        problems = [line for name in sorted(pages | CHECKS.keys())
                    for line in differences(name, read(root / name), root, program)]
    print(*problems, f"reference: {len(problems)} problems", sep="\n")
    return 1 if problems else 0

if __name__ == "__main__":
    sys.exit(main())
