#!/usr/bin/env python3
"""Writes the parts of the manual that follow from declarations in the source: the layouts of records, the calls for
operators, the console's calls, the JSON gateway's paths, and the map of zoo.cfg. With --check it writes nothing, and
fails if one of them is outdated."""

import argparse
import pathlib
import re
import sys

import layouts_page
from cpp_declarations import ROOT, code_of, pairs

GATEWAY = ROOT / "src/services/etcd/json/json_gateway.cc"
ZOO_CFG = ROOT / "src/services/zookeeper/config/zoo_cfg.cc"
CALL = re.compile(r'constexpr Call<([\w:<>]+), ([\w:<>]+)> \w+\{ ?"/cairnpb\.([\w/]+)", (?:Permission::)?k(\w+), (\w+)')
# Those of frontend/permissions.h: the level, and what the handler checks.
DEPENDING = {"OwnerOrRoot": ("user", "only about the caller; root may name anybody"),
             "WithToken": ("anybody", "with a join token"), "WithCertificate": ("anybody", "with a node's certificate"),
             "WithKeyOfLogin": ("anybody", "signed with the key of a login"),
             "WithSecretOfLeave": ("anybody", "with the secret that a leaving member has announced")}
AUDIT = {"OnlyReads": "read", "AlwaysChanges": "change"}
CONSOLE_CALL = re.compile(r'ConsoleCall \w+\{ ?"([^"]+)", "([^"]*)", [\w:]*Level::k(\w+), audit::Kind::k(\w+)')


def with_table(text: str, head: str, rows: list[str]) -> str:
    """Replaces the rows of the table that has this first line."""
    table = "".join(f"{line}\n" for line in (head, "|---" * (head.count("|") - 1) + "|", *rows))
    text, count = re.subn(rf"(?m)^{re.escape(head)}\n(\|.*\n)*", lambda _: table, text)
    if count != 1 or not rows:
        sys.exit(f"the manual or the source has lost the table {head}")
    return text


def type_in_words(name: str) -> str:
    words = {"Empty": "nothing", "std::string": "bytes", "uint64_t": "a varint"}
    return words.get(name) or re.sub(r"std::vector<(.*)>", r"list of \1", name).replace("::", ".")


def call_rows() -> list[str]:
    """One for each frontend::Call."""
    found = [call for header in (ROOT / "src").rglob("*.h") if "/cairnpb." in header.read_text(encoding="utf-8")
             for call in CALL.findall(code_of(header).replace("frontend::", ""))]
    rows = []
    for request, answer, path, permission, audit in sorted(found, key=lambda call: call[2]):
        level, condition = DEPENDING.get(permission, (permission.lower(), ""))
        rows.append(f"| {level} | `{path}`{condition and ', ' + condition} | {type_in_words(request)} | "
                    f"{type_in_words(answer)} | {AUDIT.get(audit, 'own rule')} |")
    return rows


def console_rows() -> list[str]:
    """One for each console::ConsoleCall."""
    found = [call for file in (ROOT / "src").rglob("*.cc")
             if "_test" not in file.name and "ConsoleCall " in file.read_text(encoding="utf-8")
             for call in CONSOLE_CALL.findall(code_of(file))]
    return [f"| {level.lower()} | `{name}` | {f'`{form}`' if form else 'none'} | "
            f"{'change' if audit == 'Change' else 'read'} |" for name, form, level, audit in sorted(found)]


def pages() -> dict[pathlib.Path, str]:
    keys, zookeeper = ROOT / "docs/using/requests.md", ROOT / "docs/using/zookeeper.md"
    paths = [f"| `/v3{path}` | `{method}` |" for method, path in pairs(GATEWAY, "kPaths")]
    made = {ROOT / "docs/reference/formats/layouts.md": layouts_page.page(),
            keys: with_table(keys.read_text(encoding="utf-8"), "| path | gRPC method |", paths)}
    rights = ROOT / "docs/reference/rights.md"
    made[rights] = with_table(rights.read_text(encoding="utf-8"), "| level | call | request | answer | audit log |",
                              call_rows())
    made[rights] = with_table(made[rights], "| level | call | parameters | audit log |", console_rows())
    flags = [f"| `{key}` | `--{flag}` |" for key, flag in pairs(ZOO_CFG, "kZooCfgFlags")]
    losses = [f"| `{key}` | {why} |" for key, why in pairs(ZOO_CFG, "kZooCfgLosses")]
    text = with_table(zookeeper.read_text(encoding="utf-8"), "| key in `zoo.cfg` | flag with the same meaning |", flags)
    return {**made, zookeeper: with_table(text, "| key without effect | because |", losses)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true")
    check = parser.parse_args().check
    for path, text in pages().items():
        if not check:
            path.write_text(text, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != text:
            sys.exit(f"{path.relative_to(ROOT)} is outdated: run tools/declared_pages.py, and review what has changed")


if __name__ == "__main__":
    main()
