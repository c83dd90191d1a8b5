#!/usr/bin/python3
"""The pages that show the feed of changes: the ticket shop's seat map, and the dashboard's values.

Usage: live_test.py PAXTOR FOLDER [TEST..]; pictures go to FOLDER."""

import contextlib
import http.client
import os
import sys
import unittest
from urllib.parse import quote

from browser import Browser, wait_for
from shop import Shop

program, folder = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2])

MARKUP = "<img src=x onerror=alert(1)> a&b#c"


class Live(unittest.TestCase):
    def setUp(self):
        self.shop = Shop(program)
        self.addCleanup(self.shop.stop)
        self.browser = Browser(folder)
        self.addCleanup(self.browser.stop)
        self.browser.look()


class SeatMapTest(Live):
    def setUp(self):
        super().setUp()
        self.server, self.port = self.shop.start_seat_map()
        self.connections = self.enterContext(contextlib.ExitStack())

    def open(self, event):
        self.browser.driver.get(f"http://127.0.0.1:{self.port}/?event={quote(event, safe='')}")
        self.browser.wait_text("[role=status]", "Live")

    def wait_seats(self, *taken):
        def shown():
            return [" ".join(text.split()) for text in self.browser.texts("li:not(.free)")]
        with contextlib.suppress(AssertionError):
            wait_for("the seats are shown", lambda: shown() == list(taken))
        self.assertEqual(shown(), list(taken))

    def stream(self, query):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.connections.callback(connection.close)
        connection.request("GET", f"/seats?{query}")
        return connection.getresponse()

    def test_a_seat_changes_without_a_reload_also_after_the_leader_is_killed(self):
        self.shop.start_host()
        self.open("concert")
        self.assertEqual(len(self.browser.texts("li.free")), 100)
        self.assertEqual(self.shop.buy("first", "concert", 7), "done")
        self.wait_seats("7 sold")
        self.browser.requests()
        [leader] = [voter["node"] for voter in self.shop.ask("members")["voters"] if voter["leads"]]
        self.shop.kill_node(leader)
        self.assertEqual(self.shop.buy("elsewhere", "opera", 9), "done")
        self.assertEqual(self.shop.buy("second", "concert", 8), "done")
        self.wait_seats("7 sold", "8 sold")
        self.assertEqual(self.browser.requests(), [], "the first stream has gone on")
        self.assertEqual(self.browser.complaints(), [])
        self.browser.save("seat-map")
        self.assertEqual(self.browser.violations(), [])

    def test_the_seat_map_drops_seats_and_begins_again_after_its_server(self):
        self.shop.import_event(MARKUP, {1: True, 2: False, 500: True})
        self.open(MARKUP)
        self.assertEqual(self.browser.text("h1"), MARKUP)
        self.wait_seats("1 sold", "2 held", "500 sold")
        self.shop.import_event(MARKUP, {1: True, 3: False})
        self.wait_seats("1 sold", "3 held")
        self.server.kill()
        self.server.wait()
        self.browser.wait_text("[role=status]", "Not up to date")
        self.shop.import_event(MARKUP, {4: True})
        self.shop.start_seat_map(self.port)
        self.wait_seats("4 sold")
        self.shop.run("state", "erase", MARKUP)
        self.wait_seats()

    def test_the_seat_map_sends_only_seats_and_limits_its_viewers(self):
        self.shop.start_host()
        self.shop.buy("first", "concert", 7)
        viewers = [self.stream("event=concert") for _ in range(99)]
        self.assertEqual({viewer.readline() for viewer in viewers},
                         {b'data: {"clear":true,"current":true,"seats":{"7":"sold"}}\n'})
        order = self.stream("event=first")
        self.assertEqual(order.readline(), b'data: {"clear":true,"current":true,"seats":{}}\n')
        for query, status in (("", 400), ("event=" + "x" * 5000, 400), ("event=concert", 503)):
            self.assertEqual(self.stream(query).status, status)
        self.connections.close()
        wait_for("viewers that have gone make room", lambda: self.stream("event=concert").status == 200)


# Notes the signal of each request for the feed, and lets a test hold back the sheet's own requests.
# After a slow answer the page rests for up to a minute, so the timer makes it ask on a busy machine too.
SPY = """
  setInterval(() => document.dispatchEvent(new Event('visibilitychange')), 2000);
  window.streams = [];
  const original = fetch;
  window.fetch = async (path, options) => {
    if (path.includes('/changes')) streams.push(options.signal);
    if (path.includes('/why') && window.withoutSheet) throw new Error('held back');
    return original(path, options);
  };
"""


class ValueTest(Live):
    def save(self, value, kind="singleton", rows=0):
        state = {"kind": kind, "key": MARKUP, "value": value}
        self.shop.import_lines([
            {**state, "type": "bank", "schema": 1} if kind == "singleton" else state,
            *({"kind": "row", "key": MARKUP, "map": "large", "row": row, "value": "x" * 100_000}
              for row in range(rows))])

    def show(self, value, script=""):
        self.browser.command("Page.addScriptToEvaluateOnNewDocument", source=SPY + script)
        self.browser.driver.get(f"{self.shop.url}#/key/{quote(MARKUP, safe='')}")
        self.browser.click("#why button", "Show the value")
        self.browser.wait_text("#why pre", value)

    def change(self, value, **more):
        self.save(value, **more)
        self.browser.wait_text("#why pre", value)

    def wait_streams(self, count):
        wait_for(f"{count} streams are open",
                 lambda: self.browser.run("return streams.filter(one => !one.aborted).length") == count)

    def assert_live_without_feed(self, **more):
        # After the second change, the view has had its chance to open a stream.
        self.change("second", **more)
        self.change("third", **more)
        self.assertEqual(self.browser.run("return streams.length"), 0)
        self.assertEqual(self.browser.complaints(), [])

    def test_a_shown_value_follows_the_feed_until_it_is_paused_or_left(self):
        self.save("first")
        self.show("first")
        self.browser.run("window.withoutSheet = true")
        self.change("second")
        self.change(MARKUP)
        self.wait_streams(1)
        self.browser.run("window.withoutSheet = false")
        self.browser.click("#why button", "Pause")
        self.wait_streams(0)
        self.save("third")
        version = self.shop.ask(f"why/{quote(MARKUP, safe='')}")["saved"][0]["version"]
        self.browser.wait_text("#why dl", str(version))
        self.assertIn(MARKUP, self.browser.text("#why pre"))
        self.browser.click("#why button", "Resume")
        self.browser.wait_text("#why pre", "third")
        self.assertEqual(self.browser.violations(), [])
        for leave in ("document.querySelector('#why').close()", "location.hash = '#/key/other'"):
            self.wait_streams(1)
            self.browser.run(leave)
            self.wait_streams(0)
            wait_for("the address has changed", lambda: "onerror" not in self.browser.driver.current_url)
            self.browser.run("location.hash = arguments[0]", f"#/key/{quote(MARKUP, safe='')}")
            self.browser.click("#why button", "Show the value")
        self.wait_streams(1)
        self.shop.run("state", "erase", MARKUP)
        self.wait_streams(0)
        self.assertEqual(self.browser.complaints(), [])

    def test_only_one_window_has_a_stream_for_its_value(self):
        self.save("first")
        self.show("first", "navigator.locks.request('value', () => new Promise(end => window.release = end));")
        self.assert_live_without_feed()
        self.browser.run("release()")
        self.wait_streams(1)

    def test_a_large_state_is_live_without_a_copy(self):
        self.save("first", rows=20)
        self.show("first")
        self.assert_live_without_feed(rows=20)

    def test_the_state_of_a_lock_is_live_without_the_feed(self):
        self.save("first", kind="lock")
        self.show("first")
        self.assert_live_without_feed(kind="lock")


if __name__ == "__main__":
    os.makedirs(folder, exist_ok=True)
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]], verbosity=2)
