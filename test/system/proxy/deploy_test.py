#!/usr/bin/env python3
"""Restarts the nodes that take calls, one by one, while pools of connections call them. No call may fail.

Each client posts to its URLs in turn, without an idempotency key, and prints each status or error. It retries
nothing, and ignores only a refused connection.

Usage: deploy_test.py PAXTOR TICKET_SHOP FOLDER   It unpacks nginx into FOLDER, unless it is there.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from proxy_test import PATIENCE, free_port, is_ready, start, unpack, wait_until

HERE = Path(__file__).resolve().parent

# With max_fails=0, nginx uses a restarted node at once. Otherwise the next restart would have to wait for 10 s.
NGINX_CONFIG = """
daemon off; master_process off; pid nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  upstream paxtor {{ {servers} keepalive 64; }}
  server {{
    listen 127.0.0.1:{port};
    proxy_set_header Host localhost; proxy_set_header Connection "";
    location /kept/ {{ proxy_pass http://paxtor/; proxy_http_version 1.1; }}
    location /closed/ {{ proxy_pass http://paxtor/; proxy_http_version 1.0; }}
  }}
}}
"""


class DeployTest(unittest.TestCase):
    paxtor: str
    shop: str
    packages: Path

    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.work = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        self.environment |= {"PAXTOR_VOTERS": f"a=127.0.0.1:{free_port(self.cleanup)}", "PAXTOR_GUARDIAN": "off",
                             "PAXTOR_TTL": "20s", "PAXTOR_LOG_LEVEL": "error"}
        start(self.cleanup, [self.paxtor, "node", "--name", "a", "--memory", "--first-start"], env=self.environment)
        self.ports = {name: free_port(self.cleanup) for name in ("host-1", "host-2", "gateway")}
        self.nodes = {name: self.start_node(name) for name in self.ports}

    def start_node(self, name: str) -> subprocess.Popen[str]:
        settings = {"PAXTOR_NAME": name, "PAXTOR_HTTP": f"127.0.0.1:{self.ports[name]}", "PAXTOR_HTTP_CALLS": "true"}
        host = [self.shop, "--role=host", "--paxtor.listen=127.0.0.1:0"]
        node = start(self.cleanup, [self.paxtor, "node"] if name == "gateway" else host,
                     env=self.environment | settings)
        wait_until(f"{name} is ready", lambda: is_ready(self.ports[name], "/readyz"))
        return node

    def start_nginx(self) -> str:
        port = free_port(self.cleanup)
        servers = "".join(f"server 127.0.0.1:{node} max_fails=0;" for node in self.ports.values())
        (self.work / "nginx.conf").write_text(NGINX_CONFIG.format(port=port, servers=servers))
        nginx = unpack(self.packages, "nginx", "usr/sbin/nginx")
        start(self.cleanup, [nginx, "-p", str(self.work), "-c", "nginx.conf", "-e", "errors"])
        wait_until("nginx answers", lambda: is_ready(port, "/kept/readyz"))
        return f"http://127.0.0.1:{port}"

    def start_client(self, name: str, program: list[str | Path], servers: list[str]) -> Path:
        """Returns the file with its output."""
        log = self.work / f"{name}.log"
        with log.open("w") as output:
            urls = [f"{server}/api/v1/call/order/{name}/status" for server in servers]
            client = self.cleanup.enter_context(subprocess.Popen([*program, *urls], stdout=output))
        self.cleanup.callback(client.kill)
        return log

    def await_more_calls(self, logs: list[Path]) -> None:
        goals = {log: log.read_text().count("\n") + 100 for log in logs}
        wait_until("all clients go on", lambda: all(log.read_text().count("\n") >= goals[log] for log in logs))

    def test_no_call_fails_in_a_rolling_restart(self) -> None:
        go = self.work / "pool"
        subprocess.run(["go", "build", "-o", go, HERE / "pool.go"], check=True)
        nodes, proxy = [f"http://127.0.0.1:{port}" for port in self.ports.values()], self.start_nginx()
        logs = [self.start_client("python", [sys.executable, HERE / "pool.py"], nodes),
                self.start_client("node", ["node", HERE / "pool.mjs"], nodes),
                self.start_client("go", [go], nodes),
                self.start_client("nginx-kept", [go], [f"{proxy}/kept"]),
                self.start_client("nginx-closed", [go], [f"{proxy}/closed"])]
        for name in [*self.ports] * 2:
            self.await_more_calls(logs)
            self.nodes[name].terminate()
            self.nodes[name].wait(PATIENCE)
            self.nodes[name] = self.start_node(name)
        self.await_more_calls(logs)
        for log in logs:
            with self.subTest(log.stem):
                self.assertEqual(set(log.read_text().split("\n")[:-1]), {"200"})


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    DeployTest.paxtor, DeployTest.shop, DeployTest.packages = sys.argv[1], sys.argv[2], Path(sys.argv[3]).resolve()
    unittest.main(argv=sys.argv[:1], warnings="ignore")
