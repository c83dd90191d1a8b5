#!/usr/bin/env python3
"""Runs a service through a day of deploys and faults with each build, judges its ledger, and prints a table.

Exit status: 0 if all ledgers are whole, 1 for a finding, 2 for wrong usage, 3 if the day could not be played.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection
from pathlib import Path

from bad_day import TROUBLES
from day import DEPLOYS, EVENTS, PARTS, SCALINGS
from network import UNSHARE, why_unavailable
from nodes import GATEWAYS, HOSTS, VOTERS

CANNOT_PLAY = 3


def build_in(folder: str) -> dict[str, str]:
    try:
        build = json.loads(Path(folder, "rehearsal.json").read_text())
        for program in ("paxtor", "service"):
            os.stat(build[program])
    except OSError as error:
        raise argparse.ArgumentTypeError(f"build the target paxtor-rehearsal in {folder!r} first: {error}") from None
    return build


def some_of(names: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        chosen = [] if text == "none" else text.split(",")
        if not set(chosen) <= set(names):
            raise argparse.ArgumentTypeError(f"choose from {','.join(names)}")
        return chosen
    return parse


def within(least: int, most: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not text.isdecimal() or not least <= int(text) <= most:
            raise argparse.ArgumentTypeError(f"give a whole number from {least} to {most}")
        return int(text)
    return parse


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("builds", metavar="BUILD", nargs="+", type=build_in, help="a build folder with the target paxtor-rehearsal")
    add("--mix", metavar="BUILD", type=build_in, help="an older build for the voters, for one gateway, and for two of "
        "the three hosts until their first deploy")
    add("--deploys", metavar="N", type=within(0, 10_000), default=6, help="restarts of one host after the other")
    add("--deploy-by", metavar="LIST", type=some_of(DEPLOYS), default=",".join(DEPLOYS), help="these take turns")
    add("--scale", metavar="N", type=within(0, 10_000), default=0, help="so often a host comes or goes, while the "
        "cluster balances itself")
    add("--events", metavar="LIST", type=some_of(EVENTS), default=",".join(EVENTS), help="the other events, or none")
    add("--without", metavar="LIST", type=some_of(PARTS), default="none", help=f"parts to omit: {', '.join(PARTS)}")
    add("--bad-day", action="store_true", help="instead of deploys and events, overload one host and add more")
    add("--troubles", metavar="LIST", type=some_of(TROUBLES), default=",".join(TROUBLES), help="what else happens on "
        "a bad day, or none")
    add("--seed", metavar="N", type=int, default=1, help="decides the order of the events, and the calls")
    add("--load", metavar="N", type=within(1, 100), default=1, help="multiplies the rate of calls")
    add("--round-trip", metavar="MS", type=within(0, 1000), default=40, help="between any two processes")
    add("--memory", metavar="MIB", type=within(64, 1 << 20), default=512, help="the limit of each process")
    add("--calm", metavar="S", type=within(0, 86_400), default=10, help="the time before the first event")
    add("--ttl", metavar="S", type=within(10, 60), default=20, help="the node option ttl")
    add("--move-timeout", metavar="S", type=within(1, 3600), default=30, help="the node option move_timeout")
    add("--patience", metavar="S", type=within(1, 3600), default=30, help="the longest wait for what must happen")
    add("--keep", action="store_true", help="keep the ledger and the logs even without a finding")
    add("--json", action="store_true", help="print one object for each build, and no progress")
    options = parser.parse_args()
    if not options.deploy_by:
        parser.error("for a day without deploys, use --deploys 0")
    if options.bad_day and options.mix:
        parser.error("a bad day has one build: leave out --mix")
    return options


def play(options: argparse.Namespace, build: dict[str, str]) -> dict:
    name = "+".join(each["release"] for each in (options.mix, build) if each)
    folder = tempfile.mkdtemp(prefix="paxtor-rehearsal-")
    if not options.json:
        print(f"{name}, at a round trip of {options.round_trip} ms, in {folder}", file=sys.stderr)
    script = Path(__file__).resolve().with_name("bad_day.py" if options.bad_day else "day.py")
    day = subprocess.run([*UNSHARE, sys.executable, "-B", script, json.dumps(vars(options) | {"build": build})],
                         cwd=folder, stdout=subprocess.PIPE)
    if day.returncode != 0:
        print(f"error: the day could not be played: see the logs in {folder}", file=sys.stderr)
        sys.exit(CANNOT_PLAY)
    result = {"build": name, "seed": options.seed, "round_trip_ms": options.round_trip} | json.loads(day.stdout)
    if result["findings"] or options.keep:
        return result | {"folder": folder}
    shutil.rmtree(folder)
    return result | {"folder": None}


def column(result: dict) -> dict[str, object]:
    rows = {"": result["build"]}
    for field in ("seconds", "messages", "failed_requests", "unanswered_requests", "lost_messages", "counted_losses",
                  "planted_losses", "moves", "tasks", "moved_waiters"):
        rows[field.replace("_", " ")] = result[field]
    for event in ("calm", *DEPLOYS, *SCALINGS, *EVENTS):
        rows[f"longest wait, {event} (ms)"] = result["longest_wait_ms"].get(event, "-")
    if "kills" in result:
        rows["kills"] = result["kills"]
        for second, percent in result["percent_in_time"].items():
            rows[f"in time, from {second} s (%)"] = percent
        rows["recovered at (s)"] = "never" if result["recovered_at"] is None else result["recovered_at"]
    for role, names in (("host", HOSTS), ("gateway", GATEWAYS), ("voter", VOTERS)):
        rows[f"peak memory, {role} (MiB)"] = max(result["peak_memory_mib"].get(name, 0) for name in names)
    rows["on the links (MB)"] = round(result["link_bytes"] / 1e6)
    rows["ledger"] = "CUT SHORT" if not result["complete"] else "NOT WHOLE" if result["findings"] else "whole"
    return rows


def print_table(results: list[dict]) -> None:
    columns = [column(result) for result in results]
    for title in columns[0]:
        if any(rows[title] != "-" for rows in columns):
            print(f"{title:32}" + "".join(f"{rows[title]:>14}" for rows in columns))
    for result in results:
        if result["folder"]:
            print(f"\n{result['build']}: the ledger and the logs are in {result['folder']}")
        for kind, cases in result["findings"].items():
            print(f"  {kind.replace('_', ' ')}: {cases['count']}", *cases["first"], sep="\n    ")


def main() -> int:
    options = parse_options()
    # Debian has `ip` there.
    os.environ["PATH"] += ":/usr/sbin"
    if reason := why_unavailable():
        print(f"rehearsal: skipped: {reason}", file=sys.stderr)
        return CANNOT_PLAY
    # The exception lets subprocess.run kill the day.
    for ending in (signal.SIGINT, signal.SIGTERM):
        signal.signal(ending, lambda number, _frame: sys.exit(128 + number))
    results = []
    for build in options.builds:
        results.append(play(options, build))
        if options.json:
            print(json.dumps(results[-1]), flush=True)
    if not options.json:
        print_table(results)
    return int(any(result["findings"] for result in results))


if __name__ == "__main__":
    sys.exit(main())
