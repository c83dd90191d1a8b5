#!/usr/bin/python3
"""Makes the picture of the dashboard in README.md, of a real cluster in which service.cpp is at work.

Usage: picture.py PAXTOR FILE.png"""

import os
import sys
import time

from browser import Browser, wait_for
from cluster import Cluster

LOCKS = [("backup/db1", "backup.sh --full"), ("backup/db1", "backup.sh --logs"),
         ("deploy/production", "deploy.sh v2.14")]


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
        for name in ("web-1", "web-2", "web-3"):
            cluster.start_service(name)
        for at, (key, command) in enumerate(LOCKS):
            name, *arguments = command.split()
            script(cluster.folder.name, name)
            cluster.lock(key, command=(f"./{name}", *arguments))
            wait_for(f"{key} is asked for", lambda at=at: sum(
                cluster.ask("cluster")["counts"][what] for what in ("locks", "waiters")) == at + 1)
        browser = Browser(os.path.dirname(os.path.abspath(file)))
        browser.look()
        # By the leader, which knows how long it takes to write.
        leader = cluster.ask("cluster")["leader"]
        browser.driver.get(f"http://{cluster.doors[leader]}/")
        browser.wait_text("#verdict", "leads.")
        browser.wait_text("#types", "slowest")
        time.sleep(60)  # for curves that one can see
        browser.save(os.path.splitext(os.path.basename(file))[0], whole=False)
    finally:
        if browser:
            browser.stop()
        cluster.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
