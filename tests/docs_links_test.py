#!/usr/bin/env python3
"""Every link in the documents leads somewhere, and so does every page that a message or a comment names.

The list of pages, docs/README.md, has each page.
"""

import functools
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
FOLDERS = "bench cmake docs examples fuzz include packaging proto sim src tests tools".split()
INDEX = ROOT / "docs/README.md"
CODE = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
# [text](target), or [text]: target
LINK = re.compile(r"(?:\]\(|^\[[^]]+\]: +)(?![a-z]+:)([^)\s]+)", re.MULTILINE)
NAMED_PAGE = re.compile(r"(?<![\w.]/)\bdocs/[\w/-]+\.md(?:#[\w-]+)?")


def text_of(path):
    return path.read_text(encoding="utf-8", errors="replace")


@functools.cache
def anchors_of(page):
    headings = re.findall(r"^#+ (.*)$", CODE.sub("", text_of(page)), re.MULTILINE)
    named = re.findall(r'<a id="([\w-]+)"></a>', text_of(page))
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings} | set(named)


def leads_somewhere(target, base, page=None):
    name, _, anchor = target.partition("#")
    file = (base / name).resolve() if name else page
    return file.exists() and (not anchor or anchor in anchors_of(file))


def broken_in(path, text):
    broken = [page for page in NAMED_PAGE.findall(text) if not leads_somewhere(page, ROOT)]
    if path.suffix == ".md":
        broken += [link for link in LINK.findall(CODE.sub("", text)) if not leads_somewhere(link, path.parent, path)]
    return broken


def files():
    found = [ROOT / "x", *ROOT.glob("*.md"), *ROOT.glob("*.txt")]
    found += [path for folder in FOLDERS for path in (ROOT / folder).rglob("*") if path.is_file()]
    # The programs of releases are frozen.
    return [path for path in sorted(found) if path.parent.parent.name != "compatibility" and path.suffix != ".pyc"]


def main():
    wrong = "[a]: no [b](no) [c](#no) [d](../README.md#no) docs" + "/no.md [e](../README.md) [f](https://x.y/z)"
    if len(broken_in(INDEX, wrong)) != 5:
        sys.exit(f"the test judges these wrongly: {wrong}")
    problems = [f"{path.relative_to(ROOT)}: {target} leads nowhere"
                for path in files() for target in broken_in(path, text_of(path))]
    listed = {INDEX.parent / link for link in LINK.findall(text_of(INDEX))}
    problems += [f"docs/README.md lacks {page.relative_to(ROOT)}"
                 for page in sorted(INDEX.parent.rglob("*.md")) if page not in listed | {INDEX}]
    for problem in problems:
        print(problem)
    print(f"links of documents: {len(listed)} pages, {len(problems)} problems")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
