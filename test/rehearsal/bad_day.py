"""Plays a bad day: one host gets more than it can serve, and the hosts that join must relieve it.

rehearse.py starts it in place of day.py. Times are seconds from the moment at which the rebalance may begin.
"""

import itertools
import signal
import threading
import time
from argparse import Namespace

from day import Day, main
from network import FAR, NEAR
from nodes import GATEWAYS, HOSTS, VOTERS

TROUBLES = ("jobs", "pause", "unreachable", "unrelated")
FIRST_HOST, NEW_HOSTS, UNREACHABLE, UNRELATED = "h1", ("h2", "h3"), "h4", "u1"
CLOSED_PORT, UNRELATED_PORT = 4850, 4851
KEYS, JOBS = 200, 40
# A host can serve 30.
CALLS_PER_SECOND = 1.4 * 30
OVERLOAD_SECONDS, REBALANCE_AFTER = 60, 10
# The unrelated program stays so long, and is away so long.
VISIT_SECONDS = 2
# The service has recovered when it answers this share of each window's calls in time.
GOOD_PERCENT, WINDOW_SECONDS, IN_TIME_SECONDS = 95, 10, 10
RECOVERY_SECONDS, LAST_SECOND = 120, 150
# In the line that a host logs at the end of an instance.
KILLED = "exit_reason(kill)"
US = 1_000_000


class BadDay(Day):
    def __init__(self, options: Namespace) -> None:
        super().__init__(options)
        self.parts = []
        self.troubles = set(options.troubles)
        self.load_ends = threading.Event()
        self.due = time.monotonic()
        self.nodes.settings = {name: {"PAXTOR_REBALANCE_AFTER": f"{REBALANCE_AFTER}s"} for name in VOTERS} | {
            UNREACHABLE: {"PAXTOR_ADVERTISE": f"{FAR}:{CLOSED_PORT}"},
            UNRELATED: {"REHEARSAL_UNRELATED": "on",
                        "PAXTOR_LISTEN": f"{NEAR}:{UNRELATED_PORT}", "PAXTOR_ADVERTISE": f"{FAR}:{UNRELATED_PORT}"}}

    def join(self, *names: str) -> None:
        self.start(dict.fromkeys(names, self.options.build))

    def send_load(self) -> None:
        """It never waits for answers. The calls of a paused gateway wait in its input."""
        began = time.monotonic()
        for number in itertools.count():
            if self.load_ends.wait(began + number / CALLS_PER_SECOND - time.monotonic()):
                return
            self.nodes.order(self.chance.choice(GATEWAYS), f"order {self.chance.randrange(KEYS)}")

    def start_keys(self) -> None:
        """No key is left for later, because an unreachable host gets its share of first starts."""
        for key in range(KEYS):
            if "jobs" in self.troubles and key < JOBS:
                self.nodes.order("g1", f"job {key}")
            self.nodes.order("g1", f"order {key}")
        self.require("all keys had answered", lambda: len(self.ledger.latest_success) == KEYS)

    def pause_caller(self) -> None:
        self.say("g2 pauses")
        self.nodes.running["g2"].send_signal(signal.SIGSTOP)
        self.let_pass(self.options.ttl / 3)
        self.nodes.running["g2"].send_signal(signal.SIGCONT)

    def make_trouble_until(self, end: float) -> None:
        must_pause = "pause" in self.troubles
        while time.monotonic() < end:
            if UNRELATED in self.nodes.running:
                self.on_scale_in(UNRELATED)
            elif "unrelated" in self.troubles:
                self.join(UNRELATED)
            if must_pause and self.ledger.moves_to.total():
                must_pause = False
                self.pause_caller()
            self.let_pass(VISIT_SECONDS)

    def check_unreachable_host(self) -> None:
        if moves := self.ledger.moves_to[self.nodes.process_name(UNREACHABLE)]:
            self.record("finding", "moved_out_of_reach", f"{moves} singletons to {UNREACHABLE}")
        status = self.nodes.command("status").stdout
        if not any(f"node {UNREACHABLE} " in line and "cannot reach" in line for line in status.splitlines()):
            self.record("finding", "unreachable_host_unnamed", status)

    def kills(self) -> list[str]:
        return [line for host in HOSTS if host in self.nodes.running
                for line in self.nodes.log_of(host) if KILLED in line]

    def percent_in_time(self) -> dict[int, int]:
        """For the first second of each window, of the calls that were sent in it."""
        windows = {second: [] for second in range(-REBALANCE_AFTER - OVERLOAD_SECONDS, LAST_SECOND, WINDOW_SECONDS)}
        for call in self.ledger.messages.values():
            second = int((call.sent_us / US - self.due) // WINDOW_SECONDS) * WINDOW_SECONDS
            if call.event == "overload" and second in windows:
                windows[second].append(call.outcome == "answered"
                                       and call.outcome_us - call.sent_us <= IN_TIME_SECONDS * US)
        return {second: 100 * sum(calls) // max(1, len(calls)) for second, calls in windows.items()}

    def recovered_at(self) -> int | None:
        """The first second from which all windows are good."""
        second = max((second + WINDOW_SECONDS for second, percent in self.percent_in_time().items()
                      if percent < GOOD_PERCENT), default=0)
        return second if second < LAST_SECOND else None

    def play(self) -> None:
        self.join(*VOTERS, FIRST_HOST, *GATEWAYS)
        self.start_keys()
        self.record("begin", "overload")
        threading.Thread(target=self.send_load, daemon=True).start()
        self.say(f"{FIRST_HOST} is overloaded")
        self.let_pass(OVERLOAD_SECONDS)

        hosts = [*NEW_HOSTS, UNREACHABLE] if "unreachable" in self.troubles else NEW_HOSTS
        self.due = time.monotonic() + REBALANCE_AFTER
        self.join(*hosts)
        self.say(f"{', '.join(hosts)} have joined")
        self.make_trouble_until(self.due + LAST_SECOND)
        self.load_ends.set()
        self.record("end", "overload")

        self.say("the load has ended")
        if "unreachable" in self.troubles:
            self.check_unreachable_host()
        # A host that got no relief needs about as long for its backlog.
        self.wait(lambda: not self.ledger.owed(), OVERLOAD_SECONDS)
        if "jobs" in self.troubles:
            for host in (FIRST_HOST, *hosts):
                self.nodes.order(host, "end_jobs")
            if not self.wait(lambda: self.ledger.progress["done", "job"] >= JOBS):
                self.record("finding", "stuck", "waited in vain until all jobs had their results")
        for line in self.kills():
            self.record("finding", "killed", line)
        if (second := self.recovered_at()) is None or second > RECOVERY_SECONDS:
            self.record("finding", "no_recovery", f"under {GOOD_PERCENT} % in time after {RECOVERY_SECONDS} s")

    def result(self) -> dict:
        return super().result() | {"kills": len(self.kills()), "percent_in_time": self.percent_in_time(),
                                   "recovered_at": self.recovered_at()}


if __name__ == "__main__":
    main(BadDay)
