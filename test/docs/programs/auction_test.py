"""The clients of examples/auction_caf1.cpp see each bid through resets, a drain, a kill and passivation.

Usage: auction_test.py PAXTOR AUCTION"""

import json
import os
import socket
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, suppress

PAXTOR, AUCTION = sys.argv[1:]
PATIENCE = 60


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Proxy:
    """Stands before a host, so that the test can cut the connections to it."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.host_port = self.listener.getsockname()[1], free_port()
        self.sockets = []
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            near = self.listener.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", self.host_port))
            except OSError:
                near.close()
                continue
            self.sockets += [near, far]
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    @staticmethod
    def copy(source, sink):
        with suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def cut(self):
        ends, self.sockets = self.sockets, []
        assert ends
        for end in ends:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Client:
    """Speaks WebSocket, with texts of up to 125 bytes."""

    def __init__(self, port, lot):
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE)
        self.socket.sendall(f"GET /{lot} HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
                            "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                            "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode())
        self.input = self.socket.makefile("rb")
        while self.input.readline().strip():
            pass

    def send(self, text):
        self.socket.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text.encode())

    def expect(self, text):
        got = self.input.read(self.input.read(2)[1]).decode()
        assert got == text, f"got {got!r} instead of {text!r}"


def paxtor(*words):
    return subprocess.run([PAXTOR, *words], check=True, stdout=subprocess.PIPE, timeout=PATIENCE).stdout


def instance_of(key):
    return json.loads(paxtor("why", key, "--json"))["singleton"]


def main(cleanup):
    os.environ.update(PAXTOR_VOTERS=f"a=127.0.0.1:{free_port()}", PAXTOR_TTL="10s", PAXTOR_JOIN_TIMEOUT="60s")

    def start(*words):
        process = cleanup.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE))
        cleanup.callback(process.kill)
        assert process.stdout.readline().startswith(b"ready")
        return process

    def start_gateway(*flags):
        port = free_port()
        start(AUCTION, f"--port={port}", *flags)
        return port

    prices = iter(range(1, 100))

    def bid(event, watchers):
        # The first may reach a client as the state at a new subscription, and the second as an event.
        for _ in range(2):
            price = str(next(prices))
            watchers[0].send(price)
            for watcher in watchers:
                watcher.expect(price)
        print("all clients see the bids after", event, flush=True)

    start(PAXTOR, "node", "--name", "a", "--memory", "--first-start")
    proxy = Proxy()
    on_host = start_gateway("--paxtor.name=h1", f"--paxtor.listen=127.0.0.1:{proxy.host_port}",
                            f"--paxtor.advertise=127.0.0.1:{proxy.port}")
    remote = start_gateway()
    clients = [Client(port, "vase") for port in (on_host, remote, remote)]
    for client in clients:
        client.expect("0")
    clients[0].send("much")
    clients[0].expect("error: send a positive number")
    clients.pop().socket.shutdown(socket.SHUT_RDWR)
    bid("a client has left", clients)
    for _ in range(2):
        proxy.cut()
        bid("a reset", clients)
    second = start(AUCTION, "--paxtor.name=h2", "--paxtor.listen=127.0.0.1:0")
    paxtor("drain", "h1")
    bid("a drain", clients)
    start(AUCTION, "--paxtor.name=h3", "--paxtor.listen=127.0.0.1:0")
    second.kill()
    bid("a kill", clients)

    # The clock is silent for longer than the lamp, but it keeps its subscriber.
    sleepy = start_gateway("--idle=500ms")
    clock = Client(sleepy, "clock")
    clock.expect("0")
    token = instance_of("lot/clock")["token"]
    lamp = Client(sleepy, "lamp")
    lamp.expect("0")
    lamp.send("7")
    lamp.expect("7")
    lamp.socket.shutdown(socket.SHUT_RDWR)
    deadline = time.monotonic() + PATIENCE
    while instance_of("lot/lamp"):
        assert time.monotonic() < deadline, "the lot without a client was not passivated"
    assert instance_of("lot/clock")["token"] == token, "the lot with a client was passivated"
    bid("a silence", [clock])
    lamp = Client(sleepy, "lamp")
    lamp.expect("7")
    lamp.send("8")
    lamp.expect("8")


with ExitStack() as stack:
    main(stack)
