"""The examples in docs/using/s3.md. Tests run them as they are written, but for their addresses."""

from cluster import ROOT
from pages import first_block

PAGE = ROOT / "docs/using/s3.md"
ADDRESS = "127.0.0.1:9000"


def example(heading, address=ADDRESS, page=PAGE.name):
    return first_block(PAGE.parent / page, heading).replace(ADDRESS, address)
