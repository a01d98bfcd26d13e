"""Makes the page of layouts from the functions `Fields` (src/base/fields.h), which read and write the records."""

import pathlib
import re
import textwrap

import cpp_declarations as cpp
from cpp_declarations import ROOT

HEAD = """# Layouts of records

`tools/declared_pages.py` generates this page from the code that reads and writes each record, so a changed format
shows here in review. The [other pages](README.md) say what the records mean, and have the layouts that are coded by
hand.

| notation | bytes |
|---|---|
| `name` | a varint |
| `name:u8`, `u32`, `u64` | a little-endian number |
| `name:flag` | the byte 0 or 1 |
| `string`, `list(T)`, `map(K, V)` | the length as a varint, then the contents |
| `rest(T)` | the same without the length, up to the end of the record |
| `optional(T)` | a flag, then the value if the flag is 1 |
| `Status` | its code as `u8`, then its message as a string |
| `fixed(T)` | the record T, with each number at the width of its type in place of a varint |
| `[a b]` | a tail from a later format, which the writer leaves out while it is unused |
| `name+[a b]` | a varint whose bit 32 says that the tail follows |
| `one of` | the alternative's number as a varint, then that record |
| `values` | the numbers of an enumeration, which is a varint unless its field has a width |
| `...` | the reader ignores what follows |
"""
FIELDS = re.compile(r"void Fields\(auto& ?\w* ?, (?:Is<([\w:]+)> auto|const (\w+))& ?\w* ?\) \{")
TIE = "\0"  # a space at which no line ends
SIMPLE = {"bool": "flag", "string": "string", "string_view": "string", "Status": "Status"}
TEMPLATES = {"vector": "list", "set": "list", "deque": "list", "btree_set": "list", "InlinedVector": "list",
             "map": "map", "btree_map": "map", "optional": "optional", "pair": ""}
DATA_PORT = ROOT / "src/objects/chain"  # its EncodeFields gives all numbers a fixed width
# Variants whose number is written by hand.
COUNTED_FROM_ONE = {("map_commands.cc", "MapCommand"), ("records.cc", "Batch")}
# Fields that a function computes, so that no declaration has their type.
COMPUTED = {"EncodeMap(v.map)": "map:string", "codec::Always(kKind)": "kind:u8",
            "codec::Fixed(lowest.value)": "lowest:u32", "codec::Fixed(highest.value)": "highest:u32"}


class Source:
    """One file with functions `Fields`."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.enums: dict[str, str] = {}  # those that its fields use
        self.record, self.body = "", ""  # of the function that is being read

    def type(self, name: str, fixed: bool) -> str:
        if template := re.fullmatch(r"([\w:]+)<(.*)>", name):
            inner = [self.type(each, fixed) for each in cpp.split(template[2], ",", "<", ">")
                     if not each.isdigit() and each != "std::less<>"]
            if template[1] == "std::variant":
                return f"({one_of(inner)})"
            return f"{TEMPLATES[cpp.last_name(template[1])]}({', '.join(inner)})"
        for record in (f"{self.record}::{name}", name):
            if "::" in record and f"Is<{record}>" in cpp.code_of(self.path):
                return f"fixed({record})" if fixed else record
        name = cpp.last_name(name)
        if name in SIMPLE:
            return SIMPLE[name]
        if number := re.fullmatch(r"u?int(\d+)_t|size_t", name):
            return f"u{number[1] or 64}" if fixed else "varint"
        declared = (rf"using {name} = (?P<alias>[^;]+);|struct {name} : StrongInt<\w+(?:, (?P<strong>\w+))?>|"
                    rf"enum (?:class )?{name} (?:: (?P<base>\w+) )?\{{(?P<values>[^}}]*)|(?:struct|class) {name} [{{:]")
        # An enum within the record hides those of other records.
        own = next(cpp.find(self.path, rf"struct {cpp.last_name(self.record)} \{{"), None)
        nested = own and re.search(declared, cpp.enclosed(own.string, own.end() - 1))
        found = nested or next(cpp.find(self.path, declared))
        if found["values"]:
            if nested:
                name = f"{self.record}::{name}"
            self.enums[name] = ", ".join(value + TIE + each for each, value in cpp.enumerators(found["values"]).items())
            return f"{self.type(found['base'], fixed)}({name})" if fixed else name
        if "StrongInt" in found[0]:
            return self.type(found["strong"] or "uint64_t", fixed)
        if found["alias"] and "variant<" not in found["alias"]:
            return self.type(found["alias"], fixed)
        return f"fixed({name})" if fixed else name

    def declared_type(self, expression: str) -> str | None:
        """Of a member, a local variable or a constant."""
        if not expression.startswith("v."):
            pattern = rf"([\w:]+) {re.escape(expression)} ="
            found = re.search(pattern, self.body) or next(cpp.find(self.path, "constexpr " + pattern), None)
            return found[1] if found else None
        name, having = self.record, set(re.findall(r"\bv\.(\w+)\b(?!\()", self.body))
        for member in expression.split(".")[1:]:
            if not (members := cpp.struct(self.path, name, having | {member})):
                return name if member == "value" else None  # that of a StrongInt
            name, having = members[member], set()
        return name

    def field(self, expression: str) -> str:
        if expression in COMPUTED:
            return COMPUTED[expression]
        forms = ["Fixed"] if self.path.parent == DATA_PORT else []
        while wrapped := re.fullmatch(r"(?:\w+::)?(Fixed|Rest|Loose|Always|AsList)\((.*)\)", expression):
            forms.append(wrapped[1])
            expression = wrapped[2]
        name, fixed = re.sub(r"\bv\.", "", expression), "Fixed" in forms or "Always" in forms
        if (declared := self.declared_type(expression)) is None:
            raise ValueError(f"{self.path}: the type of {expression} in {self.record} is unknown; use a plain member")
        shown = self.type(declared, fixed)
        if "Always" in forms:
            name = next(cpp.find(self.path, rf"{expression} = ([^;]+);"))[1]
            return name if shown == "string" else f"{name}:{shown}"
        return name if shown == "varint" else f"{name}:rest({shown})" if "Rest" in forms else f"{name}:{shown}"

    def fields(self, expressions: list[str]) -> str:
        return " ".join(map(self.field, expressions))

    def statement(self, code: str) -> str:
        """Empty if it neither reads nor writes."""
        if code.startswith("if ("):
            condition = cpp.enclosed(code, 3)
            then = self.statement(code[len(condition) + 6:])
            return then and f"(if {plain(condition)}: {then})"
        if code.startswith("return"):
            return self.statement(code[7:]) or "end"
        if choice := re.fullmatch(r"(.*) \? (io\(.*\)) : (io\(.*\))", code):
            return f"(if {plain(choice[1])}: {self.statement(choice[2])}; else: {self.statement(choice[3])})"
        if not re.search(r"\bio\b(?!\.Check)", code):
            return ""
        match code.partition("(")[0], cpp.split(cpp.enclosed(code, code.index("(")), ","):
            case "io", fields:
                return self.fields(fields)
            case "io.Tail" | "AddedField", [_, *fields]:
                return f"[{self.fields(fields)}]"
            case "ExtendedBy", [_, first, _, *fields]:
                return f"{self.field(first)}+[{self.fields(fields)}]"
            case "io.SkipRest", []:
                return "..."
        raise ValueError(f"{self.path}: teach {__file__} this statement: {code}")

    def layouts(self) -> list[str]:
        code, records = cpp.code_of(self.path), []
        for found in FIELDS.finditer(code):
            self.record, self.body = found[1] or found[2], cpp.enclosed(code, found.end() - 1)
            if self.record != "NonZero":  # a check, and no record
                parts = filter(None, map(self.statement, cpp.split(self.body, ";")))
                records.append((self.record, " ".join(parts) or "nothing"))
        for found in cpp.find(self.path, r"using (\w+) = std::variant<([^;]+)>;"):
            names = cpp.split(found[2], ",", "<", ">")
            own = {name for name, _ in records}
            if sum(re.sub(r".*[:<]|>", "", name) in own for name in names) > len(names) * 0.6:
                first = 1 if (self.path.name, found[1]) in COUNTED_FROM_ONE else 0
                records.insert(0, (found[1], one_of([self.type(name, False) for name in names], first)))
        records += [(name, f"values {values}") for name, values in self.enums.items()]
        width = max(len(name) for name, _ in records)
        return [textwrap.fill(f"{name:{width}} = {layout}", 119, subsequent_indent=" " * (width + 3)).replace(TIE, " ")
                for name, layout in records]


def one_of(names: list[str], first: int = 0) -> str:
    return "one of " + ", ".join(f"{number}{TIE}{name}" for number, name in enumerate(names, first))


def plain(condition: str) -> str:
    return re.sub(r"\bv\.|\w+::|\bk(?=[A-Z])", "", condition)


def page() -> str:
    lines, module = [HEAD], ""
    for path in sorted(ROOT.glob("src/**/*.[hc]*")):
        relative = path.relative_to(ROOT)
        if path.stem.endswith("_test") or b"void Fields(" not in path.read_bytes():
            continue
        if FIELDS.search(cpp.code_of(path)):
            if module != (module := relative.parts[2 if relative.parts[1] in ("services", "operations") else 1]):
                lines.append(f"## {module.capitalize()}\n")
            lines += [f"[{relative}](../../../{relative})\n", "```text", *Source(path).layouts(), "```\n"]
    return "\n".join(lines)
