"""Reads examples from the manual, so that tests run them as they are written."""

import re

from cluster import ROOT


def first_block(page, heading):
    """The first block of code below a heading. The path of the page begins at the root of the repository."""
    section = (ROOT / page).read_text(encoding="utf-8").split(f"# {heading}\n")[1]
    return re.search(r"^```\w*\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[1]
