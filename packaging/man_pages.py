"""Man pages: cairn(1), and one for each command."""

import itertools
import re
from collections.abc import Iterable

from commands import Command

FILES = [
    ("/etc/cairn.yml", "the settings of the systemd service"),
    ("/etc/cairn/data-node.token", "the token of the service cairn-data-node"),
    ("/etc/cairn/worker.token", "the token of the service cairn-worker"),
    ("/var/lib/cairn", "the data; it stays when the package is removed or purged"),
    ("/usr/share/cairn", "example settings, alert rules for Prometheus, and a board for Grafana"),
    ("/usr/share/doc/cairn/docs", "the manual; begin with README.md"),
]


def roff(text: str) -> str:
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    return r"\&" + re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text)


def items(pairs: Iterable[tuple[str, str]]) -> list[str]:
    return [line for term, text in pairs for line in (".TP", roff(f"`{term}`"), roff(text))]


def page(title: str, summary: str, usage: list[str], body: list[str], see_also: list[str], footer: str) -> str:
    # Justified lines would have wide gaps beside long flags. groff 1.23 resets `.ad` from AD at each paragraph.
    return "\n".join([f'.TH {title.upper()} 1 {footer} "Cairn manual"', ".nh", ".ad l", ".ds AD l",
                      ".SH NAME", rf"{title} \- {roff(summary.replace('`', ''))}",
                      ".SH SYNOPSIS", "\n.br\n".join(roff(f"`{line}`") for line in usage), ".SH DESCRIPTION", *body,
                      ".SH SEE ALSO", roff(", ".join(f"`{name}`(1)" for name in see_also)), ""])


def body_of(command: Command) -> list[str]:
    lines = [line for text in command.paragraphs() for line in (".PP", roff(text))] + items(command.verbs.items())
    for heading, flags in command.groups:
        lines += [".SS " + roff(heading), *items((flag.term(), flag.help) for flag in flags)]
    return [*lines, ".SH EXAMPLE", "\n.br\n".join(map(roff, command.example.splitlines())),
            ".SH EXIT STATUS", roff(command.exit_status)]


def pages(commands: list[Command], version: str, date: str) -> dict[str, str]:
    """By the name of their files."""
    footer = f'{date} "Cairn {version}"'
    result = {f"cairn-{c.name}": page(f"cairn-{c.name}", c.summary, c.usage, body_of(c), ["cairn"], footer)
              for c in commands}
    body = [line for task, some in itertools.groupby(commands, lambda c: c.task)
            for line in (".SS " + roff(task), *items((c.name, c.summary) for c in some))]
    result["cairn"] = page("cairn", "replicated storage that speaks etcd's API, ZooKeeper and S3", ["cairn COMMAND"],
                           [*body, ".SH FILES", *items(FILES)], [*result, "etcdctl"], footer)
    return {f"{name}.1": text for name, text in result.items()}
