#!/usr/bin/env python3
"""Runs examples/sales_report.sql on the mirror of a ticket shop. It needs no browser.

Usage: report_test.py PAXTOR"""

import contextlib
import os
import pathlib
import sqlite3
import sys
import unittest

from cluster import wait_for
from shop import Shop

REPORT = pathlib.Path(__file__).resolve().parents[3] / "examples" / "sales_report.sql"


class ReportTest(unittest.TestCase):
    def wait_report(self, mirror, *rows):
        found = None

        def is_there():
            nonlocal found
            try:
                with contextlib.closing(sqlite3.connect(f"file:{mirror}?mode=ro", uri=True)) as database:
                    found = database.execute(REPORT.read_text(encoding="utf-8")).fetchall()
            except sqlite3.OperationalError as error:  # The mirror has no tables yet.
                found = error
            return found == list(rows)
        with contextlib.suppress(AssertionError):
            wait_for("the mirror has caught up", is_there)
        self.assertEqual(found, list(rows))

    def test_the_report_counts_the_seats_and_orders_of_each_event(self):
        shop = Shop(os.path.abspath(sys.argv[1]))
        self.addCleanup(shop.stop)
        shop.start_host()
        shop.import_event("opera", {1: True, 2: False, 3: False})
        self.assertEqual([shop.buy("first", "concert", 7), shop.buy("late", "concert", 7)], ["done", "taken"])
        mirror = shop.start_mirror()
        # event, sold, held, open, done, too late, failed
        self.wait_report(mirror, ("concert", 1, 0, 0, 1, 1, 0), ("opera", 1, 2, 0, 0, 0, 0))
        self.assertEqual(shop.buy("second", "concert", 8), "done")
        shop.import_lines({"kind": "singleton", "key": tag, "type": "order", "schema": 1, "tag": tag,
                           "value": {"event": "opera", "seat": 2, "card": ""}}
                          for tag in ("open", "declined", "refunded"))
        self.wait_report(mirror, ("concert", 2, 0, 0, 2, 1, 0), ("opera", 1, 2, 1, 0, 0, 2))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
