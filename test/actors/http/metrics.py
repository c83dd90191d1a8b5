"""What a node says of itself, against what is written about it. Prints what is wrong, a line each; status 1 if there is.

Usage: metrics.py PAGE ROOT: the text of /metrics, and the folder of the project.
The table of docs/reference/metrics.md must have each metric with its type, labels and meaning, and no other. Those that the
board and the alerts of tools/observe use must exist, and each alert must say what to do.
"""

import json
import re
import sys
from pathlib import Path

import yaml
from prometheus_client.parser import text_string_to_metric_families

UNITS = ("seconds", "bytes", "total", "slots")
COUNTS = re.compile(r"paxtor_(is_leader|links|voter_linked|unsent_bytes|slots_in_flight|watchdog_guarded|"
                    r"singletons_running|type_running|type_waiting_calls|certificate_renewal_refused|token_floor_needed|"
                    r"cluster_\w+)")


def families(text):
    """{name: (type, labels, help)} of a page."""
    found = {}
    for family in text_string_to_metric_families(text):
        name = family.name + ("_total" if family.type == "counter" else "")
        labels = {label for sample in family.samples for label in sample.labels} - {"le"}
        if not family.samples:
            print(f"{name} has no value")
        found[name] = (family.type, ", ".join(sorted(labels)), family.documentation)
    return found


def documented(readme):
    """The same of the table."""
    rows = re.findall(r"^\| `(paxtor_\w+)` \| (\w+) \| (.*?) \| (.*) \|$", readme, re.MULTILINE)
    return {name: (kind, labels.strip(), meaning) for name, kind, labels, meaning in rows}


def used(text):
    """Names of metrics in an expression."""
    return {re.sub(r"_(bucket|sum|count)$", "", name) for name in re.findall(r"\bpaxtor_\w+", text)}


def complaints(page, root):
    there = families(page)
    table = documented((root / "docs/reference/metrics.md").read_text())
    for name in sorted(there.keys() | table.keys()):
        if there.get(name) != table.get(name):
            yield f"{name}: the node says {there.get(name)}, the table {table.get(name)}"
        if not name.endswith(UNITS) and not COUNTS.fullmatch(name):
            yield f"{name}: no unit in its name"
    board = json.loads((root / "tools/observe/grafana.json").read_text())
    targets = [(panel["title"], target["expr"]) for panel in board["panels"] for target in panel["targets"]]
    alerts = [rule for group in yaml.safe_load((root / "tools/observe/alerts.yml").read_text())["groups"]
              for rule in group["rules"]]
    for title, expression in targets + [(rule["alert"], rule["expr"]) for rule in alerts]:
        names = used(expression)
        if not names or not names <= there.keys():
            yield f"'{title}' uses {names - there.keys() or 'nothing'}, which no node has"
    for rule in alerts:
        for key in ("summary", "action"):
            if not rule.get("annotations", {}).get(key):
                yield f"the alert {rule['alert']} has no {key}"
    if not targets or not alerts:
        yield "there is no board, or no alert"


if __name__ == "__main__":
    wrong = list(complaints(Path(sys.argv[1]).read_text(), Path(sys.argv[2])))
    print("\n".join(wrong))
    sys.exit(1 if wrong else 0)
