"""An MkDocs hook that checks the finished HTML. MkDocs 1.4 checks no anchors, and never sees Doxygen's links."""

import logging
import posixpath
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

log = logging.getLogger("mkdocs.paxtor")


class Page(HTMLParser):
    """The anchors of an HTML file, and the URLs that it links to or loads."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.urls: set[tuple[str, str]] = set()  # Each with its tag.
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and (name == "id" or (tag, name) == ("a", "name")):
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.urls.add((value, tag))


def on_post_build(config: Any) -> None:
    site = Path(config["site_dir"])
    files = {".", *(str(path.relative_to(site)) for path in site.rglob("*"))}
    # The links of 404.html are absolute, because a server shows it at any address.
    pages = {name: Page(site / name) for name in sorted(files - {"404.html"}) if name.endswith(".html")}
    for name, page in pages.items():
        for address, tag in sorted(page.urls):
            url = urlsplit(address)
            if url.scheme or url.netloc:
                if url.netloc and tag != "a":
                    log.warning("error: %s loads %s from another site: add the file to the project", name, address)
                continue
            target = posixpath.normpath(f"{name}/../{unquote(url.path)}") if url.path else name
            if target not in files or url.path.startswith("/"):
                log.warning("error: %s links to %s, which is not in the site", name, address)
            elif name.startswith("cpp/") and target.startswith("cpp/"):
                continue  # Doxygen links to anchors of private members, which it leaves out.
            elif target in pages and unquote(url.fragment) not in pages[target].anchors:
                log.warning("error: %s links to %s, but that page has no such anchor", name, address)
