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

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
LINK = re.compile(r"(?<=\]\()(?![a-z]+:)([^)\s#]+)(?=(?:#[^)\s]*)?\))")  # the path of a relative link
PARSER = MarkdownIt("commonmark").enable("table")


def target(page, link):
    """Returns the file or directory that a link leads to. A directory with a README stands for that page."""
    path = Path(os.path.normpath(page.parent / link))
    return path / "README.md" if (path / "README.md").is_file() else path


def linked(page, text):
    """Returns the targets of the links in a text, in order and without duplicates."""
    return list(dict.fromkeys(target(page, link) for link in LINK.findall(text)))


def published(path):
    """Returns the name of a file in the site. Source files and directory listings end in .txt, so that browsers show them."""
    return path if path.suffix in (".md", ".png", ".svg", ".json") else path.with_name(path.name + ".txt")


def convert(page):
    """Returns a page in the generator's dialect of Markdown, and the targets of its links."""
    text = page.read_text("utf-8")
    lines, tokens, targets = text.split("\n"), PARSER.parse(text), []

    def relink(match):
        targets.append(target(page, match[1]))
        return os.path.relpath(published(targets[-1]), page.parent)

    for i in {i for token in tokens if token.type == "inline" for i in range(*token.map)}:
        lines[i] = LINK.sub(relink, lines[i])
    for token in tokens:
        if token.type == "fence":  # the words after the language name the block for a test
            lines[token.map[0]] = re.sub(r"(```\w+) .*", r"\1", lines[token.map[0]])
        elif token.type == "tr_open":  # the generator would show the backslash of a | in code
            lines[token.map[0]] = re.sub(r"`[^`]*`", lambda code: code[0].replace("\\|", "|"), lines[token.map[0]])
        elif token.type == "list_item_open":  # the generator requires an indentation of four spaces
            for i in range(token.map[0] + 1, token.map[1]):
                lines[i] = " " * (3 - len(token.info + token.markup)) + lines[i]
    # It also requires an empty line before a list, and after an item that has several blocks.
    starts = {token.map[0] for token in tokens if token.type.endswith("_list_open") and token.level == 0}
    starts |= {t.map[1] for t in tokens if t.type == "list_item_open" and not all(map(str.strip, lines[slice(*t.map)]))}
    return "\n".join("\n" + line if i in starts else line for i, line in enumerate(lines)), targets


def copy_pages(out):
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


def navigation():
    """Returns a section for each heading of docs/README.md, and the pages that are in none.

    A page is in the first section that links to it. Other pages are below the index of their directory, DIR/README.md or DIR.md.
    """
    sections = re.findall(r"^## (.+)\n((?:(?!## ).*\n)*)", INDEX.read_text("utf-8"), re.MULTILINE)
    listed = {page for _, text in sections for page in linked(INDEX, text)}
    left = set(DOCS.rglob("*.md")) - {INDEX}

    def entry(page):
        left.remove(page)
        text = page.read_text("utf-8")
        directory = page.parent if page.name == "README.md" else page.with_suffix("")
        below = [entry(other) for other in linked(page, text) if other in left and other not in listed and other.parent == directory]
        return {re.search(r"^# (.+)", text, re.MULTILINE)[1]: [name(page), *below]} if below else name(page)

    nav = [{"Overview": "README.md"}, {"Contents": name(INDEX)}]
    for title, text in sections:
        if entries := [entry(page) for page in linked(INDEX, text) if page in left]:
            nav.append({title: entries})
    return nav, sorted(left)


def name(path):
    return os.path.relpath(path, ROOT)


def main(out):
    problems = copy_pages(out / "pages")
    nav, unlisted = navigation()
    problems += [f"{name(page)}: neither docs/README.md nor the index of its directory links to this page" for page in unlisted]
    if problems:
        sys.exit("\n".join(problems))
    settings = Path(__file__).with_name("site.yml").read_text("utf-8")
    (out / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(nav)}\n", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
