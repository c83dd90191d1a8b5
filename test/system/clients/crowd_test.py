#!/usr/bin/env python3
"""Fills a node with connections, and with calls that wait for a frozen host.

Usage: crowd_test.py PAXTOR TICKET_SHOP
"""

import contextlib
import http.client
import json
import os
import re
import resource
import select
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, request, start, wait_until


def send_call(connection: socket.socket, key: str, timeout: str = "60s") -> None:
    connection.sendall(f"POST /api/v1/call/order/{key}/status?timeout={timeout} HTTP/1.1\r\nHost: localhost\r\n"
                       "Content-Type: application/json\r\n\r\n".encode())


def read_status(connection: socket.socket) -> int:
    with http.client.HTTPResponse(connection) as answer:
        answer.begin()
        answer.read()
        return answer.status


def call(connection: socket.socket, key: str, timeout: str = "60s") -> int:
    send_call(connection, key, timeout)
    return read_status(connection)


class CrowdTest(unittest.TestCase):
    paxtor: str
    shop: str

    def start_cluster(self, files: int) -> None:
        """The voter serves HTTP, and may open so many files. `keys` has running orders of the hosts x and y."""
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.port = free_port(self.cleanup)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        environment |= {"PAXTOR_VOTERS": f"a=127.0.0.1:{free_port(self.cleanup)}", "PAXTOR_GUARDIAN": "off",
                        "PAXTOR_TTL": "60s", "PAXTOR_LOG_LEVEL": "error"}
        self.node = start(self.cleanup, ["prlimit", f"--nofile={files}", self.paxtor, "node", "--name", "a", "--memory",
                                         "--first-start", "--http", f"127.0.0.1:{self.port}", "--http-calls"],
                          env=environment | {"PAXTOR_LOG_LEVEL": "warn"}, stderr=subprocess.PIPE)
        self.assertIn("ready:", self.node.stdout.readline())
        self.hosts = {name: start(self.cleanup, [self.shop, "--role=host", "--paxtor.listen=127.0.0.1:0",
                                                 f"--paxtor.name={name}"], env=environment) for name in "xy"}
        for host in self.hosts.values():
            self.assertIn("serving", host.stdout.readline())
        with self.connect() as connection:
            self.assertEqual({call(connection, f"k{number}") for number in range(100)}, {200})
        self.keys = {name: [] for name in self.hosts}
        for number in range(100):
            with request(self.port, f"/api/v1/why/k{number}") as answer:
                self.keys[json.load(answer)["singleton"]["node"]].append(f"k{number}")

    def connect(self) -> socket.socket:
        return self.cleanup.enter_context(socket.create_connection(("127.0.0.1", self.port), PATIENCE))

    def figure(self, name: str) -> int:
        return int(re.search(rf"{name}:\s*(\d+)", Path(f"/proc/{self.node.pid}/status").read_text())[1])

    def freeze(self, host: str) -> None:
        self.hosts[host].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.hosts[host].pid, os.WSTOPPED)

    def call_frozen_host(self, connections: list[socket.socket]) -> None:
        # The node knows the host of each key that was called lately.
        self.assertEqual({call(connections[0], key) for key in self.keys["x"] + self.keys["y"]}, {200})
        self.freeze("x")
        for number, connection in enumerate(connections):
            send_call(connection, self.keys["x"][number % len(self.keys["x"])])

    def check_others_are_served(self) -> None:
        self.assertEqual(call(self.connect(), self.keys["y"][0]), 200)
        with request(self.port, "/readyz") as answer:
            self.assertEqual(answer.status, 200)

    def test_10000_connections_and_5000_open_calls_hold_no_thread_and_little_memory(self) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if most < 20_000:
            self.skipTest("it needs a hard limit of 20,000 open files")
        resource.setrlimit(resource.RLIMIT_NOFILE, (20_000, most))
        self.start_cluster(20_000)
        threads, kib = self.figure("Threads"), self.figure("VmRSS")
        connections = [self.connect() for _ in range(10_000)]
        self.call_frozen_host(connections[:5000])
        for first in range(5000, 10_000, 1000):
            for connection in connections[first:first + 1000]:
                send_call(connection, self.keys["y"][0])
            self.assertEqual({read_status(connection) for connection in connections[first:first + 1000]}, {200})
        self.check_others_are_served()
        self.assertLess(self.figure("Threads"), threads + 10)
        self.assertLess(self.figure("VmRSS") - kib, 20 * len(connections))
        self.hosts["x"].send_signal(signal.SIGCONT)
        self.assertEqual({read_status(connection) for connection in connections[:5000]}, {200})

    def test_a_frozen_host_gets_only_its_share_of_the_calls(self) -> None:
        self.start_cluster(1024)  # That is room for 288 calls, and for 216 of one host.
        connections = [self.connect() for _ in range(300)]
        self.call_frozen_host(connections)
        answered = select.poll()
        for connection in connections:
            answered.register(connection, select.POLLIN)
        wait_until("the surplus is refused", lambda: len(answered.poll(0)) >= 300 - 216)
        self.check_others_are_served()
        # The other host has a share of its own, and calls that have timed out keep none of it.
        others = [self.connect() for _ in range(15)]
        self.freeze("y")
        for connection in others:
            send_call(connection, self.keys["y"][0])
        impatient = self.connect()
        self.assertEqual({call(impatient, self.keys["y"][0], "1ms") for _ in range(50)}, {504})
        self.hosts["y"].send_signal(signal.SIGCONT)
        self.assertEqual({read_status(connection) for connection in others}, {200})
        self.hosts["x"].send_signal(signal.SIGCONT)
        statuses = [read_status(connection) for connection in connections]
        self.assertEqual(set(statuses), {200, 503})
        self.assertGreater(statuses.count(200), 190)
        self.node.kill()
        warnings = [line for line in self.node.stderr if "refusing HTTP requests" in line]
        self.assertIn("reason=calls", warnings[0])
        self.assertLess(len(warnings), 10)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    CrowdTest.paxtor, CrowdTest.shop = sys.argv[1:3]
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
