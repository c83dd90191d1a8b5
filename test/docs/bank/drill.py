#!/usr/bin/env python3
"""Runs the manual's own commands for undo, repair and recovery on a busy bank, and audits it after each."""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from busy_bank import TRADERS, Bank, Finding, eventually, require

BLOCK = re.compile(r"^<!-- drill: ([^\n]+) -->\n(?:<!-- test: run -->\n)?```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PAGES = Path(__file__).resolve().parents[3] / "docs/operate"
COMMANDS = dict(block for page in PAGES.glob("*.md") for block in BLOCK.findall(page.read_text()))
TIMED_OUT, BUSY = 75, 77


def follow(bank, name, statuses=(0,), **variables):
    """Runs a block of the manual. Like an operator, it repeats one that finds a key in use, or a slow filter."""

    def attempt():
        result = bank.shell(COMMANDS[name], (*statuses, TIMED_OUT, BUSY), **variables)
        require(result.returncode != TIMED_OUT or "Nothing was" in result.stderr, result.stderr)
        return result.returncode in statuses and result

    return eventually(f"'{name}' succeeds", attempt, pause=4)


def require_no_false_warning(result):
    """For an import that has all the keys that it needs."""
    for line in result.stderr.splitlines():
        require("warning:" not in line or line.endswith("is dropped, and may never run"), f"a false warning: {line}")


def begin_payments(bank, prefix):
    """Leaves a payment under way before its credit, and one before its answer. Returns the payee of each payer."""
    pairs = {}
    for gate in ("credit", "answer"):
        payer, payee = f"{prefix}-{gate}-payer", f"{prefix}-{gate}-payee"
        if bank.random.random() < 0.7:
            bank.book(payee)
        bank.book(payer, payee, gate)
        pairs[payer] = payee
    return pairs


def bad_deploy(bank, prefix):
    """Returns the moment before it, the payments that were under way then, and the damaged keys."""
    savers = [f"{prefix}-saver-{number}" for number in range(5)]
    for key in savers:
        bank.book(key)
    pairs = begin_payments(bank, prefix)
    deployed = bank.moment()
    bank.open_gates()
    bank.settled(prefix)
    healthy, closed, erased, *skimmed = bank.random.sample(savers, len(savers))
    invented = f"{prefix}-invented"
    for key in [*skimmed, *pairs, invented]:
        bank.order(key, f"skim 0 {bank.random.randint(1, 99)}")
        bank.book(healthy)
    bank.order(closed, "close")  # Its idempotency keys stay.
    bank.shell(f"paxtor state erase {erased}")
    bank.moment()
    bank.book(skimmed[0], cents=100)  # It hides the damage.
    return deployed, pairs, {*skimmed, *pairs, invented, closed, erased}


def undo(bank):
    with bank.trading():
        deployed, pairs, damaged = bad_deploy(bank, "undo")
        bank.moment()
        follow(bank, "find", deployed=deployed.name)
        listing = bank.folder / "damaged.txt"
        keys = set(map(json.loads, listing.read_text().splitlines()))
        needed = damaged | set(pairs.values())
        require(damaged <= keys <= needed, f"the page finds {keys}, but {damaged} are damaged")

        def plan():
            return follow(bank, "plan", deployed=deployed.name).stderr

        while missing := set(re.findall(r'"([^"]+)" is missing from the file', plan())):
            require(missing <= needed - keys, f"a false warning names {missing}")
            keys |= missing
            listing.write_text("\n".join(sorted(keys)))
        result = follow(bank, "restore")
    bank.forget(lambda number, ends: keys & ends.keys() and number not in deployed.sure)
    return result


def undo_all(bank):
    with bank.trading():
        deployed, _, _ = bad_deploy(bank, "all")
    bank.stop_service()
    result = follow(bank, "restore all", deployed=deployed.name)
    bank.go_back_to(deployed)
    bank.start_service()
    return result


def repair(bank):
    with bank.trading():
        bank.order("alice", "skim 0 500")
        for gate in ("answer", "credit"):
            bank.book("alice", f"repair-{gate}-payee", gate)
            bank.book(f"repair-{gate}-payer", "alice", gate)
        result = follow(bank, "repair with jq", (0, 64))
        if result.returncode != 0:
            require("such as Python" in result.stderr, f"the refusal has no way out: {result.stderr}")
            result = follow(bank, "repair with Python")
        bank.open_gates()
    return result


def lose_cluster(bank, prefix):
    begin_payments(bank, prefix)
    last = bank.moment()
    if bank.random.random() < 0.5:
        bank.open_gates()
    time.sleep(bank.random.uniform(0, 1.5))
    bank.kill_all()
    bank.open_gates()
    return last.sure


def rebuild(bank):
    with bank.trading():
        archived = lose_cluster(bank, "rebuild")
    bank.sure = archived
    bank.start_voter("--memory", "--first-start")
    result = follow(bank, "rebuild")
    bank.start_service()
    return result


def backup(bank):
    with bank.trading():
        bank.book("cancelled")
        begin_payments(bank, "nightly")
        bank.shell("paxtor snapshot save nightly.snap")
        bank.open_gates()
        bank.shell("paxtor state erase cancelled")
        bank.forget(lambda _, ends: "cancelled" in ends)
        if bank.random.random() < 0.5:
            bank.settled("nightly")
        archived = lose_cluster(bank, "later")
    bank.sure = archived
    bank.shell("paxtor snapshot restore nightly.snap --data-dir data")
    bank.start_voter("--data-dir", "data")
    follow(bank, "compare with backup")
    result = follow(bank, "catch up")
    bank.start_service()
    return result


PROCEDURES = {procedure.__name__: procedure for procedure in (undo, undo_all, repair, rebuild, backup)}


def run_seed(seed, args):
    folder = Path(tempfile.mkdtemp(prefix="paxtor-drill-"))
    bank = Bank(seed, folder, args)
    name = "start"
    try:
        bank.start_voter("--memory", "--first-start")
        bank.start_service()
        for key in TRADERS:
            bank.book(key)
        for name in bank.random.sample(args.only, len(args.only)):
            result = PROCEDURES[name](bank)
            bank.audit()
            require_no_false_warning(result)
    except (Finding, subprocess.TimeoutExpired) as finding:
        print(f"seed {seed}: FAILED in {name}: {finding}\n  its files are in {folder}", flush=True)
        return False
    finally:
        bank.kill_all()
    shutil.rmtree(folder)
    print(f"seed {seed}: all {len(bank.sure)} bookings are right", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for program in ("paxtor", "bank"):
        parser.add_argument(program, type=lambda path: Path(path).resolve())
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="how many")
    parser.add_argument("--jobs", type=int, default=1, help="seeds that run side by side")
    parser.add_argument("--only", nargs="+", choices=PROCEDURES, default=list(PROCEDURES))
    parser.add_argument("--ttl", type=int, default=15, help="in seconds; a restored backup waits so long")
    args = parser.parse_args()
    if not shutil.which("jq"):
        print("drill: skipped: it needs jq")
        return 0
    with ThreadPoolExecutor(args.jobs) as pool:
        passed = list(pool.map(lambda seed: run_seed(seed, args), range(args.first, args.first + args.seeds)))
    print(f"drill: {sum(passed)} of {len(passed)} seeds passed")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
