"""Man pages: cairn(1), and one for each command that has a help of its own."""

import re

from help_text import Command, Item, Paragraph

FILES = [
    Item("/etc/cairn.yml", "the settings of the systemd service"),
    Item("/etc/cairn/data-node.token", "the token of the service cairn-data-node"),
    Item("/etc/cairn/worker.token", "the token of the service cairn-worker"),
    Item("/var/lib/cairn", "the data; it stays when the package is removed or purged"),
    Item("/usr/share/cairn", "example settings, alert rules for Prometheus, and a board for Grafana"),
    Item("/usr/share/doc/cairn/docs", "the manual; begin with README.md"),
]


def roff(text: str) -> str:
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    return r"\&" + re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text)


def title(command: Command) -> str:
    return f"cairn-{command.name}".rstrip("-")


def block_lines(block: Item | Paragraph) -> list[str]:
    if isinstance(block, Item):
        return [".TP", roff(f"`{block.term}`"), roff(block.text)]
    if re.fullmatch(r"[^.]{1,70}:", block.text):
        return [".SS " + roff(block.text.removesuffix(":"))]
    return [".PP", roff(block.text)]


def page(command: Command, see_also: list[str], version: str, date: str) -> str:
    lines = [f'.TH {title(command).upper()} 1 {date} "Cairn {version}" "Cairn manual"', ".nh", ".ad l",
             ".SH NAME", rf"{title(command)} \- {roff(command.summary.replace('`', ''))}",
             ".SH SYNOPSIS", "\n.br\n".join(roff(f"`{line}`") for line in command.usage), ".SH DESCRIPTION"]
    ending = []
    for block in command.blocks:
        if block.text.startswith("Exit status: "):
            ending = [".SH EXIT STATUS", roff(block.text.removeprefix("Exit status: "))]
        else:
            lines += block_lines(block)
    if not command.name:
        ending += [".SH FILES", *(line for item in FILES for line in block_lines(item))]
    return "\n".join([*lines, *ending, ".SH SEE ALSO", roff(", ".join(f"`{name}`(1)" for name in see_also)), ""])


def pages(program: Command, commands: list[Command], version: str, date: str) -> dict[str, str]:
    """By the name of their files."""
    result = {title(command): page(command, ["cairn"], version, date) for command in commands if command.usage}
    result["cairn"] = page(program, [*result, "etcdctl"], version, date)
    return {f"{name}.1": text for name, text in result.items()}
