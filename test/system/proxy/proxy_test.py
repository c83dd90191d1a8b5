#!/usr/bin/env python3
"""Tests a node's HTTP server behind Debian's nginx, and with Debian's Prometheus.

Usage: proxy_test.py PAXTOR TICKET_SHOP FOLDER   It unpacks the two packages into FOLDER, unless they are there.
"""

import contextlib
import http.client
import json
import os
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from urllib.parse import quote

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, request, start, wait_until

NGINX_CONFIG = """
daemon off; master_process off; pid nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {{
    listen 127.0.0.1:{port};
    location / {{ proxy_pass http://127.0.0.1:{node}/; }}
    location /public/ {{ proxy_pass http://127.0.0.1:{node}/; proxy_set_header Host $host; }}
    location /orders/ {{ proxy_pass http://127.0.0.1:{node}/api/v1/call/order/; }}
    location /site/ {{ proxy_pass http://127.0.0.1:{node}/api/v1/call/order/; proxy_set_header Host $http_host; }}
  }}
}}
"""


def unpack(folder: Path, package: str, program: str) -> str:
    """Returns the path of a program of a Debian package, which is not installed."""
    if not (folder / program).exists():
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as download:
            subprocess.run(["apt-get", "-qq", "download", package], cwd=download, check=True)
            subprocess.run(["dpkg-deb", "-x", next(Path(download).glob("*.deb")), folder], check=True)
    return str(folder / program)


def is_ready(port: int, path: str) -> bool:
    with contextlib.suppress(OSError), request(port, path) as answer:
        return answer.status == 200
    return False


class ProxyTest(unittest.TestCase):
    paxtor: str
    shop: str
    packages: Path

    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.work = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
        voter, self.node, self.proxy = (free_port(self.cleanup) for _ in range(3))
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        self.environment |= {"PAXTOR_VOTERS": f"a=127.0.0.1:{voter}", "PAXTOR_GUARDIAN": "off"}
        start(self.cleanup, [self.paxtor, "node", "--name", "a", "--memory", "--first-start", "--http",
                             f"127.0.0.1:{self.node}", "--http-hosts", "paxtor.example", "--http-calls"],
              env=self.environment)
        wait_until("the node is ready", lambda: is_ready(self.node, "/readyz"))
        (self.work / "nginx.conf").write_text(NGINX_CONFIG.format(port=self.proxy, node=self.node))
        nginx = unpack(self.packages, "nginx", "usr/sbin/nginx")
        start(self.cleanup, [nginx, "-p", str(self.work), "-c", "nginx.conf", "-e", "stderr"])
        wait_until("nginx answers", lambda: is_ready(self.proxy, "/readyz"))

    def get(self, path: str, headers: dict[str, str]) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection("127.0.0.1", self.proxy, timeout=PATIENCE)
        self.cleanup.callback(connection.close)
        connection.request("GET", path, headers=headers)
        return self.cleanup.enter_context(connection.getresponse())

    def post(self, path: str, body: str, headers: dict[str, str]) -> tuple[int, dict[str, object]]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.proxy, timeout=PATIENCE)) as connection:
            connection.request("POST", path, body, {"Content-Type": "application/json"} | headers)
            answer = connection.getresponse()
            return answer.status, json.load(answer)

    def lock_once(self, key: str) -> None:
        subprocess.run([self.paxtor, "lock", key, "--", "true"], env=self.environment, check=True)

    def next_field(self, stream: http.client.HTTPResponse, name: str) -> str:
        for line in stream:
            if line.startswith(f"{name}: ".encode()):
                return line.decode().partition(": ")[2].strip()
        self.fail(f"the stream ended before a field {name}")

    def test_events_arrive_at_once_and_an_early_reconnect_loses_none(self) -> None:
        stream = self.get("/api/v1/events?prefix=job", {})
        position = self.next_field(stream, "id")
        self.lock_once("job/1")
        self.assertEqual(json.loads(self.next_field(stream, "data"))["key"], "job/1")
        resumed = self.get("/api/v1/events?prefix=job", {"Last-Event-ID": position})
        self.assertEqual(self.next_field(resumed, "event"), "lock_granted")

    def test_only_listed_public_names_are_answered(self) -> None:
        self.assertEqual(self.get("/public/api/v1/cluster", {"Host": "paxtor.example"}).status, 200)
        self.assertEqual(self.get("/public/api/v1/cluster", {"Host": "other.example"}).status, 421)

    def test_a_key_in_the_query_keeps_its_slashes(self) -> None:
        key = "/srv//a/../b"
        self.lock_once(key)
        history = json.load(self.get(f"/api/v1/history?key={quote(key, safe='')}", {}))
        self.assertEqual((history["key"], len(history["owners"])), (key, 1))

    def test_a_ticket_is_bought_once_and_only_from_the_sites_own_page(self) -> None:
        start(self.cleanup, [self.shop, "--role=host", "--paxtor.listen=127.0.0.1:0"], env=self.environment)
        wait_until("the shop offers its calls", lambda: json.load(self.get("/api/v1/calls", {}))["calls"])
        order, key = json.dumps({"event": "concert", "seat": 7, "card": "4242"}), {"Idempotency-Key": "k"}
        opened = (200, {"outcome": "done", "reply": "open"})
        self.assertEqual(self.post("/orders/1/buy", order, key), opened)
        wait_until("the order is done", lambda: self.post("/orders/1/status", "", {})[1]["reply"] == "done")
        page = {"Host": "paxtor.example:8443", "Origin": "https://paxtor.example:8443"}
        self.assertEqual(self.post("/site/1/buy", order, key | page), opened)
        self.assertEqual(self.post("/site/2/buy", order, page | {"Origin": "https://other.example"})[0], 403)
        rebound = {"Host": "other.example", "Origin": "http://other.example"}
        self.assertEqual(self.post("/orders/2/buy", order, rebound)[0], 403)
        self.assertEqual(self.post("/site/2/buy", order, rebound)[0], 421)

    def test_a_health_check_needs_no_host(self) -> None:
        with socket.create_connection(("127.0.0.1", self.node), PATIENCE) as check, check.makefile("rb") as answer:
            check.sendall(b"GET /readyz HTTP/1.0\r\n\r\n")
            self.assertEqual(answer.readline(), b"HTTP/1.1 200 OK\r\n")

    def test_prometheus_scrapes_the_node_directly_and_through_nginx(self) -> None:
        targets = [f"127.0.0.1:{port}" for port in (self.node, self.proxy)]
        config = self.work / "prometheus.yml"
        config.write_text(json.dumps({"scrape_configs": [
            {"job_name": "paxtor", "scrape_interval": "1s", "static_configs": [{"targets": targets}]}]}))
        port = free_port(self.cleanup)
        start(self.cleanup, [unpack(self.packages, "prometheus", "usr/bin/prometheus"), f"--config.file={config}",
                             f"--storage.tsdb.path={self.work}/tsdb", f"--web.listen-address=127.0.0.1:{port}",
                             "--log.level=error"])
        wait_until("Prometheus is ready", lambda: is_ready(port, "/-/ready"))

        def scraped() -> set[str]:
            with request(port, "/api/v1/query?query=" + quote('{__name__=~"paxtor_.+"}')) as answer:
                return {series["metric"]["instance"] for series in json.load(answer)["data"]["result"]}

        wait_until("Prometheus has the metrics of both targets", lambda: scraped() == set(targets))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    ProxyTest.paxtor, ProxyTest.shop, ProxyTest.packages = sys.argv[1], sys.argv[2], Path(sys.argv[3]).resolve()
    unittest.main(argv=sys.argv[:1], warnings="ignore")
