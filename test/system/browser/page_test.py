#!/usr/bin/python3
"""The dashboard of a real cluster in a real browser.

Usage: page_test.py PAXTOR FOLDER [TEST..]; pictures go to FOLDER."""

import os
import re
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

    def assert_fits(self):
        wide = self.browser.run("return document.documentElement.scrollWidth - innerWidth")
        self.assertLessEqual(wide, 0, "the page can be scrolled sideways")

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
        self.open("#/key/backup%2Fdb1")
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
            self.open(f"#/key/{quote(key, safe='')}")
            self.browser.wait_text("#why .verdict", "Held by")
        self.open("#/search?prefix=")
        self.browser.wait_text("#found", "<img src=x onerror=alert(1)>", "safe‹U+202E›gnp.exe", "long/kkk")
        self.assertEqual(self.browser.run("return document.querySelectorAll('img:not(.logo)').length"), 0)
        self.assert_fits()

    def test_a_long_key_leaves_the_columns_as_they_are(self):
        def widths():
            return self.browser.run("return [...document.querySelectorAll('#locks thead th')]"
                                    ".map(one => one.offsetWidth)")
        self.hold("wide/1")
        self.open("#/locks?prefix=wide")
        self.browser.wait_text("#locks-body", "wide/1")
        before = widths()
        self.hold("wide/" + "w" * 2000)
        self.browser.wait_text("#locks-body", "wide/www")
        self.assertEqual(widths(), before)

    def test_all_holders_of_a_semaphore_and_of_a_shared_lock_are_shown(self):
        for key, flags, holding in (("pool", ("--holders", "4"), 4), ("schema", ("--shared",), 3)):
            holders = [self.cluster.lock(key, *flags) for _ in range(holding)]
            wait_for(f"{key} has its holders", lambda k=key, n=holding: self.why(k).get("shared_count") == n)
            waiter = self.cluster.lock(key)
            for one in (*holders, waiter):
                self.addCleanup(one.terminate)
            self.open()
            self.browser.wait_text("#locks-body", key, f"and {holding - 1} more")
            self.browser.wait_text("#waits-body", key)
            self.browser.click("#locks-body .key", key)
            self.browser.wait_text("#why .verdict", f"Shared by {holding} holders", "1 request is waiting")
            self.browser.wait_text("#why .waiters", *(f"pid {one.pid} " for one in holders))
            self.browser.wait_text("#why", f"pid {waiter.pid} ")
            self.browser.save(key, whole=False)
            self.assertEqual(self.browser.violations(), [])
            holders[0].kill()
            self.browser.wait_text("#why", f"Holders, by slot ({holding - 1})", "its process died")

    def test_one_search_finds_locks_singletons_and_saved_state_in_pages(self):
        self.cluster.import_states({"key": f"customer-{at}"} for at in range(10, 41))
        self.hold("customer-11")
        self.hold("customer-2")
        self.cluster.run("whereis", "customer-5", "--type", "counter")
        self.addCleanup(self.cluster.run, "singleton", "stop", "customer-5")
        self.open()
        self.browser.press("/", *"customer-")
        self.browser.wait_text("#found", "customer-10", "bank", "not running", "held by")
        first = self.browser.texts("#found th .key")
        self.browser.save("search", whole=False)
        self.assertEqual(self.browser.violations(), [])
        self.browser.click("#found .pages a", "Next")
        self.browser.wait_text("#found", "customer-5", "counter", "running on")
        self.assertEqual(first + self.browser.texts("#found th .key"),
                         sorted(f"customer-{at}" for at in (2, 5, *range(10, 41))))
        self.open("#/search?prefix=nobody")
        self.browser.wait_text("#found", "No lock, singleton or saved state has a key that begins with nobody")

    def test_it_is_used_with_the_keyboard_and_by_addresses(self):
        for key in ("stock/1", "stock/2", "trade/1"):
            self.hold(key)
        self.open()
        self.browser.wait_text("#locks-body", "stock/1")
        self.browser.press("/", *"stock")
        self.assertEqual(self.browser.run("return document.activeElement.value"), "stock")
        wait_for("only these are listed",
                 lambda: self.browser.texts("#found th .key") == ["stock/1", "stock/2"])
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

    def test_saved_state_is_shown_and_warnings_name_their_key(self):
        self.cluster.import_states([
            {"key": "late", "alarm": "2001-01-01T00:00:00Z", "spec": "95a462616e6bc400800000"},
            {"key": "heavy", "value": [HOSTILE[0], "x" * 900_000]}])
        for key in ("late", "heavy"):
            self.addCleanup(self.cluster.run, "state", "erase", key)
        self.open()
        self.browser.wait_text("#key-warnings", "The alarm of late is overdue by",
                               "Not running on any host: late", "Near the size limit: heavy")
        self.browser.wait_text("#states-body", "heavy near its limit", "late alarm overdue", "1 alarm is set")
        self.browser.save("state")
        self.assertEqual(self.browser.violations(), [])
        self.open("#/key/late")
        self.browser.wait_text("#why", "schema 3", "overdue by")
        self.open("#/key/heavy")
        self.browser.click("#why button", "Show the value")
        self.browser.wait_text("#why pre", HOSTILE[0])

    def test_everybody_can_use_it_in_each_size_and_colour(self):
        self.hold("invoice/2026-05")
        self.cluster.lock("invoice/2026-05")
        wait_for("one waits", lambda: self.why("invoice/2026-05")["waiting_count"] == 1)
        found = []
        for width in (1280, 390):
            for dark in (False, True):
                name = f"{width}-{'dark' if dark else 'light'}"
                for place, ready in (("", "#waits-body svg"),
                                     ("#/key/invoice%2F2026-05", "#why .waiters")):
                    self.open(place, width, dark)
                    wait_for(f"{ready} is there", lambda ready=ready: self.browser.run(
                        "return document.querySelector(arguments[0]) !== null"
                        " && document.querySelectorAll('figure .value').length > 1", ready))
                    self.browser.save(f"{name}{'-why' if place else ''}")
                    found += [f"{name} {place}: {one}" for one in self.browser.violations()]
        self.assertEqual(found, [])


class ServiceTest(Page):
    """With a cluster of its own, in which service.cpp is at work."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for name in ("web-1", "web-2"):
            cls.cluster.start_service(name)

    def test_a_slow_type_and_its_busiest_key_are_found(self):
        self.open()
        wait_for("invoice is the slowest, and names its busiest key", lambda: any(
            row.startswith("invoice slowest") and "invoice/acme" in row
            for row in self.browser.texts("#types tbody tr")))
        self.browser.wait_text("#types", "on 2 hosts", "prices plain")
        self.browser.wait_text("#busiest", "prices/eu")
        self.browser.wait_text("#hosts", "MiB")
        self.browser.click("#types-orders button", "Slowest")
        wait_for("it comes first", lambda: self.browser.text("#types tbody th").startswith("invoice"))
        self.browser.click("#types th a", "invoice")
        self.browser.wait_text("#type", "Time until the reply", "In the handler", "web-")
        self.browser.click("#type .key", "invoice/acme")
        self.browser.wait_text("#why", "This singleton is running on web-", "Saved state", "History")
        self.browser.press("Escape")
        wait_for("the type is shown again", lambda: self.browser.texts("#type-title") == ["invoice"])
        self.browser.press("Escape")
        wait_for("no sheet is open", lambda: not self.browser.texts("dialog"))

    def test_counts_agree_while_singletons_start(self):
        def numbers(texts):
            return [int(re.match(r"[\d,]+", text)[0].replace(",", "")) for text in texts]

        seen = set()

        def look():
            # One script, so that the page cannot change in between.
            amounts, types, nodes, saved = self.browser.run(
                "return arguments[0].map(all => [...document.querySelectorAll(all)].map(one => one.textContent))",
                ["#amounts", "#types tbody .apart", "#nodes tbody td:last-child", "#states .hint a"])
            active, keys = numbers(re.findall(r"([\d,]+) (?:singleton|key)", amounts[0]))
            self.assertEqual((sum(numbers(types)), sum(numbers(nodes)), *numbers(saved)), (active, active, keys))
            seen.add((active, keys))
            return len(seen) >= 6

        self.open()
        self.browser.wait_text("#types", "on 2 hosts")
        self.browser.wait_text("#states", "keys take")
        wait_for("the counts have changed five times", look, patience=120)

    def test_each_chart_has_scales_of_values_and_of_time(self):
        def check(charts):
            scales = wait_for(f"{charts} has charts", lambda: self.browser.run(
                "return [...document.querySelectorAll(`${arguments[0]} figure`)].map("
                "one => [...one.querySelectorAll('svg text')].map(mark => mark.textContent).join('|'))", charts))
            for scale in scales:
                self.assertRegex(scale, r"^0(\|[\d.,]+( m?s)?){2}\|\d+ (s|min).* ago\|now$")

        self.open()
        check("#curves")
        self.browser.click("#types th a", "account")
        check("#type")

    def test_a_value_is_shown_on_request_if_the_node_serves_values(self):
        wait_for("the cart is saved", lambda: self.why("cart/7001")["saved"])
        self.open("#/key/cart%2F7001")
        self.browser.click("#why button", "Show the value")
        self.browser.wait_text("#why .saved-value", "Named alarms", "expire", "Map items")
        self.browser.save("value", whole=False)
        self.assertEqual(self.browser.violations(), [])
        self.browser.wait_text("#why .saved-value", "Map items")
        self.browser.requests()
        self.browser.driver.get(f"http://{self.cluster.doors['b']}/#/key/cart%2F7001")
        self.browser.click("#why button", "Show the value")
        self.browser.wait_text("#why", "The value is not shown", "--http-values", "running on web-", "History")
        self.open()
        self.browser.requests()
        self.assertTrue(all("403" in line for line in self.browser.complaints()))

    def test_everybody_can_read_a_service_wide_and_narrow(self):
        found = []
        for width, dark in ((1280, False), (390, True)):
            name = f"service-{width}-{'dark' if dark else 'light'}"
            self.open("", width, dark)
            for panel in ("#types", "#busiest", "#states"):
                self.browser.wait_text(panel, "/")
            self.browser.save(name)
            self.assert_fits()
            found += [f"{name}: {one}" for one in self.browser.violations()]
            self.browser.click("#types th a", "account")
            self.browser.wait_text("#type", "Time until the reply", "Busiest keys")
            self.browser.save(f"{name}-type", whole=False)
            found += [f"{name}, a type: {one}" for one in self.browser.violations()]
        self.assertEqual(found, [])


class FailingTest(Page):
    """With a cluster of its own, in which one host sends bad requests to accounts for a while."""

    def test_the_headline_names_a_type_while_it_fails(self):
        def level():
            return self.browser.run("return document.querySelector('#summary').dataset.level")

        self.cluster.start_service("web-1")
        self.cluster.start_service("web-2", "--bad-deposits")
        self.open()
        self.browser.wait_text("#verdict", "account fails", "% of its requests", "All 3 voters are up")
        self.assertEqual(level(), "warn")
        self.assertEqual(self.browser.texts("#verdict a"), ["account"])
        self.browser.save("failing")
        self.assertEqual(self.browser.violations(), [])
        self.cluster.commands[-1].terminate()
        wait_for("the headline is calm", lambda: level() == "good", patience=60)
        self.assertNotIn("account", self.browser.text("#verdict"))


class EmptyTest(Page):
    """With a cluster of its own, which begins empty."""

    def test_panels_take_room_only_while_they_have_content(self):
        def panels():
            return self.browser.run("return [...document.querySelectorAll('main section[id]')]"
                                    ".filter(one => one.checkVisibility()).map(one => one.id)")
        self.open()
        self.browser.wait_text("#curves", "Lease of this node")
        self.assertEqual(panels(), ["nodes", "curves", "events"])
        self.assertNotIn("Lock wait time", self.browser.text("#curves"))
        holder = self.hold("job")
        wait_for("the locks are shown", lambda: "locks" in panels() and "Locks" in self.browser.texts("nav a"))
        holder.terminate()
        wait_for("they are gone", lambda: "locks" not in panels(), patience=60)


class ManyKeysTest(Page):
    """With a cluster of its own, which has more keys than the page reads by itself."""

    def test_the_largest_key_is_found_behind_the_first_ones(self):
        self.cluster.import_states([*({"key": f"k{at:05}"} for at in range(21_000)),
                                    {"key": "last", "value": "x" * 5000}])
        self.open()
        self.browser.wait_text("#states", "the largest of the first 20,000 keys")
        self.browser.click("#states button", "Read all 21,001")
        self.browser.wait_text("#states", "All keys were read")
        self.assertEqual(self.browser.text("#states th .key"), "last")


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
