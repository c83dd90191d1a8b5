"""A cluster with a bank and an archive, its customers, and the ledger that says what the bank must have."""

import contextlib
import http.client
import json
import os
import random
import re
import subprocess
import threading
import time
from collections import defaultdict
from dataclasses import dataclass

PATIENCE = 120
TRADERS = ["alice", "trader-1", "trader-2", "trader-3"]


class Finding(Exception):
    pass


def require(condition, text):
    if not condition:
        raise Finding(text)


def eventually(goal, attempt, pause=0.5):
    deadline = time.monotonic() + PATIENCE
    while not (result := attempt()):
        require(time.monotonic() < deadline, f"never happened: {goal}")
        time.sleep(pause)
    return result


def type_of(key):
    """The bug of the manual's page is in the type `account`. Traders pay each other all the time."""
    return "trader" if key in TRADERS or key == "clock" else "account"


@dataclass
class Moment:
    """It has all `sure` bookings, and of the other `possible` ones either both ends or none."""

    name: str
    sure: dict
    possible: dict


class Bank:
    def __init__(self, seed, folder, args):
        self.random = random.Random(seed)
        self.folder = folder
        self.program = args.bank
        self.address = "127." + ".".join(str(random.randint(1, 254)) for _ in range(3))
        self.variables = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")} | {
            "PATH": f"{args.paxtor.parent}:{os.environ['PATH']}",
            "PAXTOR_VOTERS": f"a={self.address}:4801",
            "PAXTOR_TTL": f"{args.ttl}s",
            "PAXTOR_JOIN_TIMEOUT": f"{PATIENCE}s",
        }
        self.processes = {}
        # Both map a booking's id to the cents of each key: those that were acknowledged, and all that were ordered.
        self.sure = {}
        self.possible = {}
        self.is_lost = False

    # -- processes

    def start(self, name, *command):
        with (self.folder / f"{name}.log").open("a") as log:
            self.processes[name] = subprocess.Popen(
                command, cwd=self.folder, env=self.variables, stdin=subprocess.PIPE, stdout=log, stderr=log
            )

    def start_voter(self, *storage):
        self.is_lost = False
        self.start("voter", "paxtor", "node", "--name", "a", "--http", f"{self.address}:4880", "--http-calls", *storage)

    def start_service(self):
        self.start("archive", "paxtor", "state", "archive", "bank.archive")
        self.start("host", self.program, f"--paxtor.listen={self.address}:0", "--paxtor.guardian=off")

    def stop_service(self):
        self.processes["archive"].terminate()
        for name in ("host", "archive"):
            self.processes[name].communicate(timeout=PATIENCE)
            del self.processes[name]

    def kill_all(self):
        self.is_lost = True
        while self.processes:
            process = self.processes.popitem()[1]
            process.kill()
            process.communicate()

    def shell(self, script, statuses=(0,), **variables):
        result = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script], cwd=self.folder, env=self.variables | variables,
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * PATIENCE, check=False,
        )
        with (self.folder / "operator.log").open("a") as log:
            log.write(f"$ {script}\n{result.stderr}")
        require(result.returncode in statuses, f"status {result.returncode} of {script}\n{result.stderr}")
        return result

    # -- customers

    def order(self, key, text):
        """Returns the balance, or None if the cluster was lost meanwhile."""
        headers = {"Content-Type": "application/json", "Idempotency-Key": os.urandom(8).hex()}

        def attempt():
            connection = http.client.HTTPConnection(self.address, 4880, timeout=PATIENCE)
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("POST", f"/api/v1/call/{type_of(key)}/{key}/order", json.dumps(text), headers)
                if "reply" in (answer := json.load(connection.getresponse())):
                    return answer
            return self.is_lost and {"reply": None}

        return eventually(f"{key} answers to {text}", attempt)["reply"]

    def book(self, key, payee=None, gate=None, cents=None, dice=None):
        """A deposit, or a payment, which stays under way at the step `gate`. Returns the balance."""
        dice = dice or self.random
        number = dice.randrange(2**60, 2**64)
        cents = cents or dice.randint(1, 99)
        self.possible[number] = {key: -cents, payee: cents} if payee else {key: cents}
        if gate:
            (self.folder / f"gate-{gate}-{number}").touch()
        text = f"pay {number} {cents} {type_of(payee)} {payee}" if payee else f"credit {number} {cents}"
        if (balance := self.order(key, text)) is not None:
            self.sure[number] = self.possible[number]
        if gate == "answer":
            rows = f"paxtor state get {payee} --map bookings"
            eventually(f"{payee} is paid", lambda: str(number) in self.shell(rows, (0, 1, 75)).stdout)
        return balance

    def open_gates(self):
        for gate in self.folder.glob("gate-*"):
            gate.unlink()

    def forget(self, is_gone):
        for number, ends in self.possible.copy().items():
            if is_gone(number, ends):
                del self.possible[number]
                self.sure.pop(number, None)

    @contextlib.contextmanager
    def trading(self):
        dice = random.Random(self.random.random())
        done = threading.Event()
        findings = []

        def trade():
            try:
                while not done.wait(dice.expovariate(5)) and not self.is_lost:
                    self.book(*dice.sample(TRADERS, 2), dice=dice)
            except Finding as finding:
                findings.append(finding)

        thread = threading.Thread(target=trade)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        require(not findings, findings)

    # -- the ledger

    def moment(self):
        """Waits for a restore point that has all acknowledged changes."""
        sure = self.sure.copy()
        balance = self.book("clock")

        def attempt():
            read = self.shell("paxtor state get clock --from bank.archive", (0, 1, 69))
            return f'"cents":{balance},' in read.stdout and re.search(r"moment:\d+", read.stderr)[0]

        return Moment(eventually("a new restore point", attempt), sure, self.possible.copy())

    def go_back_to(self, moment):
        self.sure, self.possible = moment.sure.copy(), moment.possible.copy()

    def settled(self, prefix=""):
        """The export of these keys, once they have finished and forgotten all their payments."""

        def attempt():
            export = self.shell(f"paxtor state export {prefix}", (0, 75))
            lines = [json.loads(line) for line in export.stdout.splitlines()][1:-1]
            return export.returncode == 0 and all(line["kind"] != "message" for line in lines) and lines

        return eventually("all payments end", attempt, pause=1.5)

    def audit(self):
        values, found = {}, defaultdict(dict)
        for line in self.settled():
            if line["kind"] == "singleton":
                values[line["key"]] = line.get("value")
            elif line["kind"] == "row":
                found[line["row"]][line["key"]] = line["value"]
        for number in found.keys() | self.sure.keys():
            ends, wanted = found.get(number), self.possible.get(number)
            require(ends == wanted, f"the booking {number} is {ends}, and not {wanted}")
        for key, value in values.items():
            own = {number: ends[key] for number, ends in found.items() if key in ends}
            require(own, f"{key} should not exist")
            require(value["cents"] == sum(own.values()), f"{key} has {value}, but has booked {sum(own.values())}")
            require(int(value["last_id"]) in own and repr(value["rate"]) == "1.0", f"{key} has changed: {value}")
        self.sure, self.possible = dict(found), dict(found)
