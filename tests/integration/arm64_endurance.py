#!/usr/bin/env python3
"""Runs the build for arm64 under qemu-user, on an x86 machine. It needs root and Linux 6.7.

  units    the unit tests
  data     members for arm64 open the recorded data of every release
  cluster  members of both kinds form a cluster with all services, and are killed in turn

Clients, mounts and workers stay x86 programs. qemu keeps x86's strict order of memory, so only a real machine can show
a race that needs a weaker one.
"""

import argparse
import contextlib
import os
import pathlib
import platform
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import contents
import mounts
from cluster import BINARY, ROOT, Cluster, wait_for
from writer import Writer

import local_cluster  # cluster.py has put it on the path

BUILD = ROOT / "build/arm64"
# The program that ships. With large pages, the other one would crash in Debian's shared libraries: unlike Linux, qemu
# does not map the rest of a page in which a file ends.
PROGRAM = BUILD / "shipped/cairn"
SYSROOT = ROOT / "build/sysroot-arm64/root"
STEPS = ("units", "data", "cluster")
# The header of an ELF program for arm64, and the bits of it that count.
MAGIC = r"\x7fELF\x02\x01\x01" + r"\x00" * 9 + r"\x02\x00\xb7\x00"
MASK = r"\xff" * 7 + r"\x00" + r"\xff" * 8 + r"\xfe\xff\xff\xff"
# Unit tests that cannot pass under qemu, each with its reason.
NOT_EMULATED = {
    "ReplayedChild.*": "it preloads our library into /bin/sh, which is an x86 program here",
}


@contextlib.contextmanager
def emulation(page_size):
    """Gives the start of a command. Whatever runs behind it may start programs for arm64: the kernel calls qemu.

    A script around the binary would not do, because members restart themselves. The machine's own table of
    interpreters stays as it is, because each user namespace can have its own.
    """
    with tempfile.TemporaryDirectory(prefix="cairn-arm64-") as folder:
        qemu, table = pathlib.Path(folder, "qemu"), pathlib.Path(folder, "table")
        table.mkdir()
        # Unlike Linux, qemu maps only 4 KiB of the loader's last page. glibc would put the variables of the first
        # thread into the rest, unless they are too large for it.
        pages = f"-p {page_size} -E GLIBC_TUNABLES=glibc.rtld.optional_static_tls={page_size}" if page_size else ""
        qemu.write_text(f'#!/bin/sh\nexec /usr/bin/qemu-aarch64 -L {shlex.quote(str(SYSROOT))} {pages} "$@"\n')
        qemu.chmod(0o755)
        # Only a process outside may give the namespace all users, so the shell waits for that. The table lasts until
        # the shell's input ends.
        script = f"""echo; read -r _; mount -t binfmt_misc binfmt_misc {table}
                     printf %s ':arm64:M::{MAGIC}:{MASK}:{qemu}:' >{table}/register; echo; cat"""
        with subprocess.Popen(["unshare", "--user", "--mount", "sh", "-ec", script], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as holder:
            if not holder.stdout.readline():
                sys.exit("this needs user namespaces")
            for name in ("uid_map", "gid_map"):
                pathlib.Path(f"/proc/{holder.pid}/{name}").write_text("0 0 4294967295")
            print(file=holder.stdin, flush=True)
            if not holder.stdout.readline():
                sys.exit("this needs Linux 6.7 or later, with binfmt_misc")
            yield ["nsenter", f"--user=/proc/{holder.pid}/ns/user"]


def members_on_arm64(emulated, names):
    """A context in which the members with these names run the program for arm64."""
    spawn = local_cluster.Process.spawn

    def spawn_chosen(member, command, **options):
        if member.name in names:
            assert str(BINARY) in map(str, command), command
            command = [*emulated, *(str(PROGRAM) if str(word) == str(BINARY) else word for word in command)]
        spawn(member, command, **options)
    return unittest.mock.patch.object(local_cluster.Process, "spawn", spawn_chosen)


class Mixed(unittest.TestCase):
    def test_all_members_hold_the_same_whoever_leads(self):
        with Cluster() as members:
            with Writer(members.members, threads=2) as writer:
                for member in members.members:
                    before = writer.count()
                    wait_for(lambda count=before: writer.count() > count + 100, "writes", explain=members.logs)
                    members.check_works_without(member, member.name)
            kept = members.get_prefix("w/")
            self.assertEqual([key for key, value in writer.acknowledged.items() if kept.get(key) != value], [])
            revision = int(members.members[0].post("/v3/kv/range", {"key": "eA=="})["header"]["revision"])
            members.wait_level()
            self.assertEqual(len({contents.hash_at(member, revision) for member in members.members}), 1)


def passes(emulated, names, *classes):
    print(f"on arm64: {', '.join(names)}", flush=True)
    suite = unittest.TestSuite(map(unittest.defaultTestLoader.loadTestsFromTestCase, classes))
    PROGRAM.parent.mkdir(exist_ok=True)
    for name in ("cairn", "cairn-convert"):
        shutil.copy(BUILD / f"{name}-portable", PROGRAM.with_name(name))
    with members_on_arm64(emulated, names):
        return unittest.TextTestRunner(verbosity=2).run(suite).wasSuccessful()


def units(emulated, options):
    for pattern, reason in NOT_EMULATED.items():
        print(f"left out: {pattern}, because {reason}", flush=True)
    return subprocess.run([*emulated, "ctest", "--test-dir", BUILD, "--output-on-failure", "--no-tests=error",
                           "-L", "unit", "-R", options.tests, "-j", str(len(os.sched_getaffinity(0)))],
                          env={**os.environ, "GTEST_FILTER": "-" + ":".join(NOT_EMULATED)}, check=False).returncode == 0


def data(emulated, _):
    import compatibility_services_test
    import compatibility_test
    return passes(emulated, ("m1", "m2", "m3"), compatibility_test.Data, compatibility_services_test.Data)


def mixed_cluster(emulated, _):
    import services_test
    return all([passes(emulated, names, Mixed, services_test.Kills) for names in (("m1",), ("m2", "m3"))])


def main():
    parser = argparse.ArgumentParser(prog="./x endurance --arm64", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=STEPS, action="append", help="this step alone; it may be repeated")
    parser.add_argument("--tests", default=".", metavar="REGEX", help="only the unit tests whose names match")
    parser.add_argument("--page-size", type=int, choices=(16384, 65536), help="of the emulated machine; needs qemu 8 "
                        "or older, such as Debian 12's")
    parser.add_argument("--list-targets", action="store_true", help="only print what must be built for arm64")
    options = parser.parse_args()
    steps = options.only or STEPS
    if os.geteuid() != 0 or platform.machine() != "x86_64":
        sys.exit("this needs root on an x86 machine. On an arm64 machine, run ./x test --all")
    if options.list_targets:
        if "units" in steps:
            subprocess.run([sys.executable, "-B", ROOT / "tools/test_files.py", BUILD, "-L", "unit",
                            "-R", options.tests], check=True)
        print("cairn-portable" if set(steps) != {"units"} else "")
        return
    if hindrance := mounts.isolate(limit_s=24 * 3600):
        sys.exit(f"this machine cannot mount: {hindrance}")
    with emulation(options.page_size) as emulated:
        failed = [name for name, step in zip(STEPS, (units, data, mixed_cluster))
                  if name in steps and not step(emulated, options)]
    if failed:
        sys.exit(f"failed on arm64: {', '.join(failed)}")
    print(f"passed on arm64: {', '.join(steps)}")


if __name__ == "__main__":
    main()
