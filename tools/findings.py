"""The open findings: checks that have failed, each with the seed, plan or input that made it fail."""

import pathlib

FILE = pathlib.Path(__file__).resolve().parent.parent / "tests/hunt/findings.txt"


def lines() -> list[str]:
    return FILE.read_text(encoding="utf-8").splitlines()


def write(text: list[str]) -> None:
    fresh = FILE.with_suffix(".new")
    fresh.write_text("".join(f"{line}\n" for line in text), encoding="utf-8")
    fresh.replace(FILE)


def parse(line: str) -> tuple[str, str]:
    check, _, case = line.strip().partition(" ")
    return check, case.strip()


def read() -> list[tuple[str, str]]:
    """Each check's name and case. The case is empty if the check has no random input."""
    return [parse(line) for line in lines() if line.strip() and not line.startswith("#")]


def add(check: str, case: str) -> None:
    if (check, case) not in read():
        write([*lines(), f"{check} {case}".strip()])


def remove(check: str, case: str) -> None:
    write([line for line in lines() if parse(line) != (check, case)])
