#!/usr/bin/python3
"""The script of docs/guide/follow.md, straight at a node and behind nginx, while processes restart.

Usage: guide_test.py PAXTOR FOLDER [TEST..]; it unpacks nginx into FOLDER."""

import contextlib
import os
import re
import sqlite3
import sys
import unittest
from pathlib import Path

from browser import Browser
from cluster import free_ports, wait_for
from shop import Shop

sys.path.append(str(Path(__file__).resolve().parents[1] / "proxy"))
from proxy_test import NGINX_CONFIG, is_ready, unpack

program, folder = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2])

GUIDE = Path(__file__).resolve().parents[3] / "docs/guide/follow.md"
[SCRIPT] = re.findall(r"^```js\n(.*?)^```$", GUIDE.read_text(), re.MULTILINE | re.DOTALL)

# It has the `draw` that the guide leaves to its reader, and notes what each stream does.
PAGE = """
  window.draw = (seats) => window.drawn = [...seats.keys()].sort();
  window.refusals = window.resets = 0;
  window.EventSource = class extends EventSource {
    constructor(url) {
      super(url);
      this.addEventListener('error', () => refusals += this.readyState === this.CLOSED);
      this.addEventListener('message', ({data}) => resets += data.includes('"reset"'));
    }
  };
"""


class ProxiedShop(Shop):
    """Its voters are the program itself, and nginx can stand in front of the voter a."""

    def start_node(self, name):
        self.nodes[name] = self._start(
            [self.program, "node", "--name", name, "--data-dir", name, "--http", self.doors[name],
             "--http-values"], name)

    def port_of(self, name):
        return int(self.doors[name].rpartition(":")[2])

    def start_proxy(self, port):
        Path(self.folder.name, "nginx.conf").write_text(NGINX_CONFIG.format(port=port, node=self.port_of("a")))
        nginx = unpack(Path(folder, "packages"), "nginx", "usr/sbin/nginx")
        self.commands.append(self._start([nginx, "-p", self.folder.name, "-c", "nginx.conf", "-e", "stderr"], "nginx"))
        wait_for("nginx answers", lambda: is_ready(port, "/livez"))
        return self.commands[-1]

    def restart_node(self, name):
        self.start_node(name)
        wait_for(f"{name} is ready", lambda: is_ready(self.port_of(name), "/readyz"))


def end(process):
    process.terminate()
    process.wait()


class GuideTest(unittest.TestCase):
    def setUp(self):
        self.shop = ProxiedShop(program)
        self.addCleanup(self.shop.stop)
        self.browser = Browser(folder)
        self.addCleanup(self.browser.stop)
        [self.proxy_port] = free_ports(1)

    def open(self, port):
        self.browser.driver.get(f"http://127.0.0.1:{port}/livez")
        self.browser.run(PAGE + SCRIPT)

    def wait_drawn(self, seats):
        wait_for(f"the page shows {seats}", lambda: self.browser.run("return window.drawn") == seats)

    def check_restarts(self, port, wait_while_down):
        self.shop.import_event("concert", {0: True})
        self.open(port)
        self.wait_drawn([0])
        for seat, stop in ((1, lambda: end(self.shop.nodes["a"])), (2, lambda: self.shop.kill_node("a"))):
            self.browser.run("refusals = 0")
            stop()
            self.shop.import_event("concert", {seat: True})
            wait_while_down()
            self.shop.restart_node("a")
            self.wait_drawn([seat])

    def test_the_guides_page_survives_a_stop_and_a_crash_of_its_node(self):
        self.check_restarts(self.shop.port_of("a"), lambda: None)

    def test_the_guides_page_survives_them_behind_nginx(self):
        self.shop.start_proxy(self.proxy_port)
        self.check_restarts(self.proxy_port,
                            lambda: wait_for("nginx has answered 502", lambda: self.browser.run("return refusals")))

    def test_a_page_and_a_mirror_stay_current_through_a_rolling_restart(self):
        shop = self.shop
        host, proxy = shop.start_host(), shop.start_proxy(self.proxy_port)
        path, mirror = shop.start_mirror(), shop.commands[-1]
        self.open(self.proxy_port)
        sold = []

        def mirrored():
            with (contextlib.suppress(sqlite3.OperationalError),
                  contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as file):
                return [row for row, in file.execute("SELECT row FROM map_rows WHERE map = 'seats' ORDER BY row")]

        def sell_a_seat():
            sold.append(len(sold))
            self.assertEqual(shop.buy(f"order-{sold[-1]}", "concert", sold[-1]), "done")
            self.wait_drawn(sold)
            wait_for(f"the mirror has {sold}", lambda: mirrored() == sold)

        sell_a_seat()
        for name in shop.names:
            end(shop.nodes[name])
            shop.restart_node(name)
            sell_a_seat()
        self.assertIsNone(mirror.poll())
        for process, start in ((host, shop.start_host), (mirror, shop.start_mirror),
                               (proxy, lambda: shop.start_proxy(self.proxy_port))):
            end(process)
            start()
            sell_a_seat()
        self.assertEqual(self.browser.run("return resets"), 1, "the page has always resumed from its cursor")


if __name__ == "__main__":
    os.makedirs(folder, exist_ok=True)
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]], verbosity=2, warnings="ignore")
