"""Callers that pay and poll over HTTP at the hosts, as a pool of connections does behind a readiness check."""

import itertools
import json
import random
import select
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException

ADDRESS = "127.0.0.1"
CALLERS, ACCOUNTS = 4, 2
CALL_SECONDS, PROBE_SECONDS, RETRY_SECONDS = 0.2, 0.25, 0.1
# The timeouts of the two pollers. The first outlasts every fault, and the second often ends as a task comes.
LONG_WAIT_SECONDS, SHORT_WAIT_SECONDS = 60, 1
# A wait may end a tenth of its timeout early. The rest is for the rounding of clocks.
LEAST_WAIT = 0.85


@dataclass
class Server:
    process: str
    port: int
    is_ready: bool = False
    idle: list[HTTPConnection] = field(default_factory=list)


class Pool:
    """It repeats a failed call with its idempotency key, and tells the ledger so."""

    def __init__(self, write: Callable[[str, str, str], None]) -> None:
        """`write` appends an entry to the ledger, on any thread."""
        self.has_reused = False
        self._write = write
        self._servers: dict[int, Server] = {}
        self._lock = threading.Lock()

    def add(self, process: str, port: int) -> None:
        """Replaces the server that had this port. Nobody tells the pool when a server stops."""
        server = Server(process, port)
        with self._lock:
            self._servers[port] = server
        threading.Thread(target=self._probe, args=[server], daemon=True).start()

    def start(self, load: int) -> None:
        for caller in range(CALLERS * load):
            threading.Thread(target=self._pay, args=[caller], daemon=True).start()

    def start_pollers(self) -> None:
        for seconds in (LONG_WAIT_SECONDS, SHORT_WAIT_SECONDS):
            threading.Thread(target=self._poll, args=[seconds], daemon=True).start()

    def _probe(self, server: Server) -> None:
        while self._servers[server.port] is server:
            connection = HTTPConnection(ADDRESS, server.port, timeout=1)
            try:
                connection.request("GET", "/readyz")
                server.is_ready = connection.getresponse().status == 200
            except (OSError, HTTPException):
                server.is_ready = False
            connection.close()
            time.sleep(PROBE_SECONDS)

    def _connect(self) -> tuple[Server, HTTPConnection]:
        """Nothing is sent yet, so a closed or refused connection is no failure."""
        while True:
            with self._lock:
                ready = [server for server in self._servers.values() if server.is_ready]
                server = random.choice(ready) if ready else None
                while server and server.idle:
                    connection = server.idle.pop()
                    if not select.select([connection.sock], [], [], 0)[0]:
                        self.has_reused = True
                        return server, connection
                    connection.close()
            if server:
                connection = HTTPConnection(ADDRESS, server.port)
                try:
                    connection.connect()
                    return server, connection
                except OSError:
                    server.is_ready = False
            time.sleep(RETRY_SECONDS)

    def _post(self, server: Server, connection: HTTPConnection, call: str, name: str) -> tuple[int, object]:
        """Returns the status and the answer, or 0 and the error."""
        try:
            connection.request("POST", f"/api/v1/call/{call}", json.dumps(name),
                               {"Content-Type": "application/json", "Idempotency-Key": name})
            response = connection.getresponse()
            answer = json.load(response)
        except (OSError, HTTPException, ValueError) as error:
            connection.close()
            return 0, repr(error)
        if not response.will_close:
            server.idle.append(connection)
        return response.status, answer

    def _attempt(self, key: str, name: str) -> bool:
        server, connection = self._connect()
        status, answer = self._post(server, connection, f"account/{key}/pay?timeout=60s", name)
        if status == 200:
            self._write("answered", name, "" if answer == {"outcome": "done", "reply": name} else "another reply")
        else:
            self._write("retried", name, f"{server.process} {answer}")
        return status == 200

    def _pay(self, caller: int) -> None:
        key = f"account.{caller % ACCOUNTS}"
        for number in itertools.count(1):
            name = f"web.{caller}>{key}#{number}"
            self._write("once", name, "")
            while not self._attempt(key, name):
                time.sleep(RETRY_SECONDS)
            time.sleep(random.uniform(0, 2 * CALL_SECONDS))

    def _poll(self, seconds: int) -> None:
        for number in itertools.count(1):
            name = f"web.poller.{seconds}>queue#{number}"
            self._write("poll", name, "")
            self._take(name, seconds)

    def _take(self, name: str, seconds: int) -> None:
        """It trusts status 412. But once an attempt may have taken a task, it keeps its key until it has an answer."""
        may_have_taken = False
        while True:
            server, connection = self._connect()
            began = time.monotonic()
            status, answer = self._post(server, connection, f"queue/queue/take?timeout={seconds}s", name)
            match status, answer:
                case 200, {"outcome": "done", "reply": str(task)}:
                    self._write("took", name, task)
                    return
                case (412, {"outcome": "not_done", "code": "timed_out"}) | (504, {"outcome": "unknown"}):
                    if time.monotonic() - began < LEAST_WAIT * seconds:
                        # A server that stops may end a wait early, but must know its outcome.
                        self._write("early" if status == 412 else "retried", name, f"{server.process} {answer}")
                case _:
                    self._write("retried", name, f"{server.process} {answer}")
                    time.sleep(RETRY_SECONDS)
            if status == 412 and not may_have_taken:
                self._write("expired", name, "")
                return
            # Each attempt joins the end of the line, so short ones might never get an answer.
            may_have_taken, seconds = True, LONG_WAIT_SECONDS
