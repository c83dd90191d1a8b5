"""Callers that pay over HTTP at the hosts, as an ordinary pool of connections does behind a readiness check."""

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

    def _attempt(self, key: str, name: str) -> bool:
        server, connection = self._connect()
        try:
            connection.request("POST", f"/api/v1/call/account/{key}/pay?timeout=60s", json.dumps(name),
                               {"Content-Type": "application/json", "Idempotency-Key": name})
            response = connection.getresponse()
            answer = json.load(response)
        except (OSError, HTTPException, ValueError) as error:
            connection.close()
            self._write("retried", name, f"{server.process} {error!r}")
            return False
        if not response.will_close:
            server.idle.append(connection)
        if response.status == 200:
            self._write("answered", name, "" if answer == {"outcome": "done", "reply": name} else "another reply")
        else:
            self._write("retried", name, f"{server.process} {answer}")
        return response.status == 200

    def _pay(self, caller: int) -> None:
        key = f"account.{caller % ACCOUNTS}"
        for number in itertools.count(1):
            name = f"web.{caller}>{key}#{number}"
            self._write("once", name, "")
            while not self._attempt(key, name):
                time.sleep(RETRY_SECONDS)
            time.sleep(random.uniform(0, 2 * CALL_SECONDS))
