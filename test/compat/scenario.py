"""Uses a `paxtor` program as scripts do, and collects what they can rely on as facts.

A fact is one line, "SUBJECT: PROPERTY", such as "why held: .holder.token is number". The scenario runs with the
latest release and with this build. It uses nothing that the release has deprecated.
"""

import contextlib
import json
import os
import re
import select
import signal
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path

from processes import PATIENCE, free_port, request, start, wait_until

# Fields whose values are the same in every run.
STABLE = {"as", "bucket", "drained", "found", "key", "ownership", "ready", "role", "same", "state", "type", "value"}
# Fields that are null or not, depending on timing.
TIMED = re.compile(r"(_ms|\.behind|\.stored_upto|\.disk_free|\.keys_copied|\.keys_to_copy|\.owners\[\]\.detail)$")
TYPES = {dict: "object", list: "array", str: "string", int: "number", float: "number", bool: "boolean"}
ROUTES = ["/", "/livez", "/readyz", "/readyz?lease", "/no-such-page", "/api/v1/cluster", "/api/v1/members",
          "/api/v1/locks?prefix=held&node=holder&waited=1&after=&limit=5", "/api/v1/locks?limit=0",
          "/api/v1/names?prefix=a&node=h&after=&limit=5", "/api/v1/entries/b?prefix=k&after=&limit=5",
          "/api/v1/why/held", "/api/v1/history/once?since=90min", "/api/v1/graph",
          "/api/v1/buckets?prefix=b&after=&limit=5", "/api/v1/states?prefix=b&after=&limit=5",
          "/api/v1/states?kind=lock", "/api/v1/why?key=box", "/api/v1/entries?bucket=b",
          "/api/v1/history?key=once&since=2026-01-31T03:12:00Z"]
SHOP_ROUTES = ["/api/v1/calls", "/api/v1/states?type=order&tag=done", "/api/v1/states?warnings=1",
               "/api/v1/state/hall", "/api/v1/state?key=job&kind=lock", "/api/v1/state/missing",
               "/api/v1/search?prefix=hall&after=&limit=5", "/api/v1/why/pool",
               "/api/v1/largest?kind=singleton&prefix=hall&type=event&after=&limit=5"]
FEED_ROUTES = ["/api/v1/changes?key=hall", "/api/v1/changes?type=event&prefix=hall", "/api/v1/changes?after=zz",
               "/api/v1/states?prefix=hall&values=1"]
# An event of the ticket shop with a row, and a named alarm that is far away.
HALL = [{"kind": "singleton", "key": "hall", "type": "event", "schema": 1, "value": {}, "tag": "open",
         "spec": "95a56576656e74c400800000"},
        {"kind": "row", "key": "hall", "map": "seats", "row": 1, "value": {"order": "early", "sold": False}},
        {"kind": "alarm", "key": "hall", "alarm": "expire", "id": "1", "due": "2200-01-01T00:00:00Z"}]
TRACEPARENT = "00-5f0c7e1a9b3d4c628e7f10a2b4c6d8e0-1a2b3c4d5e6f7081-01"
SAVED_STATE = {"kind": "singleton", "key": "box", "type": "durable-counter", "schema": 1, "value": {"count": 5}}


def fields(value: object, path: str = "") -> Iterator[str]:
    """The properties of a JSON value: which fields exist, their types, and the stable values."""
    if path:
        yield f"{path} exists"
        if value is not None and not TIMED.search(path):
            yield f"{path} is {TYPES[type(value)]}"
        # The "state" of `store inspect` is an object with sizes.
        if path.rpartition(".")[2] in STABLE and not (path == ".state" and isinstance(value, dict)):
            yield f"{path} = {json.dumps(value)}"
    if isinstance(value, dict):
        for name, member in value.items():
            # The keys of "versions" are nodes, and commands have random names.
            yield from fields(member, f"{path}.{'NODE' if path == '.versions' else name}")
    elif isinstance(value, list):
        for item in value:
            yield from fields(item, f"{path}[]")


def shell_status(code: int) -> int:
    """The status as a shell shows it: 128 + n for a process that signal n ended."""
    return 128 - code if code < 0 else code


class Scenario:
    def __init__(self, cleanup: contextlib.ExitStack, paxtor: str, host: str, shop: str) -> None:
        """`host` is the program whose `node` command hosts the actor type "counter". `shop` is ticket_shop."""
        self.cleanup = cleanup
        self.paxtor = paxtor
        self.host = host
        self.shop = shop
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        self.env |= {"PAXTOR_VOTERS": f"a=127.0.0.1:{free_port(cleanup)}", "PAXTOR_JOIN_TIMEOUT": f"{PATIENCE}s"}
        self.http_port = free_port(cleanup)
        self.health_port = free_port(cleanup)
        self.facts: set[str] = set()

    def note(self, subject: str, *properties: str) -> None:
        self.facts.update(f"{subject}: {text}" for text in properties)

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.paxtor, *args], env=self.env, cwd=self.folder, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=2 * PATIENCE, check=False)

    def step(self, subject: str, *args: str) -> None:
        """Notes the exit status of a command, and its output: the fields with --json, else the text."""
        done = self.run(*args)
        self.note(subject, f"exits with {shell_status(done.returncode)}")
        if done.returncode != 0:
            print(f"{subject}: {done.stderr.strip()}")
        if "--json" not in args:
            self.note(subject, f"prints {json.dumps(done.stdout)}")
            return
        for line in done.stdout.splitlines():
            self.note(subject, *fields(json.loads(line)))

    def why(self, key: str) -> dict:
        return json.loads(self.run("why", key, "--json").stdout)

    def start(self, *argv: str, **variables: str) -> subprocess.Popen[str]:
        return start(self.cleanup, list(argv), env=self.env | variables, cwd=self.folder)

    def node(self, subject: str, program: str, *args: str, **variables: str) -> subprocess.Popen[str]:
        """Starts a node without a guardian, which would outlive the test, and waits until it is ready."""
        node = self.start(program, "node", "--json", "--guardian", "off", *args, **variables)
        if line := node.stdout.readline():
            self.note(subject, *fields(json.loads(line)))
        return node

    def stop(self, subject: str, process: subprocess.Popen[str]) -> None:
        process.terminate()
        self.note(subject, f"exits with {shell_status(process.wait(PATIENCE))} on SIGTERM")

    def hold(self, key: str, *args: str) -> subprocess.Popen[str]:
        """Starts a `paxtor lock` whose command ends when stdin is closed."""
        return self.start(self.paxtor, "lock", key, "--guardian", "off", *args, "--", "cat")

    def flags(self, *command: str) -> None:
        """Notes the flags of a command and of its subcommands."""
        text = self.run(*command, "--help").stdout
        self.note(" ".join(["paxtor", *command]),
                  *(f"takes {flag}" for flag in re.findall(r"^  (?:-\w,)?(--[a-z-]+)", text, re.MULTILINE)))
        listed = "".join(re.findall(r"commands:\n((?:.+\n)+)", text))
        for name in re.findall(r"^  ([a-z-]+) ", listed, re.MULTILINE):
            # `paxtor bench` is paxtor-bench, which also lists commands of its own.
            if command != ("bench",) or name not in ("demo", "node"):
                self.flags(*command, name)

    def usage(self) -> None:
        self.step("usage, unknown command", "no-such-command")
        self.step("usage, unknown flag", "status", "--no-such-flag")
        self.step("usage, malformed key", "why", '{"a":')
        self.step("usage, release without --force", "release", "k")
        if re.match(r"paxtor \d+\.\d+\.\d+ \(CAF [\d.]+\).*\n\Z", self.run("--version").stdout):
            self.note("paxtor --version", "prints one line that begins with the version")

    def entries(self) -> None:
        self.step("put", "put", "b", "k", '{"x": 1}', "--json")
        self.step("put another value", "put", "b", "k", "2", "--json")
        self.step("put as text", "put", "b", "7", "text")
        self.step("get", "get", "b", "k", "--json")
        self.step("get as text", "get", "b", "k")
        self.step("get a missing entry", "get", "b", "missing", "--json")
        self.step("entries", "entries", "b", "--json")

    def singletons(self) -> None:
        config = self.folder / "h.json"
        config.write_text(json.dumps({"name": "h", "listen": "127.0.0.1:0", "labels": {"zone": "east"}, "capacity": 9,
                                      "cluster": "paxtor", "ttl": "3s", "insecure": False, "log_level": "warn"}))
        self.node("node with a config file", self.host, "--config", str(config))
        self.step("whereis", "whereis", "apple", "--type", "counter", "--json")
        self.step("whereis without --type", "whereis", "apple", "--json")
        self.run("whereis", "pear", "--type", "counter")
        self.step("whereis with another type", "whereis", "apple", "--type", "echo")
        self.step("whereis without a host", "whereis", "plum", "--type", "no-such-type")
        self.step("why of a singleton", "why", "apple", "--json")
        self.step("names", "names", "--json")
        self.step("drain, no other host", "drain", "h", "--json")
        self.step("drain --undo", "drain", "h", "--undo", "--json")

    def erased_entries(self) -> None:
        for key in ("k1", "k2", "k3", "other"):
            self.run("put", "e", key, "1")
        self.step("buckets", "buckets", "--json")
        self.step("erase with another value", "erase", "e", "k1", "--if-value", "2", "--json")
        self.step("erase", "erase", "e", "k1", "--if-value", "1", "--json")
        self.step("erase a missing entry", "erase", "e", "k1", "--json")
        self.step("erase --prefix", "erase", "e", "--prefix", "k", "--json")
        self.step("erase --all", "erase", "e", "--all", "--json")

    def saved_state(self) -> None:
        self.step("lock --once", "lock", "job", "--once", "monday", "--", "echo", "ran")
        self.step("lock --once again", "lock", "job", "--once", "monday", "--", "echo", "ran")
        self.step("lock --at-most-once", "lock", "job", "--once", "tue", "--at-most-once", "--", "false")
        self.step("lock --at-most-once again", "lock", "job", "--once", "tue", "--at-most-once", "--", "false")
        self.step("lock --state", "lock", "sync", "--state", "--", "sh", "-c", 'echo 17 > "$PAXTOR_STATE"')
        self.step("lock --state again", "lock", "sync", "--state", "--", "sh", "-c", 'cat "$PAXTOR_STATE"')
        (self.folder / "box.jsonl").write_text(json.dumps(SAVED_STATE) + "\n")
        (self.folder / "other.jsonl").write_text(json.dumps(SAVED_STATE | {"value": {"count": 6}}) + "\n")
        self.step("state import --dry-run", "state", "import", "other.jsonl", "--dry-run", "--json")
        self.step("state import", "state", "import", "other.jsonl", "--json")
        self.step("state import, another state", "state", "import", "box.jsonl", "--json")
        self.step("state import --skip-existing", "state", "import", "box.jsonl", "--skip-existing", "--json")
        self.step("state import --overwrite", "state", "import", "box.jsonl", "--overwrite", "--json")
        self.step("usage, state import of another file", "state", "import", "h.json")
        self.step("state get", "state", "get", "box", "--singleton", "--json")
        self.step("state get as text", "state", "get", "sync", "--lock")
        self.step("state get, no such state", "state", "get", "missing")
        self.step("state list", "state", "list", "--json")
        self.step("state list --largest", "state", "list", "b", "--largest", "1", "--json")
        for line in self.run("state", "export").stdout.splitlines():
            self.note("state export", *fields(json.loads(line)))
        for line in self.run("state", "export", "sy").stdout.splitlines():
            self.note("state export with a prefix", *fields(json.loads(line)))
        self.step("state quota", "state", "quota", "128MiB", "--json")
        self.step("why with a saved state", "why", "box", "--json")
        self.step("state erase, another version", "state", "erase", "sync", "--if-version", "1")
        self.step("state erase", "state", "erase", "sync", "--json")

    def controlled_singletons(self) -> None:
        second = self.node("node with a listening port", self.host, "--name", "g", "--listen", "127.0.0.1:0")
        self.step("singleton move", "singleton", "move", "pear", "g", "--json")
        self.step("singleton restart", "singleton", "restart", "pear", "--json")
        self.step("usage, singleton lift without a quarantine", "singleton", "lift", "pear")
        self.step("rebalance", "rebalance", "--json")
        self.step("singleton stop", "singleton", "stop", "pear", "--json")
        self.stop("node with a listening port", second)

    def operations(self) -> None:
        self.step("members raise-level", "members", "raise-level", "--json")
        self.step("members move-leader", "members", "move-leader", "a", "--json")
        self.step("history --operators", "history", "--operators", "--json")
        for subject, port, *flags in (("health", self.health_port), ("health --live", self.health_port, "--live"),
                                      ("health without a node", free_port(self.cleanup))):
            self.note(subject, f"exits with {self.run('health', f'127.0.0.1:{port}', *flags).returncode}")
        for route in ("/livez", "/readyz", "/metrics"):
            with request(self.health_port, route) as response:
                self.note(f"GET {route} of --health", f"answers {response.status}")

    def backup(self) -> None:
        self.step("snapshot save", "snapshot", "save", "backup", "--json")
        self.step("snapshot inspect", "snapshot", "inspect", "backup", "--json")
        self.step("snapshot inspect of another file", "snapshot", "inspect", "h.json")
        self.step("snapshot restore", "snapshot", "restore", "backup", "--data-dir", "restored", "--json")
        self.step("state get --from", "state", "get", "box", "--from", "backup", "--json")

    def certificates(self) -> None:
        self.step("certs authority", "certs", "authority", "--json")
        self.step("certs issue", "certs", "issue", "operator", "olga", "--json")
        self.step("certs issue, the name is taken", "certs", "issue", "client", "olga")
        self.note("certs issue", *(f"writes {file.name}" for file in (self.folder / "certs/olga").iterdir()))
        self.step("certs check", "certs", "check", "certs/olga", "--json")
        self.step("certs renew", "certs", "renew", "olga", "--json")
        self.step("certs revoke", "certs", "revoke", "olga", "--json")
        self.step("certs check, revoked", "certs", "check", "certs/olga", "--json")
        self.step("certs list", "certs", "list", "--json")
        self.step("certs issue reader", "certs", "issue", "reader", "prometheus", "--json")

    def locks(self) -> tuple[subprocess.Popen[str], subprocess.Popen[str]]:
        """Returns the holder of the key "held" and a process that waits for it."""
        self.step("lock", "lock", "once", "--", "sh", "-c", 'echo "$PAXTOR_KEY"; [ "$PAXTOR_TOKEN" -gt 0 ]')
        self.step("lock, the command's status", "lock", "a", "b", "--", "sh", "-c", "exit 7")
        self.step("lock, the command is killed", "lock", "k", "--", "sh", "-c", "kill -KILL $$")
        self.step("lock, no such command", "lock", "k", "--", "./no-such-command")
        self.step("lock, not a program", "lock", "k", "--", "./h.json")
        self.step("history", "history", "once", "--json")
        self.step("why free", "why", "free", "--json")
        holder = self.hold("held", "--name", "holder")
        wait_until("the lock is held", lambda: self.why("held")["state"] == "held")
        self.step("lock --try", "lock", "held", "--try", "--", "true")
        self.step("lock --timeout", "lock", "held", "--timeout", "100ms", "--", "true")
        waiter = self.hold("held")
        wait_until("the second request waits", lambda: self.why("held")["waiting"])
        self.step("why held", "why", "held", "--json")
        self.step("locks", "locks", "--json")
        return holder, waiter

    def shared_locks(self) -> None:
        """Leaves two strict holders of the semaphore "pool", whose sessions have ended."""
        self.step("lock --shared", "lock", "prices", "--shared", "--", "printenv", "PAXTOR_SLOT")
        self.step("usage, lock --shared --state", "lock", "prices", "--shared", "--state", "--", "true")
        owners = [self.hold("delayed", "--lock-delay", "10min")]
        wait_until("the lock with a delay is held", lambda: self.why("delayed")["state"] == "held")
        for name in ("first", "second", "third"):
            owners.append(self.hold("pool", "--holders", "3", "--strict", "--name", name))
            wait_until("it has a slot", lambda: self.why("pool").get("shared_count") == len(owners) - 1)
        self.step("lock --holders --try", "lock", "pool", "--holders", "3", "--try", "--", "true")
        owners.append(self.hold("pool", "--holders", "3"))
        wait_until("the fourth request waits", lambda: self.why("pool")["waiting"])
        self.step("why of a semaphore", "why", "pool", "--json")
        observer = self.start(self.paxtor, "observe", "pool", "--json")
        self.note("observe", *fields(json.loads(observer.stdout.readline())))
        self.stop("observe", observer)
        self.stop("lock --holders, while it waits", owners.pop())

        for owner in owners:
            owner.kill()
        wait_until("the sessions expire", lambda: not any(x["session_open"] for x in self.why("pool")["shared_by"]))
        wait_until("the lock delay runs", lambda: self.why("delayed").get("delayed_count"))
        self.step("why during a lock delay", "why", "delayed", "--json")
        self.step("release --force --node", "release", "pool", "--force", "--node", "second", "--json")

    def post(self, subject: str, route: str, argument: object, **headers: str) -> None:
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        with request(self.http_port, route, "POST", "" if argument is None else json.dumps(argument),
                     {"Content-Type": "application/json"} | headers) as response:
            answer = json.load(response)
            self.note(subject, f"answers {response.status} {answer['outcome']}", *fields(answer))

    def calls(self) -> None:
        """Leaves the ticket shop running, with one order that is done."""
        port = free_port(self.cleanup)
        self.start(self.shop, "--role=host", "--paxtor.name=shop", "--paxtor.listen=127.0.0.1:0",
                   "--paxtor.guardian=off", f"--paxtor.http=127.0.0.1:{port}",
                   "--paxtor.slow-request=1ms").stdout.readline()
        self.step("calls", "calls", "--json")
        purchase = {"event": "gala", "seat": 7, "card": "4242"}
        buy = ("call", "order", "o1", "buy", json.dumps(purchase), "--idempotency-key", "k1")
        self.step("call", *buy, "--json")
        wait_until("the order is done", lambda: "done" in self.run("call", "order", "o1", "status").stdout)
        self.step("call, repeated", *buy)
        self.step("call without an argument", "call", "event", "gala", "sales")
        self.step("usage, no such call", "call", "order", "o1", "no-such-call", "--json")
        self.step("usage, call with a wrong argument", "call", "order", "o1", "buy", '{"set":7}', "--json")
        route = "/api/v1/call/order/o1/buy"
        self.post("POST a call", route, purchase, Idempotency_Key="k1")
        self.post("POST a call with ?key", "/api/v1/call/order/buy?key=o1&timeout=60s", purchase)
        self.post("POST a call with a used key", route, purchase | {"seat": 8}, Idempotency_Key="k1")
        self.post("POST a call with a wrong argument", route, {"set": 7})
        self.post("POST no such call", "/api/v1/call/order/o1/no-such-call", purchase)
        self.singleton_types()
        self.metrics(port)

    def singleton_types(self) -> None:
        orders = {}

        def measures_orders() -> bool:
            self.run("call", "order", "o1", "status", "--idempotency-key", os.urandom(8).hex())
            with request(self.http_port, "/api/v1/types") as response:
                answer = json.load(response)
            # The other types are idle, and a host that is slow to answer is missing.
            orders.update(answer, missing=[], types=[x for x in answer["types"] if x["type"] == "order"])
            return any(x["handler_ms"] and x["reply_ms"] and x["busiest"] for x in orders["types"])

        wait_until("the host has measured the orders", measures_orders)
        # Only the step `slow_requests` is sure to find one.
        orders.pop("slow_requests", None)
        self.note("GET /api/v1/types", *fields(orders))

    def maps(self) -> None:
        (self.folder / "hall.jsonl").write_text("".join(json.dumps(line) + "\n" for line in HALL))
        self.step("state import with a map", "state", "import", "hall.jsonl", "--json")
        self.step("state get --map", "state", "get", "hall", "--map", "seats")
        self.step("state list --type --tag", "state", "list", "--type", "event", "--tag", "open", "--json")
        for flag in ("--warnings", "--overdue"):
            self.step(f"state list {flag}", "state", "list", "hall", flag, "--json")
        self.step("state list --no-host", "state", "list", "hall", "--no-host", "--json")
        for line in self.run("state", "export", "--key", "hall").stdout.splitlines():
            self.note("state export --key", *fields(json.loads(line)))
        self.step("state export --key, no such state", "state", "export", "--key", "missing")
        pipe = '"$0" snapshot save - | "$0" snapshot inspect - --json'
        self.note("snapshot in a pipe", *fields(json.loads(self.start("sh", "-c", pipe, self.paxtor).stdout.read())))

    def feed(self) -> None:
        follow = ("state", "follow", "--key", "hall", "--until-current")
        lines = self.run(*follow).stdout.splitlines()
        for change in map(json.loads, lines):
            self.note(f"state follow, {change['kind']}", *fields(change))
        resumed = self.run(*follow, "--after", json.loads(lines[-1])["cursor"])
        self.note("state follow --after", f"exits with {resumed.returncode}",
                  f"begins with {resumed.stdout.partition(',')[0]}")
        self.step("usage, state follow with a damaged cursor", *follow, "--after", "zz")
        self.step("state list --values", "state", "list", "hall", "--values", "--json")
        with request(self.http_port, FEED_ROUTES[0], headers={"Accept": "text/event-stream"}) as stream:
            data = next(line for line in stream if line.startswith(b"data:"))
            self.note("GET /api/v1/changes as a stream", *fields(json.loads(data.removeprefix(b"data:"))))

        self.step("state mirror", "state", "mirror", "mirror.db", "--until-current")
        self.step("state mirror --reset", "state", "mirror", "mirror.db", "--reset", "--until-current")
        self.step("state mirror of another file", "state", "mirror", "h.json", "--until-current")
        with contextlib.closing(sqlite3.connect(self.folder / "mirror.db")) as mirror:
            for table in ("singletons", "map_rows", "messages", "mirror", "mirror_lag"):
                columns = mirror.execute("SELECT name FROM pragma_table_info(?)", [table])
                self.note("state mirror", *(f"has the column {table}.{name}" for name, in columns))

    def messages(self) -> None:
        """Needs the ticket shop, which cannot read the event's schema. So the order's message waits."""
        (self.folder / "opera.jsonl").write_text(json.dumps(HALL[0] | {"key": "opera", "schema": 2}))
        self.step("state import --force", "state", "import", "opera.jsonl", "--overwrite", "--force", "--json")
        self.run("call", "order", "o2", "buy", '{"event":"opera"}')
        sender = ("--from", "o2", "--json")
        wait_until("the message has failed", lambda: json.loads(self.run("messages", *sender).stdout)["error"])
        self.step("messages", "messages", *sender)
        self.step("messages --summary", "messages", "--summary", *sender)
        self.waiting_calls()
        self.step("messages retry", "messages", "retry", *sender)
        self.step("messages retry, none matches", "messages", "retry", "--job", "no-such-job")
        self.step("usage, messages drop without a filter", "messages", "drop")
        self.step("messages drop --dry-run", "messages", "drop", "--dry-run", *sender)
        self.step("messages drop", "messages", "drop", *sender)
        # The name of a message's type depends on CAF, and a retry may clear its error for a moment.
        self.facts -= {fact for fact in self.facts if re.match(r"messages.*\.type = |messages drop.*\.error is", fact)}

    def restarting_import(self) -> None:
        """Needs the ticket shop, whose event runs while its state is replaced."""
        self.run("call", "event", "hall", "sales")
        self.step("state import --restart", "state", "import", "hall.jsonl", "--overwrite", "--restart", "--json")
        self.step("call after state import --restart", "call", "event", "hall", "sales")

    def repair(self) -> None:
        repair = ("state", "repair", "box", "--filter-timeout", f"{PATIENCE}s")
        change = ("--", "sed", 's/"count":5/"count":8/')
        self.step("state repair --dry-run", *repair, "--dry-run", "--json", *change)
        self.step("state repair", *repair, "--json", *change)
        self.step("state repair, the filter fails", *repair, "--", "false")
        self.step("state repair, no such filter", *repair, "--", "./no-such-command")
        self.step("usage, state repair with a wrong line", *repair, "--", "echo", "{}")
        self.step("state get after state repair", "state", "get", "box")

    def undo(self) -> None:
        """Archives a repair and a new key, and takes both back."""
        archive = ("state", "archive", "past", "--until-current")
        self.step("state archive", *archive, "--keep", "1d")
        self.repair()
        (self.folder / "box2.jsonl").write_text(json.dumps(SAVED_STATE | {"key": "box2"}))
        self.run("state", "import", "box2.jsonl")
        self.step("state archive again", *archive)
        self.step("state archive of another file", "state", "archive", "mirror.db", "--until-current")
        self.step("state moments", "state", "moments", "--from", "past", "--max-lag", "1h", "--json")
        self.step("state moments, too old", "state", "moments", "--from", "past", "--max-lag", "1ms", "--json")
        period = ("box", "--from", "past", "--since", "oldest", "--until", "latest")
        self.step("state changes", "state", "changes", *period, "--json")
        self.step("state changes --only-keys", "state", "changes", *period, "--only-keys")
        self.step("state versions", "state", "versions", *period, "--json")
        before = ("--from", "past", "--at", "moment:1")
        self.step("state get --at", "state", "get", "box", *before, "--json")
        self.step("state list --at", "state", "list", "box", *before, "--json")
        self.step("usage, --at without a time", "state", "get", "box", "--from", "past", "--at", "soon")
        (self.folder / "keys.txt").write_text("box\nbox2\n")
        exported = self.run("state", "export", *before, "--keys", "keys.txt").stdout
        for line in exported.splitlines():
            self.note("state export --at --keys", *fields(json.loads(line)))
        (self.folder / "undo.jsonl").write_text(exported)
        undo = ("state", "import", "undo.jsonl", "--overwrite", "--restart", "--json")
        self.step("state import of an undo, --dry-run", *undo, "--dry-run")
        self.step("state import of an undo", *undo)
        self.step("state get after an undo", "state", "get", "box")
        self.step("state get of a key that an undo has erased", "state", "get", "box2")

    def archive_by_prefix(self) -> None:
        """Needs the archive of `undo`."""
        self.step("state archive --compare", "state", "archive", "past", "--compare", "--until-current")
        period = ("--from", "past", "--since", "oldest", "--json")
        self.step("state versions --prefix", "state", "versions", "--prefix", "box", *period)
        self.step("state versions --type", "state", "versions", "--type", "durable-counter", *period)

    def kept_connection(self) -> None:
        """Needs the ticket shop."""
        with contextlib.closing(HTTPConnection("127.0.0.1", self.http_port, PATIENCE)) as connection:
            for subject in ("POST on a new connection", "POST on a kept connection"):
                connection.request("POST", "/api/v1/call/order/o1/status", "", {"Content-Type": "application/json"})
                response = connection.getresponse()
                response.read()
                self.note(subject, f"answers {response.status}", "closes" if response.will_close else "stays open")

    def slow_requests(self) -> None:
        """Needs the ticket shop, which takes more than its threshold of 1 ms to list so many seats."""
        lines = [HALL[0], *(HALL[1] | {"row": seat} for seat in range(2000))]
        (self.folder / "arena.jsonl").write_text("".join(json.dumps(line | {"key": "arena"}) + "\n" for line in lines))
        self.run("state", "import", "arena.jsonl")

        def notes_a_record(subject: str, answer: dict) -> bool:
            records = [record for record in answer.get("slow_requests", []) if record["key"] == "arena"]
            self.note(subject, *fields({"slow_requests": records}))
            return bool(records)

        def both_show_it() -> bool:
            self.run("call", "event", "arena", "sales")
            with request(self.http_port, "/api/v1/types") as response:
                return (notes_a_record("GET /api/v1/types", json.load(response))
                        and notes_a_record("why of a slow singleton", self.why("arena")))

        wait_until("the host has recorded a slow request", both_show_it)

    def waiting_calls(self) -> None:
        """Needs the ticket shop, and the order o2 of `messages` before its message is dropped."""
        self.step("call that waits", "call", "order", "o2", "outcome", "--timeout", "2s", "--json")
        self.post("POST a call that waits", "/api/v1/call/order/o2/outcome?timeout=2s", None)
        self.post("POST a call with a trace", "/api/v1/call/order/o1/outcome", None, traceparent=TRACEPARENT)

    def container_init(self) -> None:
        self.step("run", "run", "--", "sh", "-c", "echo ran; exit 7")
        self.step("run, no such command", "run", "--", "./no-such-command")

    def forced_release(self) -> None:
        owner = self.hold("strict", "--strict")
        wait_until("the strict lock is held", lambda: self.why("strict")["state"] == "held")
        owner.kill()
        wait_until("the owner's session expires", lambda: not self.why("strict")["holder"]["session_open"])
        self.step("release --force", "release", "strict", "--force", "--by", "me", "--json")

    def voters(self) -> None:
        address = f"127.0.0.1:{free_port(self.cleanup)}"
        standby = self.node("node with variables", self.paxtor, PAXTOR_NAME="d", PAXTOR_STANDBY="true",
                            PAXTOR_LISTEN=address, PAXTOR_DATA_DIR="d")
        wait_until("the standby is listed", lambda: json.loads(self.run("members", "--json").stdout)["standbys"])
        self.step("members", "members", "--json")
        self.step("status", "status", "--json")
        self.step("members add", "members", "add", f"d={address}", "--json")
        self.step("members remove", "members", "remove", "d", "--json")
        self.step("members remove, the last voter", "members", "remove", "a")
        self.stop("node with variables", standby)

    def event_stream(self) -> None:
        watch = self.start(self.paxtor, "watch", "watched", "--json")

        def reports_a_lock() -> bool:
            # It misses the events before it has joined, and does not say when that is.
            self.run("lock", "watched", "--", "true")
            return bool(select.select([watch.stdout], [], [], 0.5)[0])

        wait_until("watch prints an event", reports_a_lock)
        self.note("watch", *(f".{name} exists" for name in json.loads(watch.stdout.readline())))
        with request(self.http_port, "/api/v1/events?prefix=once&latest=2") as stream:
            data = next(line for line in stream if line.startswith(b"data:"))
            self.note("GET /api/v1/events", f"answers {stream.status} {stream.headers.get_content_type()}",
                      *fields(json.loads(data.removeprefix(b"data:"))))

    def http(self, routes: list[str]) -> None:
        for route in routes:
            with request(self.http_port, route) as response:
                kind = response.headers.get_content_type()
                self.note(f"GET {route}", f"answers {response.status} {kind}")
                if kind == "application/json":
                    self.note(f"GET {route}", *fields(json.load(response)))
        self.metrics(self.http_port)

    def metrics(self, port: int) -> None:
        page = request(port, "/metrics").read().decode()
        for name, kind in re.findall(r"^# TYPE (\w+) (\w+)$", page, re.MULTILINE):
            self.note(f"metric {name}", f"is {kind}")
        for name, labels in re.findall(r"^(\w+)\{(.*)\}", page, re.MULTILINE):
            self.note(f"metric {name}", *(f"has label {label}" for label in re.findall(r'(\w+)="', labels)))

    def store(self) -> None:
        self.step("store inspect", "store", "inspect", "a", "--json")
        cluster = json.loads(self.run("store", "inspect", "a", "--json").stdout)["cluster"]["id"]
        self.step("store force-new-cluster", "store", "force-new-cluster", "a", "--yes-i-lose-data", str(cluster),
                  "--json")

    def child_node(self) -> None:
        """A voter in memory, started by a shell that is then killed."""
        shell = self.start("sh", "-c", '"$@" & wait', "sh", self.paxtor, "node", "--name", "m", "--voters",
                           "m=127.0.0.1:0", "--memory", "--guardian", "off", "--exit-with-parent", "--json")
        if not (line := shell.stdout.readline()):
            return
        ready = json.loads(line)
        self.note("node --memory", *fields(ready))
        shell.kill()
        try:
            shell.communicate(timeout=PATIENCE)
            self.note("node --exit-with-parent", "ends with its parent")
        except subprocess.TimeoutExpired:
            os.kill(ready["pid"], signal.SIGKILL)

    def lone_node(self) -> None:
        """It must be the last step, because --alone excludes a list of voters."""
        del self.env["PAXTOR_VOTERS"]
        self.stop("node --alone", self.node("node --alone", self.paxtor, "--alone", "--memory"))

    def play(self) -> set[str]:
        self.flags()
        self.usage()
        voter = self.node("node", self.paxtor, "--name", "a", "--data-dir", "a", "--shutdown-delay", "100ms",
                          "--http", f"127.0.0.1:{self.http_port}", "--http-calls", "--http-values",
                          "--health", f"127.0.0.1:{self.health_port}")
        self.entries()
        self.singletons()
        self.erased_entries()
        self.saved_state()
        self.controlled_singletons()
        self.operations()
        self.backup()
        self.certificates()
        self.forced_release()
        holder, waiter = self.locks()
        self.voters()
        self.http(ROUTES)
        self.event_stream()
        self.shared_locks()
        self.maps()
        self.calls()
        self.http(SHOP_ROUTES)
        # An order that is done has this time only until it has erased its messages.
        self.facts.discard(f"GET {SHOP_ROUTES[1]}: .states[].wake_at is string")
        self.feed()
        self.http(FEED_ROUTES)
        self.messages()
        self.container_init()
        self.restarting_import()
        self.undo()
        self.slow_requests()
        self.archive_by_prefix()
        self.kept_connection()
        self.stop("lock, while it waits", waiter)
        self.stop("node", voter)
        self.note("lock, the cluster is lost", f"exits with {holder.wait(PATIENCE)}")
        self.step("status without a cluster", "status", "--join-timeout", "100ms")
        self.store()
        self.child_node()
        self.lone_node()
        return self.facts
