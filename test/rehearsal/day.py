"""Plays one day with one build, in the current folder, and prints its result as JSON.

rehearse.py starts it in namespaces of its own, with the options as JSON.
"""

import json
import os
import random
import signal
import sys
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable
from itertools import cycle, islice, product

from faults import FAULTS, FLOODED_KEY
from ledger import BULKY, QUEUE, STOPS, Ledger
from message import REQUESTS, WAITERS
from network import Network
from nodes import EXTRA_HOSTS, GATEWAYS, HOSTS, HTTP_PORTS, MIB, OLD_NODES, PORTS, STEADY_HOSTS, VOTERS, Nodes
from planting import bystanders, overlooked
from web import Pool

# For each part of the service: the actions of a gateway, and the mean time between two of them in ms. 0: only once.
PARTS = {"chat": {"chat": 200}, "durable_chat": {"durable_chat": 400}, "carts": {"cart": 500},
         "supervisor": {"supervisor": 200}, "poller": {"poller": 300}, "subscribers": {"subscriber": 0, "guest": 1500},
         "rosters": {"roster": 4000}, "dispatcher": {"client": 500, "visitor": 300}, "reports": {"report": 5000},
         "bulletin": {"watcher": 0, "board": 0}, "payments": {"payment": 300}, "imports": {"import": 500}, "http": {},
         "queue": {"task": 500, "waiters": 0}}
EVENTS = ("passivation", "burst", "move", "cache", *FAULTS)
DEPLOYS = ("drain", "sigterm")
SCALINGS = ("scale_out", "scale_in")
PAUSE_SECONDS = 4
FLOOD_SECONDS = 15
# The flood's errors can fill the connection to its sender, which may then refuse large replies too.
FLOODER = "g3"
UPLOAD_SECONDS = 9
BURST_RESULTS, BURST_ROSTERS = 16, 5
RUSH_CALLS, RUSH_PARTS = 20, {"payments", "carts", "supervisor", "poller"}
CACHE_MIB, CACHE_PERCENT, CACHE_BURSTS = 500, 96, 10


class DayEnds(Exception):
    """The day cannot go on. The ledger has a finding that says why."""


def other_than(host: str) -> str:
    return STEADY_HOSTS[(HOSTS.index(host) - 1) % len(STEADY_HOSTS)]


def plan(options: Namespace) -> list[tuple[str, str]]:
    """The events, each with its host. The deploys roll through the hosts, and the seed places the rest."""
    chance = random.Random(options.seed)
    events = list(islice(zip(cycle(options.deploy_by), cycle(STEADY_HOSTS)), options.deploys))
    for event in options.events:
        events.insert(chance.randint(0, len(events)), (event, chance.choice(STEADY_HOSTS)))
    scalings = cycle(product(SCALINGS, EXTRA_HOSTS))
    for place in sorted(chance.sample(range(len(events) + options.scale), options.scale)):
        events.insert(place, next(scalings))
    # A host that dies of the flood ends the day.
    return sorted(events, key=lambda event: event[0] == "flood")


class Day:
    def __init__(self, options: Namespace) -> None:
        self.options = options
        self.parts = [part for part in PARTS if part not in options.without]
        self.chance = random.Random(options.seed)
        self.network = Network(options.round_trip)
        self.writer = os.open("ledger", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self.reader = open("ledger", errors="replace")
        self.unread = ""
        self.lines: list[str] = []
        self.ledger = Ledger()
        self.nodes = Nodes(options, self.writer)
        self.pool = Pool(self.write)
        # Messages and subscribers that have used up the patience once, and get no second wait.
        self.given_up: set[str] = set()
        self.played: list[dict] = []

    def read(self) -> None:
        *lines, self.unread = (self.unread + self.reader.read()).split("\n")
        self.lines += lines
        for line in lines:
            self.ledger.add(line)

    def write(self, verb: str, subject: str, detail: str) -> None:
        detail = " ".join(detail.split())
        os.write(self.writer, f"{time.monotonic_ns() // 1000} driver {verb} {subject} {detail}\n".encode())

    def record(self, verb: str, subject: str, detail: str = "") -> None:
        self.write(verb, subject, detail)
        self.read()

    def wait(self, condition: Callable[[], object], longer: float = 0) -> bool:
        """False if the patience ends first."""
        deadline = time.monotonic() + self.options.patience + longer
        while True:
            is_late = time.monotonic() > deadline
            self.read()
            self.nodes.measure_memory()
            for name, process in self.nodes.running.items():
                if process.poll() is not None:
                    last_words = " ".join(self.nodes.log_of(name)[-2:])
                    self.record("finding", "ended_unasked", f"{name} with status {process.returncode}: {last_words}")
                    raise DayEnds
            if condition():
                return True
            if is_late:
                return False
            time.sleep(0.1)

    def require(self, goal: str, condition: Callable[[], object], longer: float = 0) -> None:
        if not self.wait(condition, longer):
            self.record("finding", "stuck", f"waited in vain until {goal}")
            raise DayEnds

    def let_pass(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.wait(lambda: time.monotonic() >= end, seconds)

    def await_arrivals(self, only_calls: bool = False) -> None:
        """Waits for the messages that were sent until now. `only_calls`: for the small requests of the gateways."""
        self.read()
        awaited = [message for message in self.ledger.owed() if message.id not in self.given_up and (
            not only_calls or message.verb in REQUESTS - WAITERS and message.process.startswith(GATEWAYS)
            and message.receiver not in BULKY)]
        if not self.wait(lambda: not any(map(self.ledger.is_owed, awaited))):
            self.given_up |= {message.id for message in awaited}

    def await_news(self) -> None:
        self.read()
        now, news = self.ledger.position, self.ledger.latest_news
        readers = set(news) - self.given_up

        def deaf() -> list[str]:
            return [reader for reader in readers if reader in news and news[reader] <= now]

        if not self.wait(lambda: not deaf()):
            for reader in deaf():
                self.given_up.add(reader)
                self.record("finding", "deaf_subscriber", reader)

    def await_recovery(self) -> None:
        """Waits until each gateway has got a new answer from each singleton that it calls often."""
        self.read()
        now, successes = self.ledger.position, self.ledger.latest_success
        routes = [(process, key) for process, key in successes if process.startswith(GATEWAYS)
                  and key not in BULKY and not key.startswith(("cart", "board", "store"))]
        self.require("the singletons answer again", lambda: all(successes[route] > now for route in routes))

    def await_waiters(self) -> None:
        """A day in which no call has waited proves nothing about waiters."""
        if self.options.mix:
            self.place(QUEUE, next(host for host in STEADY_HOSTS if host not in OLD_NODES))
        if not self.wait(lambda: self.ledger.waited_at):
            self.record("finding", "nothing_waited", "the queue had a task for each poll")

    def carry_out(self, name: str, order: str, longer: float = 0) -> None:
        """Gives an order, and waits until it is done."""
        self.read()
        done = "done", order.split()[0]
        before = self.ledger.progress[done]
        self.nodes.order(name, order)
        self.require(f"{name} had done {order!r}", lambda: self.ledger.progress[done] > before, longer)

    def start(self, builds: dict[str, dict[str, str]]) -> None:
        pids = {name: self.nodes.start(name, build) for name, build in builds.items()}
        for name in pids:
            if name in HOSTS and "http" in self.parts:
                self.pool.add(self.nodes.process_name(name), HTTP_PORTS[name])
        self.require(f"{', '.join(pids)} had joined", lambda: all(
            name in VOTERS or self.ledger.progress["joined", str(pid)] for name, pid in pids.items()))

    def operate(self, *words: str) -> None:
        if (done := self.nodes.command(*words)).returncode != 0:
            last_words = " ".join(done.stderr.splitlines()[-2:])
            self.record("finding", "command_failed", f"paxtor {' '.join(words)}: {last_words}")

    def host_of(self, key: str) -> str:
        self.require(f"{key} ran", lambda: key in self.ledger.instances)
        return self.ledger.instances[key][0].partition(".")[0]

    def place(self, key: str, host: str) -> None:
        if self.host_of(key) != host:
            self.operate("singleton", "move", key, host)
            self.host_of(key)

    def busiest_host(self) -> str:
        return Counter(process.partition(".")[0] for process, _ in self.ledger.instances.values()).most_common(1)[0][0]

    def prepare(self, event: str, host: str) -> None:
        if event in ("cache", "flood"):
            self.place("quiet", host)
            # A connection with a large reply is a long queue too, which may refuse messages while memory is short.
            for part, key in (("reports", "renderer.reports"), ("rosters", "roster")):
                if part in self.parts and self.host_of(key) == host:
                    self.place(key, other_than(host))
        if event in ("reset", "crash") and "payments" in self.parts:
            self.place(self.chance.choice(["account.0", "journal"]), host)
        if event in (*STOPS, "reset", "crash") and "queue" in self.parts:
            self.place(QUEUE, host)
        if event == "flood":
            self.operate("whereis", FLOODED_KEY, "--type", FLOODED_KEY)
            self.place(FLOODED_KEY, host)
            if FLOODER not in self.nodes.running:
                self.start({FLOODER: self.options.build})
                self.nodes.order(FLOODER, "quiet 200")

    def strike(self, event: str, cut: Callable[[], object]) -> None:
        # Then the fault can only hit messages that stand behind its `begin`.
        self.await_arrivals()
        self.await_news()
        # A rush makes it likely that the fault meets a message at each step of its way.
        for _ in range(RUSH_CALLS):
            for part in RUSH_PARTS.intersection(self.parts):
                for gateway in GATEWAYS:
                    self.nodes.order(gateway, *PARTS[part])
            time.sleep(self.options.round_trip / 4000)
        self.record("strike", event)
        cut()
        self.record("struck", event)
        self.await_recovery()
        if "rosters" in self.parts:
            # The roster has dead handles until each gateway has called it again.
            for gateway in GATEWAYS:
                self.carry_out(gateway, "register")
        self.await_arrivals()

    def freeze(self, names: list[str]) -> None:
        for name in names:
            self.nodes.running[name].send_signal(signal.SIGSTOP)
        self.let_pass(PAUSE_SECONDS)
        for name in names:
            self.nodes.running[name].send_signal(signal.SIGCONT)
        self.await_recovery()

    def on_drain(self, host: str) -> None:
        self.operate("drain", host)
        self.on_sigterm(host)

    def on_sigterm(self, host: str) -> None:
        self.on_scale_in(host)
        self.start({host: self.options.build})

    def on_scale_in(self, host: str) -> None:
        self.nodes.measure_memory()
        process = self.nodes.running.pop(host)
        process.terminate()
        self.require(f"{host} had ended", lambda: process.poll() is not None, self.options.patience)
        if process.returncode != -signal.SIGTERM:
            self.record("finding", "ended_badly", f"{host} with status {process.returncode}")

    def on_scale_out(self, host: str) -> None:
        self.start({host: self.options.build})
        if not self.wait(lambda: self.ledger.moves_to[self.nodes.process_name(host)]):
            self.record("finding", "nothing_moved", f"the cluster has moved no singleton to {host}")

    def on_passivation(self, _host: str) -> None:
        before = self.ledger.progress.copy()
        starts = []
        for prefix in ("", "durable_"):
            if f"{prefix}chat" in self.parts:
                self.nodes.order("g1", f"retire_{prefix}chat")
                starts += [("activated", prefix + key) for key in ("user.0", "room.0")]
        self.require("the retired singletons ran again", lambda: all(
            self.ledger.progress[start] > before[start] for start in starts), self.options.move_timeout)

    def on_burst(self, host: str) -> None:
        if "dispatcher" in self.parts:
            self.place("dispatcher", host)
            self.place("renderer", other_than(host))
            for _ in range(BURST_RESULTS):
                self.nodes.order("g2", "large_client")
        if "rosters" in self.parts:
            for _ in range(BURST_ROSTERS):
                self.nodes.order("g1", "roster")
        # The new answers queue behind the burst, so all of it is in the ledger by then.
        self.await_recovery()
        self.await_arrivals()

    def on_move(self, _host: str) -> None:
        if "imports" in self.parts:
            self.carry_out("g1", "compact")
            self.place("store", other_than(self.host_of("store")))

    def on_cache(self, host: str) -> None:
        nodes = self.nodes
        with nodes.room_for_cache(host, CACHE_MIB * MIB):
            self.carry_out(host, f"cache {CACHE_MIB}")
            room = nodes.memory_of(host, "RssAnon") * (100 - CACHE_PERCENT) // CACHE_PERCENT
            nodes.limit_memory(host, nodes.memory_of(host, "VmData") + room)
            for _ in range(CACHE_BURSTS):
                self.carry_out("g1", "notes")
            self.await_recovery()
            self.carry_out(host, "cache 0")

    def on_congestion(self, _host: str) -> None:
        # g2 does not listen, so it has dialed these ports.
        self.network.congest([PORTS[host] for host in HOSTS])
        self.carry_out("g2", "upload", UPLOAD_SECONDS)
        self.network.congest([])

    def on_pause(self, host: str) -> None:
        self.freeze([host])

    def on_reset(self, host: str) -> None:
        self.strike("reset", lambda: self.network.reset(PORTS[host]))

    def on_crash(self, host: str) -> None:
        def kill() -> None:
            process = self.nodes.running.pop(host)
            process.kill()
            process.wait()

        self.strike("crash", kill)

    def on_minority(self, _host: str) -> None:
        self.freeze(self.chance.sample(VOTERS, 2))

    def on_flood(self, host: str) -> None:
        self.nodes.order(host, "index_slowly")
        self.nodes.order(FLOODER, "flood")
        self.let_pass(FLOOD_SECONDS)
        # A slow machine needs longer to fill the host.
        self.wait(self.ledger.faults[-1].has_refused)
        self.carry_out(FLOODER, "end_flood")
        self.nodes.order(host, "index_quickly")
        self.await_arrivals()

    def on_start(self, _host: str) -> None:
        options = self.options
        self.start({name: options.mix if options.mix and name in OLD_NODES else options.build
                    for name in (*VOTERS, *STEADY_HOSTS, *GATEWAYS)})
        for gateway in GATEWAYS:
            self.nodes.order(gateway, f"seed {self.chance.randrange(1 << 30)}")
            self.nodes.order(gateway, "quiet 200")
            for part in self.parts:
                for action, interval in PARTS[part].items():
                    self.nodes.order(gateway, f"{action} {interval and max(2, interval // options.load)}")
        self.require("a request was answered", lambda: self.ledger.latest_success)
        if "http" in self.parts:
            self.pool.start(options.load)
            if "queue" in self.parts:
                self.pool.start_pollers()
        self.await_arrivals()
        self.await_recovery()

    def play_event(self, event: str, host: str) -> None:
        began = time.monotonic()
        # A host that was just deployed has no singletons, and its event would hit nothing.
        if event in ("pause", "reset", "crash", "cache", "flood"):
            host = self.busiest_host()
        self.prepare(event, host)
        self.record("begin", event, self.nodes.process_name(host) if host in self.nodes.running else "")
        getattr(self, f"on_{event}")(host)
        self.await_arrivals(only_calls=True)
        self.await_news()
        if event in FAULTS:
            self.wait(lambda: not self.ledger.uncounted_losses(self.ledger.faults[-1]))
        self.record("end", event)
        if event == "crash":
            self.start({host: self.options.build})
        self.played.append({"event": event, "host": host, "seconds": round(time.monotonic() - began, 1)})

    def play(self) -> None:
        events = plan(self.options)
        self.play_event("start", "")
        self.say(f"the service runs; {self.options.calm} s of calm and {len(events)} events follow")
        self.let_pass(self.options.calm)
        for number, (event, host) in enumerate(events, 1):
            self.play_event(event, host)
            played = self.played[-1]
            self.say(f"{number}/{len(events)} {event} ({played['host']}) took {played['seconds']} s;"
                     f" {len(self.ledger.failed())} requests have failed so far")
            self.let_pass(self.chance.uniform(0.2, 1))
        if "http" in self.parts and not self.wait(lambda: self.pool.has_reused):
            self.record("finding", "no_connection_kept", "each HTTP call needed a new connection")
        if "queue" in self.parts:
            self.await_waiters()
        self.record("over", "day")
        self.await_arrivals()
        self.wait(lambda: not self.ledger.untaken_tasks())
        self.await_news()

    def say(self, text: str) -> None:
        if not self.options.json:
            print(f"  {text}", file=sys.stderr)

    def result(self) -> dict:
        began, is_complete = time.monotonic(), True
        try:
            self.play()
        except DayEnds:
            is_complete = False
        for name, process in self.nodes.running.items():
            process.kill()
            if lines := [line for line in self.nodes.log_of(name) if "bad_alloc" in line]:
                self.ledger.find("out_of_memory", f"{name}: {lines[0]}")
        planted = bystanders(self.lines)
        for name in sorted(overlooked(self.lines, planted)):
            self.ledger.find("planted_loss_overlooked", name)
        ledger = self.ledger
        missing = [message.verb in REQUESTS for message in ledger.missing()]
        return {"complete": is_complete, "seconds": round(time.monotonic() - began), "events": self.played,
                "messages": len(ledger.messages), "failed_requests": len(ledger.failed()),
                "unanswered_requests": missing.count(True), "lost_messages": missing.count(False),
                "counted_losses": ledger.counted_losses, "planted_losses": len(planted),
                "moves": ledger.moves_to.total(), "tasks": len(ledger.takers), "moved_waiters": ledger.moved_waiters(),
                "longest_wait_ms": {event: wait // 1000 for event, wait in ledger.longest_wait_us.items()},
                "peak_memory_mib": self.nodes.peak_mib, "link_bytes": self.network.bytes(),
                "findings": {kind: {"count": len(cases), "first": cases[:3]}
                             for kind, cases in ledger.findings().items()}}


def main(kind: type[Day]) -> None:
    # Only the first process of a namespace takes all others along when it ends.
    if os.getpid() != 1:
        sys.exit("a day needs namespaces of its own: run rehearse.py")
    for ending in (signal.SIGINT, signal.SIGTERM):
        signal.signal(ending, lambda number, _frame: os._exit(128 + number))
    print(json.dumps(kind(Namespace(**json.loads(sys.argv[1]))).result()))


if __name__ == "__main__":
    main(Day)
