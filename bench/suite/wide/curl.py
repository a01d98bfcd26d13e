"""Many requests in one run of curl, which keeps its connection."""

import json
from typing import Sequence

from .rows import Command, Site

Request = Sequence[tuple[str, object]]  # curl's long options, with their values


def command(site: Site, requests: Sequence[Request]) -> Command:
    """It prints the bodies one after another, and fails with the first error. HTTP/2 is off, as in S3's SDKs."""
    file = site.folder / "requests"
    file.write_text("next\n".join(
        "fail\nhttp1.1\n" +
        "".join(f"{name}\n" if value is True else f"{name} = {json.dumps(str(value))}\n" for name, value in request)
        for request in requests), encoding="utf-8")
    return ["curl", "--disable", "--silent", "--show-error", "--fail-early", "--config", file]
