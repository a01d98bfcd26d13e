"""The commands as the program declares them. Man pages, completion and the reference page are made from this."""

import dataclasses
import json
import pathlib
import re
import subprocess


@dataclasses.dataclass
class Flag:
    names: list[str]  # with their dashes
    value: str  # empty for a switch
    help: str

    def term(self) -> str:
        return f"{', '.join(self.names)} {self.value}".strip()

    def summary(self) -> str:
        return re.split(r"; | \(", self.help)[0]

    def takes_path(self) -> bool:
        return self.value.rstrip(".") in ("DIR", "FILE", "PATH")

    def choices(self) -> list[str]:
        """The server's flags name theirs only in words, as "a, b or c"."""
        listed = re.fullmatch(r"([\w.]+, )*[\w.]+ or [\w.]+", self.summary())
        return self.value.split("|") if "|" in self.value else re.split(", | or ", listed[0]) if listed else []


@dataclasses.dataclass
class Command:
    name: str
    task: str
    summary: str
    about: str
    example: str
    exit_status: str
    usage: list[str]
    verbs: dict[str, str]  # with their help
    groups: list[tuple[str, list[Flag]]]  # with their headings
    flags: list[Flag]  # worth offering

    def paragraphs(self) -> list[str]:
        return [" ".join(text.split()) for text in self.about.split("\n\n")]

    def takes_file(self) -> bool:
        return any(f"{self.name} FILE" in line for line in self.usage)


def read(*program: str | pathlib.Path) -> list[Command]:
    """In the order of `cairn help`. `program` is the binary, perhaps after an emulator."""
    commands = {}
    for fields in json.loads(subprocess.check_output([*program, "help", "--json"]))["commands"]:
        groups = [(group["heading"], [Flag(**flag) for flag in group["flags"]]) for group in fields["groups"]]
        commands[fields["name"]] = Command(**fields | {
            "exit_status": " ".join(fields["exit_status"].split()),
            "verbs": {verb["names"][0]: verb["help"] for verb in fields["verbs"]}, "groups": groups,
            "flags": [flag for heading, flags in groups if not heading.endswith("without effect") for flag in flags]})
    commands["config"].flags = commands["witness"].flags = commands["server"].flags
    return list(commands.values())
