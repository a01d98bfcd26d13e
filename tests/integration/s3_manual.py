"""The examples in docs/using/s3.md. Tests run them as they are written, but for their addresses."""

import re

from cluster import ROOT

PAGE = ROOT / "docs/using/s3.md"
ADDRESS = "127.0.0.1:9000"


def example(heading, address=ADDRESS, page=PAGE.name):
    """The first block of code below a heading."""
    section = (PAGE.parent / page).read_text(encoding="utf-8").split(f"# {heading}\n")[1]
    return re.search(r"^```\w*\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[1].replace(ADDRESS, address)
