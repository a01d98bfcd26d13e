"""Finds structs, enums, aliases and constants in our C++ sources, for the generated pages of the manual.

This is no compiler. It relies on the form that clang-format gives the tree, and needs no build.
"""

import functools
import pathlib
import re
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent


@functools.cache
def code_of(path: pathlib.Path) -> str:
    """Without comments, and on one line."""
    return " ".join(re.sub(r"(?<!\S)//.*|/\*\w*=?\*/", "", path.read_text(encoding="utf-8")).split())


@functools.cache
def visible_from(path: pathlib.Path) -> list[pathlib.Path]:
    """The file and all that it includes, nearest first."""
    files = [path]
    for file in files:
        included = (ROOT / name for name in re.findall(r'#include "(src/[^"]+)"', code_of(file)))
        files += [each for each in included if each not in files]
    return files


def enclosed(code: str, opening: int) -> str:
    """The text between the bracket at this position and its partner."""
    depth = 0
    for at in range(opening, len(code)):
        depth += (code[at] in "({") - (code[at] in ")}")
        if depth == 0:
            return code[opening + 1:at]
    raise ValueError(f"a bracket stays open: {code[opening:opening + 60]}")


def split(text: str, separator: str, opening: str = "({", closing: str = ")}") -> list[str]:
    """Splits only outside of brackets."""
    parts, depth = [""], 0
    for letter in text:
        depth += (letter in opening) - (letter in closing)
        if letter == separator and depth == 0:
            parts.append("")
        else:
            parts[-1] += letter
    return [part.strip() for part in parts if part.strip()]


def find(path: pathlib.Path, pattern: str) -> Iterator[re.Match[str]]:
    for file in visible_from(path):
        yield from re.finditer(pattern, code_of(file))


def last_name(name: str) -> str:
    return name.rpartition("::")[2]


def members_in(body: str) -> dict[str, str]:
    """The type of each data member."""
    body = body.replace(" = {}", "")
    while (opening := body.find("{")) >= 0:
        body = body[:opening] + ";" + body[opening + len(enclosed(body, opening)) + 2:]
    members: dict[str, str] = {}
    for declaration in body.split(";"):
        first, *others = split(re.sub(r" =[^,]*|\b(public|private): ", "", declaration), ",", "<(", ">)") or [""]
        if found := re.fullmatch(r"([\w:<>, ]+) (\w+)", first):
            members |= {name: found[1] for name in (found[2], *others)}
    return members


def struct(path: pathlib.Path, name: str, having: set[str]) -> dict[str, str]:
    """The members of the nearest struct of this name. Namespaces may share a name, so it must have these members."""
    for found in find(path, rf"(?:struct|class) (?:\w+::)*{last_name(name)} (?:: (?:public )?([\w:]+) )?\{{"):
        members = members_in(enclosed(found.string, found.end() - 1))
        if found[1]:
            members |= struct(path, found[1], set())
        if having <= members.keys():
            return members
    return {}


def enumerators(body: str) -> dict[str, str]:
    """The value of each, by its name without the `k`."""
    values, value = {}, "-1"
    for each in split(body, ","):
        name, _, given = each.partition(" = ")
        value = given or str(int(value, 0) + 1)
        values[name.removeprefix("k")] = value
    return values


def pairs(path: pathlib.Path, table: str) -> list[tuple[str, str]]:
    """The rows of a constant table whose rows are two strings."""
    code = code_of(path).replace('" "', "")
    return re.findall(r'\{"([^"]*)", "([^"]*)"\}', enclosed(code, code.index("{", code.index(table))))
