#!/usr/bin/env python3
"""Types the examples of the manual into a terminal, as they are written. Each row of EXAMPLES gets its own `./x run`.

    manual_test.py [--show] [--twice] [PAGE...]

- All blocks that begin with ```bash are typed, into one interactive bash for each row. Each such block needs a row.
- A line that ends with `./x run` starts the cluster. A row without one begins with PRELUDE.
- Each command must succeed, unless the comment on its line begins with `fails`.
- Text in double quotes in that comment must be on the screen afterwards.
- A block ```output has lines that the block before it must have printed, in this order. In them a number stands for any
  number, and `...` for any text.
- Other blocks are left alone, such as drawings in ```text.

The shell has its own network with only a loopback, and its own mounts and processes. That needs root.
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import pty
import re
import select
import subprocess
import sys
import tempfile
import termios
import time
import typing
import unittest

import mounts
import needs
from cluster import BINARY, INHERITED, PATIENCE_S, ROOT
from jobs_workers import why_no_sandbox

needs.file("awscli", "/usr/bin/aws")
needs.program("curl", "curl")
needs.program("iproute2", "ip")
needs.program("sqlite3", "sqlite3")
needs.file("zookeeper", "/usr/share/zookeeper/bin/zkCli.sh")


class Example(typing.NamedTuple):
    page: str
    heading: str = ""  # only this section, with its subsections
    result: str = ""  # a command that prints a line which the example must have shown too

    def text(self):
        text = (ROOT / self.page).read_text(encoding="utf-8")
        return section_of(text, self.heading) if self.heading else text


# The longest comes first, because the others run beside it.
EXAMPLES = [
    Example("docs/using/course.md"),
    Example("README.md", result="wc -w <README.md"),
    Example("docs/using/jobs.md", "A first job"),
    Example("docs/using/mount.md"),
    Example("docs/using/survive.md", "cairn pair"),
    Example("docs/using/requests.md"),
    Example("docs/using/survive.md", "cairn run"),
    Example("docs/using/s3.md"),
    Example("docs/using/sqlite.md"),
    Example("docs/using/zookeeper.md"),
]
# Most examples do not repeat a failed call. So a busy machine must cause neither an election nor a timeout.
LONG_TIMEOUTS = {"ETCD_ELECTION_TIMEOUT": "5000", "ETCDCTL_DIAL_TIMEOUT": "60s", "ETCDCTL_COMMAND_TIMEOUT": "60s"}
# etcdctl reads that variable too late for most commands.
ETCDCTL = 'etcdctl() { env -u ETCDCTL_COMMAND_TIMEOUT etcdctl --command-timeout=60s "$@"; }'
PRELUDE = """```bash
./x run
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379
. data/s3.env
```
"""
BLOCK = re.compile(r"^```(bash|output)\n(.*?)^```", re.MULTILINE | re.DOTALL)
START = re.compile(r"^((?:\w+=\S+ )*\./x run)(?: +# .*)?$", re.MULTILINE)
IN_BACKGROUND = (r"\1 </dev/null >run.log 2>&1 & disown; "
                 r"until grep -qs 'Talk to the cluster' run.log || ! kill -0 $!; do sleep 0.1; done; kill -0 $!")
# The real one would compile.
X = f'#!/bin/sh\n[ "$1" = run ] && shift && exec python3 -B "{ROOT}/tools/run_cluster.py" "$@"\n'
# The prompt tells the last exit status, and whether any earlier part of the command has failed.
SET_PROMPT = r"trap _failed=+ ERR; PROMPT_COMMAND='_status=$?$_failed _failed='; PS2= PS1='\036$_status\037'"
PROMPT = re.compile(rb"\x1e(\d+\+?)\x1f")


def section_of(text, heading):
    headings = [m for m in re.finditer(r"^```(?s:.*?)^```|^(#+) (.*)", text, re.MULTILINE) if m[1]]
    found = [m for m in headings if m[2] == heading]
    assert len(found) == 1, f'the page has {len(found)} headings "{heading}"'
    start, level = found[0].start(), len(found[0][1])
    return text[start:next((m.start() for m in headings if m.start() > start and len(m[1]) <= level), None)]


def screen_of(output):
    """What stays visible of the output. The shell's notices of jobs are left out, because they quote commands."""
    lines = []
    for written in output.split("\n"):
        line, column = "", 0
        for part in re.split(r"(\r|\x1b\[[\d;?]*[A-Za-z])", written):
            if part == "\r":
                column = 0
            elif part in ("\x1b[K", "\x1b[J"):
                line = line[:column]
            elif not part.startswith("\x1b["):
                line, column = line[:column] + part + line[column + len(part):], column + len(part)
        if not re.match(r"\[\d+\][ +-]", line):
            lines.append(line.rstrip())
    return "\n".join(lines)


def commands_of(block):
    command = ""
    for line in block.splitlines(keepends=True):
        if not command and line.strip()[:1] in ("", "#"):
            continue
        command += line
        if not line.endswith("\\\n") and not subprocess.run(["bash", "-nc", command], capture_output=True).stderr:
            yield command.strip()
            command = ""
    assert not command, f"this command does not end: {command}"


def check_command(command, failed, output):
    comment = "".join(re.findall(r"\s# (.*)\Z", command))
    assert failed == comment.startswith("fails"), f"it has {'failed' if failed else 'succeeded'}: {command}"
    for text in re.findall('"(.*?)"', comment):
        assert re.search(rf"(?<!\w){re.escape(text)}(?!\w)", output), f'it has not printed "{text}": {command}'


def check_lines(expected, output):
    def plain(line):
        return re.sub(r"\b\d+\b", "0", " ".join(line.split()))
    printed = map(plain, output.splitlines())
    for line in filter(None, expected.splitlines()):
        pattern = ".*".join(map(re.escape, re.split(r" ?\.\.\. ?", plain(line))))
        assert any(re.fullmatch(pattern, each) for each in printed), f"this line was not printed: {line}"


class Terminal:
    """A shell in a folder that looks like the repository after a build."""

    def __init__(self, folder):
        self.folder, self.typed = folder, []
        (folder / "build").mkdir()
        (folder / "build/release").symlink_to(BINARY.resolve().parent)
        for name in ("README.md", "docs", "examples"):
            (folder / name).symlink_to(ROOT / name)
        (folder / "x").write_text(X)
        (folder / "x").chmod(0o755)
        environment = {**INHERITED, **LONG_TIMEOUTS, "PATH": "/usr/bin:/usr/sbin:/usr/share/zookeeper/bin",
                       "LANG": "C.UTF-8", "TERM": "xterm", "PAGER": "cat", "HOME": folder, "TMPDIR": folder,
                       "AWS_EC2_METADATA_DISABLED": "true"}
        self.master, device = pty.openpty()
        termios.tcsetwinsize(device, (40, 120))
        # Without the echo, a command's own comment cannot pass for its output.
        self.shell = subprocess.Popen(
            ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
             "ip link set lo up && stty -echo && setsid --ctty --wait bash --norc --noediting -i; exit"],
            cwd=folder, env=environment, stdin=device, stdout=device, stderr=device)
        os.close(device)

    def close(self):
        with self.shell:
            self.shell.kill()
        os.close(self.master)

    def type(self, command):
        """Returns whether any part of it has failed, and what it has left on the screen."""
        began, received = time.monotonic(), b""
        os.write(self.master, f"{START.sub(IN_BACKGROUND, command)}\n".encode())
        with contextlib.suppress(OSError):  # the shell has ended
            while not PROMPT.search(received) and time.monotonic() < began + PATIENCE_S:
                if select.select([self.master], [], [], 1)[0]:
                    received += os.read(self.master, 65536)
        prompt, output = PROMPT.search(received), screen_of(PROMPT.sub(b"", received).decode(errors="replace"))
        self.typed.append(f"[{time.monotonic() - began:.1f} s] $ {command}\n{output[-3000:]}".rstrip() + "\n")
        assert prompt, f"it has not come back: {command}"
        return prompt[1] != b"0", output

    def type_block(self, block):
        printed = ""
        for command in commands_of(block):
            failed, output = self.type(command)
            check_command(command, failed, output)
            printed += output + "\n"
        return printed

    def follow(self, text, result="", times=1):
        screens = []
        for kind, block in BLOCK.findall(text):
            if kind == "bash":
                screens += [self.type_block(block) for _ in range(1 if START.search(block) else times)]
            else:
                for screen in screens[-times:]:
                    check_lines(block, screen)
        if result:
            line = self.type_block(result).strip()
            assert line and line in "".join(screens).splitlines(), f"no line shows the result {line}"


@contextlib.contextmanager
def new_terminal():
    with tempfile.TemporaryDirectory(prefix="cairn-manual-", ignore_cleanup_errors=True) as folder, \
            contextlib.closing(Terminal(pathlib.Path(folder))) as terminal:
        terminal.type(f"{ETCDCTL}; {SET_PROMPT}")
        yield terminal


def failure_of(example):
    """None if it works."""
    text = example.text()
    if not any(START.search(block) for _, block in BLOCK.findall(text)):
        text = PRELUDE + text
    with new_terminal() as terminal:
        try:
            return terminal.follow(text, example.result, 2 if options.twice else 1)
        except AssertionError as error:
            logs = [f"--- {log.name}\n{log.read_text(errors='replace')[-1500:]}"
                    for log in (*terminal.folder.glob("run.log"), *terminal.folder.glob("data/m?.log"))]
            return "".join([f"{error}\n", *terminal.typed[-8:], *logs])
        finally:
            if options.show:
                print("".join(terminal.typed), flush=True)


class Table(unittest.TestCase):
    def test_each_block_of_the_manual_is_in_one_row(self):
        def blocks(text):
            return [block for kind, block in BLOCK.findall(text) if kind == "bash"]
        self.assertEqual([example for example in EXAMPLES if not blocks(example.text())], [])
        for page in (ROOT / "README.md", *ROOT.glob("docs/**/*.md")):
            typed = [block for example in EXAMPLES if ROOT / example.page == page for block in blocks(example.text())]
            self.assertCountEqual(typed, blocks(page.read_text(encoding="utf-8")), f"see the rows of {page}")

    def test_a_section_has_its_subsections_and_ends_before_the_next(self):
        section = "## B\n```bash\n# C\n```\n### D\n"
        self.assertEqual(section_of(f"# A\n{section}## C\nend", "B"), section)
        self.assertEqual(section_of(f"# A\n{section}## C\nend", "C"), "## C\nend")


class Manual(unittest.TestCase):
    def setUp(self):
        if why_not:
            self.skipTest(why_not)

    def test_wrong_examples_are_found(self):
        right = '```bash\nx="a\n12 b c"\nfalse  # fails\necho "$x"  # "12"\n```\n```output\na\n7 ... c\n```'
        with new_terminal() as terminal:
            terminal.follow(right)
            for old, new in (("  # fails", "; true"), ("false", "true"), ('"12"', '"1"'), ("... c", "c"),
                             ("... c", "...\na"), ('c"', "c")):
                with self.subTest(new), self.assertRaises(AssertionError):
                    terminal.follow(right.replace(old, new))

    def test_results_are_read_from_the_screen_of_a_terminal(self):
        right = "```bash\ntest -t 0 -a -t 1 -a -t 2 && printf 'a bar\\r\\033[K12\\n' >/dev/tty\n```"
        with new_terminal() as terminal:
            terminal.follow(right, "echo 12")
            for old, new in ((r"\r", ""), (r"\033[K", ""), ("12", "13")):
                with self.subTest(old), self.assertRaises(AssertionError):
                    terminal.follow(right.replace(old, new), "echo 12")

    def test_pages(self):
        wanted = [page.resolve() for page in options.pages]
        examples = [example for example in EXAMPLES if not wanted or ROOT / example.page in wanted]
        self.assertTrue(examples, "EXAMPLES has none of these pages")
        with concurrent.futures.ThreadPoolExecutor(4) as threads:  # they mostly wait
            for example, failure in zip(examples, threads.map(failure_of, examples)):
                with self.subTest(f"{example.page} {example.heading}"):
                    assert not failure, failure


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--show", action="store_true", help="print each command with its output")
    parser.add_argument("--twice", action="store_true", help="type each block twice, as the course allows")
    parser.add_argument("pages", nargs="*", type=pathlib.Path)
    options = parser.parse_args()
    why_not = mounts.isolate(more=["--net"]) or why_no_sandbox()
    unittest.main(argv=sys.argv[:1], verbosity=2)
