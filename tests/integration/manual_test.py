#!/usr/bin/env python3
"""Types the examples of the manual into a shell, as they are written. Each page gets a `./x run` of its own.

    manual_test.py [--show] [PAGE...]

- All blocks that begin with ```bash are typed, into one bash for each page. Other blocks are left alone.
- A line that ends with `./x run` starts the cluster. A page without one begins with PRELUDE.
- Each command must succeed, unless the comment on its line begins with `fails`.
- Text in double quotes in that comment must be in its output.
- A block ```text has lines that the block before it must have printed, in this order. In them a number stands for any
  number, and `...` for any text.

The shell has its own network with only a loopback, and its own mounts and processes. That needs root.
"""

import argparse
import concurrent.futures
import contextlib
import pathlib
import re
import select
import subprocess
import sys
import tempfile
import time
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

PRELUDE = """```bash
./x run
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379
. data/s3.env
```
"""
BLOCK = re.compile(r"^```(bash|text)\n(.*?)^```", re.MULTILINE | re.DOTALL)
START = re.compile(r"^((?:\w+=\S+ )*\./x run)(?: +# .*)?$", re.MULTILINE)
IN_BACKGROUND = (r"\1 >run.log 2>&1 & disown; "
                 r"until grep -qs 'Talk to the cluster' run.log || ! kill -0 $!; do sleep 0.1; done; kill -0 $!")
# The real one would compile.
X = f'#!/bin/sh\n[ "$1" = run ] && shift && exec python3 -B "{ROOT}/tools/run_cluster.py" "$@"\n'


def commands_of(block):
    command = ""
    for line in block.splitlines(keepends=True):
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
        environment = {**INHERITED, "PATH": "/usr/bin:/usr/sbin:/usr/share/zookeeper/bin", "LANG": "C.UTF-8",
                       "HOME": folder, "TMPDIR": folder, "AWS_EC2_METADATA_DISABLED": "true"}
        self.shell = subprocess.Popen(
            ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
             "ip link set lo up && bash; exit"],
            cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            text=True, bufsize=1)

    def close(self):
        with self.shell:
            self.shell.kill()

    def type(self, command):
        """Returns whether any part of it has failed, and its output."""
        file, began = self.folder / f".output-{len(self.typed)}", time.monotonic()
        self.shell.stdin.write(f"_status=ok; trap _status=failed ERR; {{ :\n{START.sub(IN_BACKGROUND, command)}\n"
                               f"}} </dev/null &>'{file}'; echo $? $_status\n")
        status = select.select([self.shell.stdout], [], [], PATIENCE_S)[0] and self.shell.stdout.readline()
        output = file.read_text(errors="replace")
        self.typed.append(f"[{time.monotonic() - began:.1f} s] $ {command}\n{output[-3000:]}".rstrip() + "\n")
        assert status, f"it has not come back: {command}"
        return status != "0 ok\n", output

    def follow(self, text):
        printed = ""
        for kind, block in BLOCK.findall(text):
            if kind == "text":
                check_lines(block, printed)
                continue
            printed = ""
            for command in commands_of(block):
                failed, output = self.type(command)
                check_command(command, failed, output)
                printed += output


@contextlib.contextmanager
def new_terminal():
    with tempfile.TemporaryDirectory(prefix="cairn-manual-", ignore_cleanup_errors=True) as folder, \
            contextlib.closing(Terminal(pathlib.Path(folder))) as terminal:
        yield terminal


def failure_of(text):
    """None if all examples work."""
    with new_terminal() as terminal:
        try:
            return terminal.follow(text)
        except AssertionError as error:
            logs = [f"--- {log.name}\n{log.read_text(errors='replace')[-1500:]}"
                    for log in (*terminal.folder.glob("run.log"), *terminal.folder.glob("data/m?.log"))]
            return "".join([f"{error}\n", *terminal.typed[-8:], *logs])
        finally:
            if options.show:
                print("".join(terminal.typed), flush=True)


def try_page(page):
    text = page.read_text(encoding="utf-8")
    if not any(START.search(block) for _, block in BLOCK.findall(text)):
        text = PRELUDE + text
    # Examples do not repeat a call that an election has interrupted, and a busy machine causes elections.
    if failure := failure_of(text):
        print(f"{page} gets a second try, because {failure}", file=sys.stderr)
        failure = failure_of(text)
    return failure


class Manual(unittest.TestCase):
    def setUp(self):
        if why_not:
            self.skipTest(why_not)

    def test_wrong_examples_are_found(self):
        right = '```bash\nx="a\n12 b c"\nfalse  # fails\necho "$x"  # "12"\n```\n```text\na\n7 ... c\n```'
        with new_terminal() as terminal:
            terminal.follow(right)
            for old, new in (("  # fails", "; true"), ("false", "true"), ('"12"', '"1"'), ("... c", "c"),
                             ("... c", "...\na"), ('c"', "c")):
                with self.subTest(new), self.assertRaises(AssertionError):
                    terminal.follow(right.replace(old, new))

    def test_pages(self):
        pages = [page for page in options.pages if "\n```bash\n" in page.read_text(encoding="utf-8")]
        self.assertTrue(pages, "no page has a block that begins with ```bash")
        with concurrent.futures.ThreadPoolExecutor(2) as threads:  # they mostly wait
            for page, failure in zip(pages, threads.map(try_page, pages)):
                with self.subTest(page.name):
                    assert not failure, failure


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--show", action="store_true", help="print each command with its output")
    parser.add_argument("pages", nargs="*", type=pathlib.Path,
                        default=[ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))])
    options = parser.parse_args()
    why_not = mounts.isolate(more=["--net"]) or why_no_sandbox()
    unittest.main(argv=sys.argv[:1], verbosity=2)
