#!/usr/bin/env python3
"""What ./x package makes from the targets cairn-portable and cairn_libraries, used as docs/operating/setup.md
says."""

import functools
import math
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import clean_root
import kept_data
import needs
from cluster import BINARY, ROOT, Cluster, run_cairn

needs.program("groff-base", "groff")
needs.program("zsh", "zsh")
needs.program("fish", "fish")

SCRATCH = tempfile.TemporaryDirectory(prefix="cairn-package-test-")
OUT = pathlib.Path(SCRATCH.name) / "out"
UNPACKED = pathlib.Path(SCRATCH.name) / "unpacked"
SHARE = UNPACKED / "usr/share"


def output(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def package():
    return next(OUT.glob("cairn_*.deb"))


def setUpModule():
    unittest.addModuleCleanup(SCRATCH.cleanup)
    os.umask(0o022)
    # The script reads what tools print, and they speak the user's language.
    output(sys.executable, "-B", ROOT / "packaging/package.py", BINARY.parent, OUT,
           env={**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none", "LC_ALL": "C.UTF-8", "LANGUAGE": "fr"})
    output("dpkg-deb", "--extract", package(), UNPACKED)


def of_unit(key, config="", name="cairn"):
    """The words of a line of the service, for a member with this configuration file."""
    unit = (UNPACKED / f"usr/lib/systemd/system/{name}.service").read_text()
    return re.search(f"^{key}=(.*)", unit, re.MULTILINE)[1].replace("/etc/cairn.yml", config).split()


def start(member, command):
    member.spawn(command, env=clean_root.ENVIRONMENT)


def read(cluster, key):
    return cluster.etcdctl_until_it_passes("get", "--print-value-only", key).stdout.strip()


@functools.cache
def flags_by_command():
    commands = set(re.findall(r"^  ([a-z][\w-]*)", run_cairn("help").stdout, re.MULTILINE)) - {"help", "version"}
    assert {"server", "restore"} <= commands
    return {name: set(re.findall(r"^  (--[a-z0-9-]+)", run_cairn("help", name).stdout.split("without effect:")[0],
                                 re.MULTILINE)) for name in commands}


class Contents(unittest.TestCase):
    def test_the_portable_binary_runs_a_cluster(self):
        cluster = Cluster()
        for member in cluster.members:
            member.start = functools.partial(start, member, [OUT / "cairn", "server", *member.flags()])
        with cluster:
            cluster.check_works_without(cluster.leader(), "the leader")
            self.assertEqual(read(cluster, "after"), "the leader")

    def test_the_package_reads_the_stores_of_rocksdb(self):
        members = kept_data.Reopened(ROOT / "tests/compatibility/c1a4816/data.tar.xz")
        self.addCleanup(members.end)
        self.assertIn("nothing is damaged", output(UNPACKED / "usr/bin/cairn", "verify",
                                                   f"--data-dir={members.members[0].data_dir}", env={}))

    def test_the_export_has_its_program_and_its_templates(self):
        program = UNPACKED / of_unit("ExecStart", name="cairn-export")[0].lstrip("/")
        self.assertIn("NFS and SMB", output(program, "--help"))
        self.assertTrue(program.with_name("ganesha.conf").exists())

    def test_the_files_need_no_newer_glibc_than_the_package_says(self):
        """After a build on Debian 12 that is 2.34. Archives of newer systems call more of their own glibc."""
        built_with = int(platform.libc_ver()[1].split(".")[1])
        stated = int(re.search(r"libc6 \(>= 2\.(\d+)\)", output("dpkg-deb", "--field", package(), "Depends"))[1])
        # The binary has the last one inside, for `cairn pair`.
        for file in (OUT / "cairn", OUT / "cairn-convert", OUT / "libcairn-sqlite.so",
                     next(BINARY.parent.glob("src/**/libcairn_preload.so"))):
            symbols = output("objdump", "--dynamic-syms", file).splitlines()
            versions = set(re.findall(r"(?m)^ +0x\w+ 0x\w+ \d+ (\S+)$", output("objdump", "--private-headers", file)))
            self.assertTrue(versions, file)
            for version in versions:
                # This also refuses GLIBCXX_, CXXABI_, GCC_, GLIBC_PRIVATE and GLIBC_ABI_DT_RELR.
                number = re.fullmatch(r"GLIBC_2\.(\d+)[.\d]*", version)
                needed = int(number[1]) if number else built_with if version.startswith("GLIBC_ABI_") else math.inf
                users = [line.split()[-1] for line in symbols if f"({version})" in line]
                self.assertLessEqual(needed, stated if built_with > 36 else 34, f"{file.name}: {version} for {users}")
        self.assertLessEqual(stated, built_with if built_with > 36 else 34)

    def test_a_program_links_with_the_library_package(self):
        output("dpkg-deb", "--extract", next(OUT.glob("libcairn-dev_*.deb")), UNPACKED)
        for name in ("cairn", "cairn-c"):
            flags = output("pkg-config", "--cflags", "--libs", UNPACKED / f"usr/lib/pkgconfig/{name}.pc").split()
            output("cc", SHARE / "doc/libcairn-dev/examples/c/three_cores.c", *flags, "-o", UNPACKED / "program")
            output(UNPACKED / "program", env={"LD_LIBRARY_PATH": UNPACKED / "usr/lib"})

    def test_sqlite_finds_its_library_by_name(self):
        code = "import sqlite3; sqlite3.connect('file::memory:?vfs=cairn', uri=True)"
        output(sys.executable, "-c", code,
               env={"LD_LIBRARY_PATH": UNPACKED / "usr/lib", "LD_PRELOAD": "libcairn-sqlite.so"})

    def test_the_example_settings_are_accepted(self):
        example = pathlib.Path(SCRATCH.name) / "example.yml"
        example.write_text((SHARE / "cairn/cairn.yml").read_text().replace("/var/lib/cairn", SCRATCH.name))
        self.assertNotIn("#", output(OUT / "cairn", "config", f"--config-file={example}", env={}),
                         "warnings are comments")

    def test_the_worker_accepts_the_command_of_its_service(self):
        self.assertIn("bubblewrap", output("dpkg-deb", "--field", package(), "Recommends"))
        program, *arguments = [word for word in of_unit("ExecStart", name="cairn-worker") if word != "$FLAGS"]
        self.assertEqual(output(f"{UNPACKED}{program}", *arguments, "--check", "--isolation=none"),
                         "the flags are valid\n")

    def test_the_data_node_accepts_the_command_of_its_service(self):
        _, *arguments = [word for word in of_unit("ExecStart", name="cairn-data-node") if word != "$FLAGS"]
        self.assertIn("--disk is missing", run_cairn(*arguments).stderr)

    def test_linked_libraries_have_their_notices(self):
        for file in (OUT / "copyright", SHARE / "doc/cairn/copyright"):
            named = set(re.findall(r"^(\S+) \(= ", file.read_text(encoding="utf-8"), re.MULTILINE))
            self.assertLessEqual({"abseil", "jemalloc", "libxcrypt", "openssl", "protobuf", "rocksdb", "xxhash"}, named)

    def test_man_pages_have_every_flag(self):
        for name, flags in flags_by_command().items():
            page = subprocess.run(["groff", "-man", "-Tascii", "-P-cbu", "-ww"], capture_output=True, text=True,
                                  input=output("zcat", SHARE / f"man/man1/cairn-{name}.1.gz"), check=True)
            self.assertEqual(page.stderr, "", name)
            self.assertLessEqual(flags, set(re.findall(r"--[a-z0-9-]+", page.stdout)), name)

    def check_completes(self, complete):
        self.assertLessEqual(set(flags_by_command()), complete(""))
        for name, flags in flags_by_command().items():
            self.assertLessEqual(flags, complete(name, "--"), name)
        self.assertEqual(complete("verify", "--"), {"--data-dir", "--wal-dir"})
        self.assertLessEqual({"-input", "-mapper"}, complete("job", "run", "-"))

    def test_bash_completes(self):
        script = """. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
                    _cairn cairn "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[@]}" """

        def complete(*words):
            return set(output("bash", "-c", script, SHARE / "bash-completion/completions/cairn", "cairn",
                              *words).split())
        self.check_completes(complete)
        self.assertEqual(complete("server", "--log-level", "=", "w"), {"warn"})

    def test_fish_completes(self):
        def complete(*words):
            offered = output("fish", "--no-config", "-c", "source $argv[1]; complete -C $argv[2]",
                             SHARE / "fish/vendor_completions.d/cairn.fish", " ".join(["cairn", *words]),
                             env={"PATH": f"{OUT}:{os.environ['PATH']}", "HOME": SCRATCH.name})
            return {line.split()[0] for line in offered.splitlines()}
        self.check_completes(complete)
        self.assertEqual(complete("server", "--log-level=w"), {"--log-level=warn"})

    def test_zsh_completes(self):
        # Zsh's own functions need a terminal. These print what they are given.
        script = '_describe() { print -rl -- ${(P)2} }; _arguments() { print -rl -- $@ }; words=("$@") CURRENT=$#; . $0'

        def complete(*words):
            offered = output("zsh", "-fc", script, SHARE / "zsh/vendor-completions/_cairn", "cairn", *words)
            return set(re.findall(r"^[a-z0-9-]+", offered, re.MULTILINE))
        self.check_completes(complete)


@unittest.skipUnless(os.geteuid() == 0, "only root can install a package into a folder and run it there")
class Installed(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(SCRATCH.name) / "root"
        self.addCleanup(shutil.rmtree, self.root)
        clean_root.make(self.root)
        shutil.copy(package(), self.root / "tmp/cairn.deb")
        self.install()
        self.user = of_unit("User")[0]

    def inside(self, *command, user="root"):
        result = clean_root.run(self.root, *command, user=user)
        self.assertEqual(result.returncode, 0, f"{command}: {result.stdout}{result.stderr}")
        return result.stdout

    def install(self):
        return self.inside("dpkg", "--force-unsafe-io", "--install", "/tmp/cairn.deb")

    def start_service(self, member):
        config = f"/etc/{member.name}.yml"
        self.inside(*of_unit("ExecStartPre", config), user=self.user)
        start(member, clean_root.command(self.root, *of_unit("ExecStart", config), user=self.user))

    def test_the_data_outlives_a_crash_an_upgrade_a_removal_and_a_purge(self):
        cluster = Cluster()
        for member in cluster.members:
            member.data_dir = f"/var/lib/cairn/{member.name}"
            (self.root / f"etc/{member.name}.yml").write_text(self.inside("cairn", "config", *member.flags()))
            member.start = functools.partial(self.start_service, member)
        with cluster:
            cluster.put_again("greeting", "hello")
            self.assertIn(") over (", self.install(), "dpkg runs the steps of an upgrade")
            cluster.check_works_without(cluster.leader(), "the upgrade")
            for member in cluster.members:
                self.assertEqual(member.terminate(), 0)
            self.inside("dpkg", "--remove", "cairn")
            self.assertFalse((self.root / "usr/bin/cairn").exists())
            self.inside("dpkg", "--purge", "cairn")
            self.assertEqual(self.inside("stat", "--format=%U %a", "/var/lib/cairn"), "cairn 700\n")
            self.install()
            for member in cluster.members:
                member.start()
            cluster.wait_healthy()
            self.assertEqual([read(cluster, "greeting"), read(cluster, "after")], ["hello", "the upgrade"])

    def test_the_worker_has_a_user_of_its_own_and_is_not_enabled(self):
        worker = of_unit("User", name="cairn-worker")[0]
        self.assertEqual(self.inside("id", "--groups", "--name", worker), f"{worker}\n")
        self.assertEqual(clean_root.run(self.root, "test", "-x", "/var/lib/cairn", user=worker).returncode, 1)
        self.assertEqual(list(self.root.glob("etc/systemd/**/cairn*")), [])

    def test_the_service_does_not_start_without_its_disk(self):
        (self.root / "etc/fstab").write_text("/dev/sdz /srv/my\\040disk ext4 nofail 0 0\n")
        for settings, status in (("data-dir: /srv/my disk/m1", 1), ("wal-dir: /srv/my disk", 1),
                                 ("data-dir: /srv/m1", 0)):
            (self.root / "etc/m1.yml").write_text(settings)
            result = clean_root.run(self.root, *of_unit("ExecStartPre", "/etc/m1.yml"), user=self.user)
            self.assertEqual((result.returncode, result.stderr.count("/srv/my disk is not mounted")), (status, status),
                             f"{settings}: {result.stderr}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
