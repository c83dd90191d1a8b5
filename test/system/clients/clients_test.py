#!/usr/bin/env python3
"""Makes the ticket shop's calls with curl, Python and Node, each in its default way and as a stream.

Usage: clients_test.py PAXTOR TICKET_SHOP
"""

import contextlib
import gzip
import io
import json
import os
import subprocess
import sys
import unittest
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, request, start, wait_until

# The status, and the body.
Answer = tuple[int, dict[str, object]]
# Takes the URL, the idempotency key and the body.
Client = Callable[[str, str, bytes], Answer]


def run_client(argv: list[str], body: bytes) -> Answer:
    """The program reads the body from stdin, and prints the answer's body and then its status."""
    printed = subprocess.run(argv, input=body, stdout=subprocess.PIPE, timeout=PATIENCE, check=True).stdout
    return int(printed[-3:]), json.loads(printed[:-3])


def with_curl(flags: list[str], url: str, key: str, body: bytes) -> Answer:
    return run_client(["curl", "-q", "-sS", "--noproxy", "*", "-w", "%{http_code}", "-H", f"Idempotency-Key: {key}",
                       "-H", "Content-Type: application/json", *flags, url], body)


def with_node(library: str, way: str, url: str, key: str, body: bytes) -> Answer:
    return run_client(["node", str(Path(__file__).with_name("post.mjs")), library, way, url, key], body)


def with_python(as_stream: bool, url: str, key: str, body: bytes) -> Answer:
    call = urllib.request.Request(url, io.BytesIO(body) if as_stream else body,
                                  {"Content-Type": "application/json", "Idempotency-Key": key})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(call, timeout=PATIENCE) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        with error:
            return error.code, json.load(error)


CLIENTS: dict[str, Client] = {
    "curl": partial(with_curl, ["--data-binary", "@-"]),
    # It also waits for 100 Continue.
    "curl-stream": partial(with_curl, ["-X", "POST", "-T", "-"]),
    "python": partial(with_python, False),
    "python-stream": partial(with_python, True),
    "node-fetch": partial(with_node, "fetch", "whole"),
    "node-fetch-stream": partial(with_node, "fetch", "stream"),
    "node-http": partial(with_node, "http", "whole"),
    "node-http-stream": partial(with_node, "http", "stream"),
}


def offers_calls(port: int) -> bool:
    with contextlib.suppress(OSError), request(port, "/api/v1/calls") as answer:
        return bool(json.load(answer).get("calls"))
    return False


def done(reply: str) -> Answer:
    return 200, {"outcome": "done", "reply": reply}


class ClientsTest(unittest.TestCase):
    paxtor: str
    shop: str
    port: int

    @classmethod
    def setUpClass(cls) -> None:
        cleanup = cls.enterClassContext(contextlib.ExitStack())
        cls.port = free_port(cleanup)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        environment |= {"PAXTOR_VOTERS": f"a=127.0.0.1:{free_port(cleanup)}", "PAXTOR_GUARDIAN": "off"}
        start(cleanup, [cls.paxtor, "node", "--name", "a", "--memory", "--first-start", "--http",
                        f"127.0.0.1:{cls.port}", "--http-calls"], env=environment)
        start(cleanup, [cls.shop, "--role=host", "--paxtor.listen=127.0.0.1:0"], env=environment)
        wait_until("the shop offers its calls", lambda: offers_calls(cls.port))

    def call(self, client: str, path: str, body: bytes = b"", key: str = "") -> Answer:
        return CLIENTS[client](f"http://127.0.0.1:{self.port}/api/v1/call/order/{path}", key or str(uuid.uuid4()), body)

    def final_status(self, client: str, order: str) -> Answer:
        wait_until("the order is closed", lambda: self.call("python", f"{order}/status") != done("open"))
        return self.call(client, f"{order}/status")

    def check_refusal(self, body: bytes, status: int, words: str) -> None:
        for client in CLIENTS:
            with self.subTest(client):
                got, answer = self.call(client, "refused/buy", body)
                self.assertEqual((got, answer["outcome"]), (status, "not_done"), answer)
                self.assertIn(words, str(answer["error"]))

    def test_each_client_buys_a_ticket_once(self) -> None:
        for seat, client in enumerate(CLIENTS):
            with self.subTest(client):
                order = json.dumps({"event": "fête", "seat": seat, "card": "4242"}, ensure_ascii=False)
                # The blanks make a stream of several chunks.
                padded = order.replace(",", "," + " " * 100_000).encode()
                self.assertEqual(self.call(client, f"{client}/buy", padded, "first"), done("open"))
                self.assertEqual(self.final_status(client, client), done("done"))
                self.assertEqual(self.call(client, f"{client}/buy", padded, "first"), done("open"))
                # The shop has got the event and the seat as they were sent.
                self.assertEqual(self.call("python", f"after-{client}/buy", order.encode()), done("open"))
                self.assertEqual(self.final_status("python", f"after-{client}"), done("taken"))

    def test_each_client_sees_that_its_body_is_too_large(self) -> None:
        self.check_refusal(b" " * 20_000_000, 413, "longer than 262144 bytes")

    def test_each_client_sees_that_its_body_is_compressed(self) -> None:
        self.check_refusal(gzip.compress(b'{"seat":1}'), 415, "compressed")

    def test_each_client_sees_that_its_body_is_not_utf8(self) -> None:
        self.check_refusal('{"seat":1}'.encode("utf-16"), 415, "UTF-16")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    ClientsTest.paxtor, ClientsTest.shop = sys.argv[1:3]
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
