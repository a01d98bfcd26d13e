#!/usr/bin/env python3
"""Prints docs/reference/metrics.md from the declarations in src/.

tests/integration/monitoring_test.py compares it with that page, and with the HELP lines of real members.
"""

import pathlib
import re
import textwrap

ROOT = pathlib.Path(__file__).resolve().parent.parent
HEAD = """# Metrics

These are the metrics of members, witnesses, data nodes and workers. Only members report those of the services,
such as `cairn_s3_*` and `cairn_objects_*`.
[Monitoring](../operating/monitoring.md) says how to scrape them. `tools/metrics_page.py` generates this page.
"""
# A call with a name and its help; a lambda or a loop that completes short names; or the end of a function.
DECLARATION = re.compile(r'\(\s*(?:prefix \+ )?"(?P<name>\w+)",\s*(?P<help>(?:"[^"]* [^"]*"\s*)+|"[A-Z]\w+"),'
                         r'|"\w+_" \+ name(?: \+ "(?P<suffix>\w+)")?, help|prefix : {.*?}|^}', re.MULTILINE)
WHOLE_NAME = re.compile(r"(?:cairn|etcd|grpc|os|process)_")


def declared() -> dict[str, str]:
    """The help of each metric, in the order of the sources."""
    metrics: dict[str, str] = {}
    # A witness repeats some names of a member, whose help counts.
    for path in sorted(ROOT.glob("src/**/*.cc"), key=lambda each: ("witness" in each.relative_to(ROOT).parts, each)):
        text = path.read_text(encoding="utf-8")
        if path.stem.endswith("_test") or not re.search(r"[.>](?:Gauge|Counter|Histogram)\(", text):
            continue
        forms: list[str] = []
        for match in DECLARATION.finditer(text):
            if name := match["name"]:
                for form in ["{}"] if WHOLE_NAME.match(name) else forms:
                    metrics.setdefault(form.format(name), "".join(re.findall(r'"([^"]*)"', match["help"])))
            else:
                forms = [prefix + "{}" + (match["suffix"] or "") for prefix in re.findall(r'"(\w+_)"', match[0])]
    return metrics


def page() -> str:
    lines, metrics = [HEAD], declared()
    for title, own in (("Cairn's own", True), ("With etcd's names", False)):
        lines += [f"## {title}", ""]
        # Within a family the order stays, because a help may refer to the one before.
        lines += [textwrap.fill(f"- `{name}`: {metrics[name]}", 119, subsequent_indent="  ")
                  for name in sorted(metrics, key=lambda each: each.split("_")[:2]) if name.startswith("cairn_") == own]
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    print(page(), end="")
