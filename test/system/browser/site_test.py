#!/usr/bin/python3
"""Builds the manual's web site with tools/site, and reads it in a browser.

Usage: site_test.py FOLDER [TEST..]; it leaves pictures in FOLDER."""

import functools
import http.server
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

from browser import Browser
from cluster import wait_for

ROOT = Path(__file__).resolve().parents[3]
SEARCHES = {
    "point-in-time recovery": "operate/undo",
    "retention": "operate/undo",
    "pub/sub": "guide/push",
    "change data capture": "guide/follow",
    "leader election": "guide/locks",
    "Kubernetes": "operate/kubernetes",
    "How do I restore a backup?": "operate/backup",
    "paxtor::options_of": "reference/api",
    "--once": "guide/shell",
    "lock lease ttl": "guide/locks",
    "singleton proxy": "guide/singletons",
    "persistent actor": "guide/state",
    "replace failed node": "operate/maintenance",
    "max state size": "guide/state",
    "split brain": "guarantees",
    "bootstrap cluster": "operate/deploy",
    "seed nodes": "guide/integration",
    "event sourcing": "guide/state",
    "compare and swap": "guide/key-value",
    "add member": "operate/maintenance",
    "acquire lock timeout": "guide/locks",
    "unit test actor": "guide/testing",
    "enable ssl": "operate/security",
    "rotating certs": "operate/security",
    "multi datacenter": "operate/deploy",
    "handover": "guide/moves",
    "passivati": "guide/singletons",
    "outcome_unknown": "reference/errors",
    "simulator": "internals/simulator",
    "hello world": "start",
    "python lock": "guide/python",
    "lock without actors": "guide/threads",
    "fork": "guide/threads",
    "find_package version": "guide/integration",
    "which build does a host run": "operate/monitoring",
    "stop the whole cluster": "operate/maintenance",
    "preStop": "operate/kubernetes",
    "HAProxy": "guide/calls",
    "string not UTF-8": "guide/follow",
    "archive format": "operate/undo",
    "passage": "internals/glossary",
    "long polling": "guide/waiting",
    "OpenTelemetry tracing": "guide/traces",
    "correlation id": "guide/traces",
    "courier": "internals/glossary",
}


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/favicon.ico":  # Chromium asks for it on Doxygen's pages, which name no icon.
            return super().do_GET()
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class SiteTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run([ROOT / "tools/site"], check=True)
        # The site is in a subfolder of the server, where absolute links would fail.
        handler = functools.partial(QuietHandler, directory=ROOT / "build/site")
        server = cls.enterClassContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        cls.addClassCleanup(server.shutdown)
        cls.origin = f"http://127.0.0.1:{server.server_port}/"
        Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
        cls.browser = Browser(sys.argv[1])
        cls.addClassCleanup(cls.browser.stop)

    def tearDown(self):
        self.browser.run("localStorage.clear()")  # The theme remembers light or dark mode.
        requests = [url for url in self.browser.requests() if url.startswith("http")]
        self.assertEqual(self.browser.complaints(), [])
        self.assertTrue(requests)
        self.assertEqual([url for url in requests if not url.startswith(self.origin)], [])

    def open(self, page, **look):
        self.browser.look(**look)
        self.browser.driver.get(f"{self.origin}html/{page}")

    def follow(self, selector, text=""):
        """Clicks on a link, and waits until the next page has loaded."""
        before = self.browser.driver.current_url
        self.browser.click(selector, text)
        wait_for("the next page", lambda: self.browser.run(
            "return location.href !== arguments[0] && document.readyState === 'complete'", before))

    def search(self, query):
        """Returns the pages of the first three hits."""
        def hits():
            return self.browser.run("return [...document.querySelectorAll('.md-search-result__item > a:first-child')]"
                                    ".map(link => link.pathname.replace('/html/', ''))")
        # Browser.click would swallow the click with which the theme opens its list of hits.
        self.browser.driver.find_element("css selector", ".md-search__input").click()
        self.browser.run("document.querySelector('.md-search__input').value = ''")
        self.browser.press("End")
        wait_for("the previous hits are gone", lambda: not hits())
        # All at once, so that no hit belongs to a part of the query. The search starts when a key is released.
        self.browser.command("Input.insertText", text=query)
        self.browser.press("End")
        return wait_for(f"hits for {query}", hits, patience=120)[:3]

    def test_search_finds_the_page_within_three_hits(self):
        self.open("index.html")
        for query, page in SEARCHES.items():
            with self.subTest(query):
                self.assertIn(f"docs/{page}.html", self.search(query))
        self.search("retention")
        wait_for("the list has opened", lambda: self.browser.run("return !document.getAnimations().length"))
        self.browser.save("search", whole=False)
        self.follow(".md-search-result__link", "Retention")
        self.browser.wait_text(":target", "Retention")

    def test_search_shows_angle_brackets_as_text(self):
        self.open("index.html")
        self.search("TestKit")
        self.browser.wait_text(".md-search-result__item", "<paxtor/testing.hpp>")

    def test_every_diagram_is_drawn(self):
        pages = [page for page in sorted(ROOT.glob("docs/**/*.md")) if "```mermaid" in page.read_text()]
        self.assertTrue(pages)
        for page in pages:
            self.open(page.relative_to(ROOT).with_suffix(".html"))
            count = page.read_text().count("```mermaid")
            wait_for(f"{count} diagrams in {page.name}", lambda count=count: count == len(
                self.browser.texts(".diagram > svg:not([aria-roledescription=error])")))
            self.browser.run("document.querySelector('.diagram').scrollIntoView({block: 'center'})")
            self.browser.save(f"diagram-{page.stem}", whole=False)

    def test_navigation_leads_to_a_guide_and_its_example(self):
        self.open("index.html")
        self.browser.save("home", whole=False)
        self.follow(".md-tabs__link", "The essentials")
        self.follow(".md-nav--primary a[href$='locks.html']")
        self.follow("article a[href*='election.cpp']")
        self.assertEqual(self.browser.text("article pre > code").strip(),
                         (ROOT / "examples/election.cpp").read_text().strip())
        self.browser.save("example", whole=False)

    def test_reference_shows_the_comments_of_the_headers(self):
        self.open("docs/reference/api.html")
        self.browser.save("api", whole=False)
        self.follow("article a", "public headers")
        self.follow(".contents a", "paxtor::cluster")
        self.browser.wait_text(".contents", "with_lock", "safe to use from any thread")
        self.browser.save("reference", whole=False)

    def test_page_fits_a_phone(self):
        self.open("docs/guide/state.html", width=390, dark=True)
        self.assertLessEqual(self.browser.run("return document.documentElement.scrollWidth"), 390)
        self.browser.save("phone", whole=False)


class SmallProjectTest(unittest.TestCase):
    """Runs tools/site on a project of three pages."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="paxtor site ")))
        shutil.copytree(ROOT / "tools/lib", self.root / "tools/lib")
        for file in (ROOT / "tools/site", ROOT / "CMakeLists.txt", *ROOT.glob("build/site/*.tgz")):
            shutil.copy(file, self.path(file.relative_to(ROOT)))
        self.path("libpaxtor/include/paxtor/key.hpp").write_text("struct key {};")
        self.path("README.md").write_text("# Home")
        self.path("docs/README.md").write_text("# Manual\n## Reference\n[API](reference/api.md)")

    def path(self, name):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        return self.root / name

    def build(self, page):
        self.path("docs/reference/api.md").write_text(page)
        return subprocess.run([self.root / "tools/site"], capture_output=True, text=True, check=False)

    def test_markdown_is_read_as_on_github(self):
        result = self.build("# API\n## The flag `--keep`\nA list:\n- outer\n  - [inner](#the-flag---keep)\n\n"
                            "<!-- note -->\n| Head |\n| --- |\n| `a\\|b` |\n")
        self.assertEqual(result.returncode, 0, result.stderr)
        page = self.path("build/site/html/docs/reference/api.html").read_text()
        self.assertRegex(page, r"<li>outer\s*<ul>")
        self.assertIn("<td><code>a|b</code></td>", page)

    def assert_fails(self, page, error):
        result = self.build(page)
        self.assertEqual(result.returncode, 1, result.stderr)
        self.assertRegex(result.stderr, "error: .*" + re.escape(error))
        self.assertFalse((self.root / "build/site/html").exists())

    def test_broken_link_fails(self):
        self.assert_fails("[link](gone.md)", "docs/reference/api.md links to gone.md")

    def test_broken_anchor_fails(self):
        self.assert_fails("[link](../README.md#gone)", "#gone, but that page has no such anchor")

    def test_image_from_another_site_fails(self):
        self.assert_fails("![image](http://127.0.0.1/image.png)", "from another site")

    def test_page_outside_the_navigation_fails(self):
        self.path("docs/orphan.md").write_text("# Orphan")
        self.assert_fails("[link](../orphan.md)", "docs/orphan.md is not in the navigation")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
