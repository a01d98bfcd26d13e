"""Reads the help of the program. Man pages and completion are made from it, so they cannot fall behind."""

import dataclasses
import pathlib
import re
import subprocess


@dataclasses.dataclass
class Item:
    """A line that is indented by two, with its explanation beside or below it."""
    term: str
    text: str


@dataclasses.dataclass
class Paragraph:
    text: str


@dataclasses.dataclass
class Flag:
    name: str  # without dashes
    text: str
    takes_value: bool
    takes_path: bool
    choices: list[str]
    dashes: str  # Hadoop's options have one

    def written(self) -> str:
        return self.dashes + self.name


@dataclasses.dataclass
class Command:
    name: str  # empty for the program itself
    summary: str
    usage: list[str]
    blocks: list[Item | Paragraph]
    flags: list[Flag]

    def verbs(self) -> list[str]:
        """The words that may follow its name, as in `cairn store ls`."""
        return [found[1] for line in self.usage if (found := re.match(f"cairn {self.name} ([a-z]+) ", line))]

    def takes_file(self) -> bool:
        return any(f"{self.name} FILE" in line for line in self.usage)


def first_clause(text: str) -> str:
    return re.split(r"; | \(", text)[0]


def read_blocks(text: str) -> list[Item | Paragraph]:
    blocks: list[Item | Paragraph] = []
    after_gap = True
    for line in text.splitlines():
        if re.match(r"  \S", line):
            term, _, explanation = line.strip().partition("  ")
            blocks.append(Item(term, explanation.strip()))
        elif line and not after_gap and (line.startswith(" ") or isinstance(blocks[-1], Paragraph)):
            blocks[-1].text = f"{blocks[-1].text} {line.strip()}".strip()
        elif line:
            blocks.append(Paragraph(line.strip()))
        after_gap = not line
    return blocks


def read_flags(blocks: list[Item | Paragraph], with_defaults: bool) -> list[Flag]:
    """`with_defaults`: the server's flags show their defaults. Others show a word, such as DIR, for their value."""
    flags = []
    for block in blocks:
        if isinstance(block, Paragraph) and block.text.endswith("without effect:"):
            break
        if not isinstance(block, Item) or not block.term.startswith("-"):
            continue
        pattern = r"(--)([a-z0-9-]+)" if "--" in block.term else r"^(-)([A-Za-z]+)"
        for dashes, name, value in re.findall(pattern + r"(?:[= ]([^-\s]\S*))?", block.term):
            takes_value = value not in ("true", "false") if with_defaults else bool(value)
            takes_path = value.rstrip(",") in ("DIR", "FILE", "PATH") or name.endswith(("-dir", "-file", "disk"))
            listed = re.fullmatch(r"([\w.]+, )*[\w.]+ or [\w.]+", first_clause(block.text))
            choices = re.split(", | or ", listed[0]) if listed else []
            flags.append(Flag(name, first_clause(block.text), takes_value, takes_path, choices, dashes))
    return flags


def read_command(binary: pathlib.Path, name: str, summary: str) -> Command:
    head, _, body = subprocess.check_output([binary, "help", name], text=True).partition("\n\n")
    usage = re.split(r" (?=cairn )", " ".join(head.removeprefix("usage:").split()))
    if not any(line.startswith(f"cairn {name}") for line in usage):  # several commands may share a help
        return Command(name, summary, [], [], [])  # it has no help of its own
    blocks = read_blocks(body)
    return Command(name, summary, usage, blocks, read_flags(blocks, with_defaults=name == "server"))


def read(binary: pathlib.Path) -> tuple[Command, list[Command]]:
    """The program, and its commands."""
    program = read_command(binary, "", "replicated key-value store that speaks the etcd v3 API")
    summaries = {item.term.split()[0]: first_clause(item.text) for item in program.blocks if isinstance(item, Item)}
    commands = {name: read_command(binary, name, summary) for name, summary in summaries.items()}
    commands["config"].flags = commands["witness"].flags = commands["server"].flags
    return program, list(commands.values())
