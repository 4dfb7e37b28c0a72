"""Prepares the input of the site generator: prepare.py DIR writes DIR/pages and DIR/mkdocs.yml.

The pages keep their paths in the repository. They are the manual, the README, and every file that those link to.
The generator checks the anchors.
"""

import json
import os
import re
import shutil
import sys
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
# A span of code, or the path of a relative link or of the definition of one.
CODE_OR_PATH = re.compile(r"(`+).*?\1|(?:(?<=\]\()|(?<=\]: ))(?![a-z]+:)(?P<path>[^)\s#]+)")
SHOWN = (".md", ".png", ".jpg", ".jpeg", ".gif", ".webp", ".svg", ".json")
PARSER = MarkdownIt("commonmark").enable("table")

Entry = str | dict[str, "str | list[Entry]"]


def target(page: Path, link: str) -> Path:
    """Returns the file or directory that a link leads to. A directory with a README stands for that page."""
    path = Path(os.path.normpath(page.parent / unquote(link)))
    return path / "README.md" if (path / "README.md").is_file() else path


def linked(page: Path, text: str) -> list[Path]:
    """Returns the targets of the relative links and images in a text, in order and without duplicates."""
    spans = (span for block in PARSER.parse(text) for span in block.children or [])
    urls = (urlsplit(str(span.attrs.get("href") or span.attrs.get("src", ""))) for span in spans)
    return list(dict.fromkeys(target(page, url.path) for url in urls if url.path and not url.scheme and not url.netloc))


def published(path: Path) -> Path:
    """Returns the name of a file in the site. Source files and directory listings end in .txt, so that browsers show them."""
    return path if path.suffix in SHOWN else path.with_name(path.name + ".txt")


def convert(page: Path) -> tuple[str, list[Path]]:
    """Returns a page in the generator's dialect of Markdown, and the targets of its links."""
    text = page.read_text("utf-8")
    lines, targets = text.split("\n"), linked(page, text)
    blocks = [(token, token.map[0], token.map[1]) for token in PARSER.parse(text) if token.map]

    def relink(match: re.Match[str]) -> str:
        if match["path"] and (path := target(page, match["path"])) in targets:
            return os.path.relpath(published(path), page.parent)
        return match[0]

    code = {i for token, first, end in blocks if token.type in ("fence", "code_block") for i in range(first, end)}
    lines = [line if i in code else CODE_OR_PATH.sub(relink, line) for i, line in enumerate(lines)]
    for token, first, end in blocks:
        if token.type == "fence":  # the words after the language name the block for a test
            lines[first] = re.sub(r"(```\w+) .*", r"\1", lines[first])
        elif token.type == "tr_open":  # the generator would show the backslash of a | in code
            lines[first] = re.sub(r"`[^`]*`", lambda span: span[0].replace("\\|", "|"), lines[first])
        elif token.type == "list_item_open":  # the generator requires an indentation of four spaces
            for i in range(first + 1, end):
                lines[i] = " " * (3 - len(token.info + token.markup)) + lines[i]
    # It also requires an empty line before a list, and after an item that has several blocks.
    starts = {first for token, first, _ in blocks if token.type.endswith("_list_open") and token.level == 0}
    starts |= {end for token, first, end in blocks if token.type == "list_item_open" and not all(map(str.strip, lines[first:end]))}
    return "\n".join("\n" + line if i in starts else line for i, line in enumerate(lines)), targets


def copy_pages(out: Path) -> list[str]:
    """Writes the pages and the files that they link to, and returns the broken links."""
    queue, problems = [ROOT / "README.md", *sorted(DOCS.rglob("*.md"))], []
    for path in queue:
        copy = out / published(path).relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path.is_dir():
            copy.write_text("".join(f"{name(entry)}\n" for entry in sorted(path.iterdir())), "utf-8")
        elif path.suffix != ".md":
            shutil.copyfile(path, copy)
        else:
            text, targets = convert(path)
            copy.write_text(text, "utf-8")
            for other in targets:
                if not other.exists() or ROOT not in other.parents:
                    problems.append(f"{name(path)}: the link to {name(other)} leads to no file of the repository")
                elif other not in queue:
                    queue.append(other)
    return problems


def navigation() -> tuple[list[Entry], list[Path]]:
    """Returns a section for each heading of docs/README.md, and the pages that are in none.

    A page is in the first section that links to it. Other pages are below the index of their directory, DIR/README.md or DIR.md.
    """
    sections = re.findall(r"^## (.+)\n((?:(?!## ).*\n)*)", INDEX.read_text("utf-8"), re.MULTILINE)
    listed = {page for _, text in sections for page in linked(INDEX, text)}
    left = set(DOCS.rglob("*.md")) - {INDEX}

    def entry(page: Path) -> Entry:
        left.remove(page)
        text = page.read_text("utf-8")
        directory = page.parent if page.name == "README.md" else page.with_suffix("")
        below = [entry(other) for other in linked(page, text) if other in left and other not in listed and other.parent == directory]
        return {re.findall(r"^# (.+)", text, re.MULTILINE)[0]: [name(page), *below]} if below else name(page)

    nav: list[Entry] = [{"Overview": "README.md"}, {"Contents": name(INDEX)}]
    for title, text in sections:
        if entries := [entry(page) for page in linked(INDEX, text) if page in left]:
            nav.append({title: entries})
    return nav, sorted(left)


def name(path: Path) -> str:
    return os.path.relpath(path, ROOT)


def main(out: Path) -> None:
    problems = copy_pages(out / "pages")
    nav, unlisted = navigation()
    problems += [f"{name(page)}: neither docs/README.md nor the index of its directory links to this page" for page in unlisted]
    if problems:
        sys.exit("\n".join(problems))
    settings = Path(__file__).with_name("site.yml").read_text("utf-8")
    (out / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(nav)}\n", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
