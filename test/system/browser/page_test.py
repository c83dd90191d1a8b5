#!/usr/bin/python3
"""The dashboard of a real cluster in a real browser.

Usage: page_test.py PAXTOR FOLDER [TEST..]; pictures go to FOLDER."""

import os
import sys
import unittest
from urllib.parse import quote

from browser import Browser, wait_for
from cluster import Cluster

program, folder = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2])

HOSTILE = ["<img src=x onerror=alert(1)>", "🔒 été/👩‍👩‍👧", "مفتاح/٤٢", "safe\u202Egnp.exe",
           "long/" + "k" * 4000, '["invoice",7]', "18446744073709551615", "a?b=c&d#e/f%20%"]


class Page(unittest.TestCase):
    may_complain = False

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(program)
        cls.addClassCleanup(cls.cluster.stop)
        cls.browser = Browser(folder)
        cls.addClassCleanup(cls.browser.stop)

    def open(self, place="", width=1280, dark=False):
        self.browser.look(width, dark)
        # Through an empty page: a change of the hash alone would not load it anew.
        self.browser.driver.get("about:blank")
        self.browser.driver.get(self.cluster.url + place)
        self.browser.wait_text("#verdict", "leads.")

    def hold(self, key, **more):
        """A command that has the lock of this key."""
        process = self.cluster.lock(key, **more)
        wait_for(f"{key[:60]} is held", lambda: self.why(key)["holder"])
        return process

    def wait_closed(self):
        wait_for("the sheet is closed",
                 lambda: not self.browser.run("return document.querySelector('#why').open"))

    def why(self, key):
        return self.cluster.ask(f"why/{quote(key, safe='')}")

    def tearDown(self):
        strangers = {url for url in self.browser.requests()
                     if not url.startswith((self.cluster.url, "about:", "data:,"))}
        self.assertEqual(strangers, set(), "the page asked somebody else")
        if not self.may_complain:
            self.assertEqual(self.browser.complaints(), [])
        self.browser.complaints()


class PageTest(Page):
    def test_a_killed_holder_is_told_of_and_the_next_one_seen(self):
        # What is told of `paxtor lock` has its process id.
        first = self.hold("backup/db1")
        self.open()
        self.browser.wait_text("#locks-body", "backup/db1", str(first.pid))
        second = self.cluster.lock("backup/db1")
        self.browser.wait_text("#waits-body", "backup/db1")
        self.browser.wait_text("#amounts", "1 request is waiting")
        self.open("#/lock/backup%2Fdb1")
        self.browser.wait_text("#why .verdict", "Held by", str(first.pid), "1 request is waiting")
        self.browser.wait_text("#why .waiters", str(second.pid))
        first.kill()
        self.browser.wait_text("#why .verdict", "Held by", str(second.pid), "no waiters")
        self.browser.wait_text("#why", str(first.pid), "its process died")
        self.open()
        self.browser.wait_text("#nodes-body", str(first.pid), "its process died")
        self.browser.wait_text("#events-body", "lost backup/db1", "its process died")

    def test_keys_of_strangers_are_text(self):
        for key in HOSTILE:
            self.cluster.lock(key)
        for key in HOSTILE:
            wait_for(f"{key[:40]} is held", lambda key=key: self.why(key)["holder"])
        self.open()
        self.browser.wait_text("#locks-body", "<img src=x onerror=alert(1)>", "مفتاح/٤٢", "👩‍👩‍👧",
                               "safe‹U+202E›gnp.exe", '["invoice",7]', "18446744073709551615")
        self.assertEqual(self.browser.run("return document.querySelectorAll('img:not(.logo)').length"), 0)
        for key in HOSTILE:
            self.open(f"#/lock/{quote(key, safe='')}")
            self.browser.wait_text("#why .verdict", "Held by")
        wide = self.browser.run("return document.documentElement.scrollWidth - innerWidth")
        self.assertLessEqual(wide, 0, "the page can be scrolled sideways")

    def test_it_is_used_with_the_keyboard_and_by_addresses(self):
        for key in ("stock/1", "stock/2", "trade/1"):
            self.hold(key)
        self.open()
        self.browser.wait_text("#locks-body", "stock/1")
        self.browser.press("/", *"stock")
        self.assertEqual(self.browser.run("return document.activeElement.value"), "stock")
        wait_for("only these are listed", lambda: "trade" not in self.browser.text("#locks-body"))
        wait_for("the address says so",
                 lambda: self.browser.driver.current_url.endswith("prefix=stock"))
        self.browser.press("ArrowDown", "ArrowDown", "Enter")
        self.browser.wait_text("#why .verdict", "Held by")
        self.browser.wait_text("#why-title", "stock/2")
        self.browser.press("Escape")
        self.wait_closed()
        wait_for("the search is as it was",
                 lambda: self.browser.driver.current_url.endswith("prefix=stock"))
        focused = self.browser.run("return document.activeElement.textContent")
        self.assertEqual(focused, "stock/2", "the focus has not come back")
        self.browser.driver.forward()
        self.browser.wait_text("#why-title", "stock/2")
        self.browser.driver.back()
        self.wait_closed()

    def test_a_singleton_that_moves_is_told_of(self):
        self.cluster.run("whereis", "orders", "--type", "counter")
        [where] = [one["node"] for one in self.cluster.ask("names")["names"]]
        self.open()
        self.browser.wait_text("#singletons-body", "orders")
        self.cluster.run("drain", where)
        self.addCleanup(self.cluster.run, "drain", where, "--undo")
        self.browser.wait_text("#singletons-body", f"orders moved from {where} to")
        self.browser.wait_text("#nodes-body", "drained")

    def test_saved_state_and_an_overdue_alarm_are_shown(self):
        path = f"{self.cluster.folder.name}/late.jsonl"
        with open(path, "w", encoding="utf-8") as out:
            out.write('{"kind":"singleton","key":"late","type":"bank","schema":3,"value":1,'
                      '"alarm":"2001-01-01T00:00:00Z","spec":"95a462616e6bc400800000"}')
        self.cluster.run("state", "import", path)
        self.addCleanup(self.cluster.run, "state", "erase", "late")
        self.open()
        self.browser.wait_text("#warnings", "An alarm is overdue by")
        self.browser.wait_text("#states-body", "1 key takes", "of 64 MiB", "late", "overdue")
        self.browser.save("state")
        self.assertEqual(self.browser.violations(), [])
        self.open("#/lock/late")
        self.browser.wait_text("#why", "schema 3", "overdue by")

    def test_everybody_can_use_it_in_each_size_and_colour(self):
        self.hold("invoice/2026-05")
        self.cluster.lock("invoice/2026-05")
        wait_for("one waits", lambda: self.why("invoice/2026-05")["waiting_count"] == 1)
        found = []
        for width in (1280, 390):
            for dark in (False, True):
                name = f"{width}-{'dark' if dark else 'light'}"
                for place, ready in (("", "#waits-body svg"),
                                     ("#/lock/invoice%2F2026-05", "#why .waiters")):
                    self.open(place, width, dark)
                    wait_for(f"{ready} is there", lambda ready=ready: self.browser.run(
                        "return document.querySelector(arguments[0]) !== null"
                        " && document.querySelectorAll('figure .value').length > 1", ready))
                    self.browser.save(f"{name}{'-why' if place else ''}")
                    found += [f"{name} {place}: {one}" for one in self.browser.violations()]
        self.assertEqual(found, [])


class LostTest(Page):
    """With a cluster of its own: it kills nodes."""

    may_complain = True  # Chromium's console names each request that fails.

    def test_a_lost_cluster_cannot_be_missed(self):
        self.open()
        self.cluster.kill_node("b")
        self.browser.wait_text("#verdict", "The voter b is down")
        self.cluster.kill_node("c")
        self.browser.wait_text("#alarm", "This node has lost the cluster")
        self.browser.save("lost")
        self.cluster.start_node("b")
        wait_for("it has recovered", lambda: self.browser.text("#alarm") == "")
        self.cluster.kill_node("a")
        self.browser.wait_text("#alarm", "This node does not answer")


if __name__ == "__main__":
    os.makedirs(folder, exist_ok=True)
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]], verbosity=2)
