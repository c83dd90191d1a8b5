"""Child processes and HTTP requests on loopback, for the tests in this folder."""

import contextlib
import http.client
import random
import socket
import subprocess
import time
from collections.abc import Callable

# Seconds. Only a test that fails waits this long.
PATIENCE = 60


def free_port(cleanup: contextlib.ExitStack) -> int:
    """Picks a port and reserves it against other tests until `cleanup`, as test/support/processes/ports.hpp does."""
    while True:
        port = random.randrange(20_000, 32_000)
        reservation = cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        with contextlib.suppress(OSError), socket.socket() as probe:
            reservation.bind(f"\0paxtor-test-port-{port}".ljust(108, "\0"))
            probe.bind(("127.0.0.1", port))
            return port


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"not within {PATIENCE} s: {what}")
        time.sleep(0.1)


def start(cleanup: contextlib.ExitStack, argv: list[str], **options: object) -> subprocess.Popen[str]:
    """Starts a process with pipes on stdin and stdout. `cleanup` kills it."""
    process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **options)
    cleanup.enter_context(process)
    cleanup.callback(process.kill)
    return process


def request(port: int, path: str, method: str = "GET", body: str | None = None,
            headers: dict[str, str] | None = None) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    connection.request(method, path, body, headers or {})
    return connection.getresponse()
