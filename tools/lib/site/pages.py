"""MkDocs hooks that turn the manual, and every file that it links to, into pages.

markdown-it renders them. MkDocs' own parser reads lists, tables and anchors differently from GitHub."""

# Python-Markdown has no type stubs, which only some versions of mypy report.
# mypy: no-warn-unused-ignores

import html
import json
import logging
import os
import re
import shutil
from itertools import pairwise
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from markdown.extensions.toc import nest_toc_tokens  # type: ignore
from markdown_it import MarkdownIt
from mdit_py_plugins.anchors.index import anchors_plugin
from mkdocs.contrib import search
from mkdocs.structure.nav import Link
from mkdocs.structure.toc import get_toc
from pygments import formatters, highlight, lexers, util

ROOT = Path(__file__).resolve().parents[3]
CONTENTS = ROOT / "docs/README.md"
HEADERS = ROOT / "libpaxtor/include/paxtor"  # A link to this folder leads to the C++ reference.
REFERENCE = "cpp/index.html"
IMAGES = {".png", ".jpg", ".svg"}
# The search puts pages for contributors, and the changelog, behind the others.
RANKED_LOW = ("docs/internals/", "CONTRIBUTING", "CHANGELOG")

log = logging.getLogger("mkdocs.paxtor")
parsed: dict[str, list[Any]] = {}  # The tokens of each page, by its path in the site.
searchable: set[str] = set()


def render_code(code: str, language: str, _attributes: str) -> str:
    if language == "mermaid":
        return f'<pre class="diagram">{html.escape(code)}</pre>'
    try:
        lexer = lexers.get_lexer_by_name(language)
    except util.ClassNotFound:
        lexer = lexers.get_lexer_by_name("text")
    return f'<pre class="highlight"><code>{highlight(code, lexer, formatters.HtmlFormatter(nowrap=True))}</code></pre>'


parser = MarkdownIt("commonmark", {"highlight": render_code}).enable(["table", "strikethrough"])
parser.use(anchors_plugin, max_level=6, permalink=True, permalinkSymbol="")


def site_path(source: Path) -> Path:
    """The site has the layout of the project, except that MkDocs skips names with a leading dot."""
    if source == HEADERS:
        return Path(REFERENCE)
    path = Path(*(re.sub(r"^\.", "_", part) for part in source.relative_to(ROOT).parts))
    if source.is_dir():
        return path / "index.html"
    if source.name == "README.md":
        return path.with_name("index.html")
    return path if path.suffix in IMAGES else path.with_name(path.name.removesuffix(".md") + ".html")


def read_as_markdown(source: Path) -> str:
    """A folder becomes a list of its files, and a source file becomes one code block."""
    title = f"# `{source.relative_to(ROOT)}`\n"
    if source.is_dir():
        return title + "".join(f"- [`{file.name}`]({quote(file.name)})\n" for file in sorted(source.glob("[!._]*")))
    text = source.read_text(encoding="utf-8", errors="replace")
    if source.suffix == ".md":
        return text
    lexer = lexers.find_lexer_class_for_filename(source.name)
    fence = "```" + max(re.findall("`*", text))
    return f"{title}{fence}{lexer.aliases[0] if lexer else ''}\n{text.rstrip()}\n{fence}\n"


def rewrite_links(source: Path, block: Any) -> list[Path]:
    """Points the block's local links at the site's pages, and returns the files that they named."""
    targets = []
    for token in block.children or []:
        attribute = "src" if token.type == "image" else "href"
        url = urlsplit(token.attrs.get(attribute, ""))
        if url.scheme or url.netloc or not url.path:
            continue
        target = ((source if source.is_dir() else source.parent) / unquote(url.path)).resolve()
        if not target.is_relative_to(ROOT) or not target.exists():
            log.warning("error: %s links to %s, which is not in the project", source.relative_to(ROOT), url.path)
            del token.attrs[attribute]  # Or check_links.py would report it again.
            continue
        if (target / "README.md").exists():
            target /= "README.md"
        relative = os.path.relpath(site_path(target), site_path(source).parent)
        token.attrs[attribute] = url._replace(path=quote(relative)).geturl()
        targets.append(target)
    return targets


def headings(tokens: list[Any]) -> list[dict[str, Any]]:
    return [{"level": int(token.tag[1]), "id": token.attrs["id"],
             "name": html.escape("".join(part.content for part in tokens[index + 1].children).strip(), quote=False)}
            for index, token in enumerate(tokens) if token.type == "heading_open"]


def read_navigation() -> dict[str, list[Path]]:
    """Each second-level heading of the contents is a section, with the pages that are first linked below it."""
    section = [ROOT / "README.md", CONTENTS]
    sections = {"Home": section}
    tokens = parser.parse(read_as_markdown(CONTENTS))
    for index, token in enumerate(tokens):
        if token.type == "heading_open" and token.tag == "h2":
            section = sections.setdefault(tokens[index + 1].content, [])
        for target in rewrite_links(CONTENTS, token):
            if target.suffix == ".md" and not any(target in pages for pages in sections.values()):
                section.append(target)
    return sections


def on_config(config: Any) -> None:
    """Sets the navigation, and follows all links from it. MkDocs gets a file with only the title for each page."""
    sections = read_navigation()
    config["nav"] = [{title: [str(site_path(page).with_suffix(".md")) for page in pages]}
                     for title, pages in sections.items() if pages]
    pending = [page for pages in sections.values() for page in pages]
    searchable.update(str(site_path(page)) for page in pending if page != CONTENTS)
    for page in sorted(set(CONTENTS.parent.rglob("*.md")) - set(pending)):
        log.warning("error: %s is not in the navigation: list it in docs/README.md", page.relative_to(ROOT))

    seen = {HEADERS}
    while pending:
        source = pending.pop()
        if source in seen:
            continue
        seen.add(source)
        staged = Path(config["docs_dir"], site_path(source))
        staged.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix in IMAGES:
            shutil.copyfile(source, staged)
            continue
        tokens = parsed[str(site_path(source))] = parser.parse(read_as_markdown(source))
        pending += [target for block in tokens for target in rewrite_links(source, block)]
        title = next((heading["name"] for heading in headings(tokens)), source.name)
        staged.with_suffix(".md").write_text(f"---\ntitle: {json.dumps(title)}\n---\n", encoding="utf-8")


def on_nav(nav: Any, **_: Any) -> None:
    nav.items.append(Link("C++ reference", REFERENCE))


def on_page_content(_html: str, page: Any, **_: Any) -> str:
    tokens = parsed[page.file.dest_uri]
    page.toc = get_toc(nest_toc_tokens(headings(tokens)))
    return str(parser.renderer.render(tokens, parser.options, {}))


def search_sections(page: str) -> list[dict[str, Any]]:
    """Splits a page into sections of plain text. The first has no anchor, and stands for the page."""
    sections: list[dict[str, Any]] = []
    titles = iter(headings(parsed[page]))
    for before, token in pairwise(parsed[page]):
        if before.type == "heading_open":
            heading = next(titles)
            sections.append({"location": f"{page}#{heading['id']}" if sections else page, "text": "",
                             "title": html.unescape(heading["name"]),
                             "boost": 0.4 if page.startswith(RANKED_LOW) else 1})
        elif sections and token.type == "inline":
            sections[-1]["text"] += "".join(" " if part.type == "softbreak" else part.content
                                            for part in token.children) + " "
        elif sections and token.type in ("fence", "tr_close") and token.info != "mermaid":
            sections[-1]["text"] += token.content + "\n"
    if sections and page.startswith("docs/internals/"):  # Some of these have the title of a guide.
        sections[0]["title"] += " (internals, for contributors)"
    return sections


def on_post_build(config: Any) -> None:
    """Replaces the search's index and worker, so that all versions of the theme give the same hits."""
    site = Path(config["site_dir"])
    path = site / "search/search_index.json"
    index = json.loads(path.read_bytes())
    index["docs"] = [section for page in sorted(searchable) for section in search_sections(page)]
    path.write_text(json.dumps(index), encoding="utf-8")
    shutil.copyfile(Path(search.__file__).with_name("templates") / "search/lunr.js", site / "assets/lunr.js")
    workers = list(site.glob("assets/javascripts/workers/search*.js"))
    if not workers:
        log.warning("error: this version of the theme has no search worker to replace: use Material 8 or 9")
    for worker in workers:
        worker.write_text("importScripts('../../lunr.js', '../../search.js');\n", encoding="utf-8")
