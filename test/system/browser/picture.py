#!/usr/bin/python3
"""Makes the picture of the dashboard in README.md, of a real cluster.

Usage: picture.py PAXTOR FILE.png"""

import os
import sys
import time

from browser import Browser, wait_for
from cluster import Cluster

# Who holds or waits for what, in this order.
LOCKS = [
    ("backup/db1", "backup.sh --full"), ("backup/db1", "backup.sh --logs"),
    ("backup/db1", "restore.sh --check"), ("deploy/production", "deploy.sh v2.14"),
    ("deploy/production", "deploy.sh v2.15"), ("invoice/2026-11", "invoices.py November"),
    ("invoice/2026-12", "invoices.py December"), ("reports/daily", "report.py --mail"),
    ("search/reindex", "reindex.py customers"), ("stock/4711", "stock.py --count"),
]
SINGLETONS = ["mailer", "scheduler", "orders/eu", "orders/us", "orders/asia", "audit-log"]


def script(folder, name):
    """A command of that name that does nothing for an hour."""
    path = os.path.join(folder, name)
    if not os.path.exists(path):
        with open(path, "w", encoding="utf-8") as out:
            out.write("#!/bin/sh\nsleep 3600\n")
        os.chmod(path, 0o755)
    return path


def main(program, file):
    cluster = Cluster(os.path.abspath(program))
    browser = None
    try:
        for name in SINGLETONS:
            cluster.run("whereis", name, "--type", "counter")
        for at, (key, command) in enumerate(LOCKS):
            name, *arguments = command.split()
            script(cluster.folder.name, name)
            cluster.lock(key, command=(f"./{name}", *arguments))
            wait_for(f"{key} is asked for", lambda at=at: sum(
                cluster.ask("cluster")["counts"][what] for what in ("locks", "waiters")) == at + 1)
        dies = cluster.lock("search/suggest", command=(script(cluster.folder.name, "suggest.py"),))
        wait_for("it is held", lambda: cluster.ask("why/search%2Fsuggest")["holder"])
        dies.kill()
        browser = Browser(os.path.dirname(os.path.abspath(file)))
        browser.look()
        # By the leader, which knows how long it takes to write.
        leader = cluster.ask("cluster")["leader"]
        browser.driver.get(f"http://{cluster.doors[leader]}/")
        browser.wait_text("#verdict", "leads.")
        # For curves that one can see.
        end = time.monotonic() + 60
        while time.monotonic() < end:
            cluster.run("put", "rates", str(time.monotonic()), "1.08")
        browser.save(os.path.splitext(os.path.basename(file))[0], whole=False)
    finally:
        if browser:
            browser.stop()
        cluster.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
