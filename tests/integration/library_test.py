#!/usr/bin/env python3
"""The library as other projects get it: installed, and fetched from a git URL. All examples are built and run."""

import contextlib
import ctypes
import io
import itertools
import json
import os
import pathlib
import pickle
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest

import kept_data
import kept_nodes
from certificates import Authority
from cluster import BINARY, Lines, free_ports, wait_for
from kept_data import recorded

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "examples"
STRICT = ["-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wsign-conversion", "-Wshadow", "-Werror"]
JOBS = len(os.sched_getaffinity(0))


def run(*command, **variables):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=1500,
                          env=os.environ | {name: str(value) for name, value in variables.items()})
    if done.returncode != 0:
        raise AssertionError(f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def addresses():
    return [f"127.0.0.1:{port}" for port in free_ports(3)]


class Counters(contextlib.ExitStack):
    """Three processes of examples/counter."""

    def __init__(self, program, folder):
        super().__init__()
        self.program, self.folder, self.addresses, self.nodes = program, folder, addresses(), {}
        self.unknown = 0

    def start(self, *ids):
        for i in ids:
            # Warnings go to a file, so that none lands in the middle of an answer.
            command = ["sh", "-c", 'exec "$@" 2>>"$0"', self.folder / "log", self.program, str(i), self.folder / str(i)]
            self.nodes[i] = self.enter_context(Lines(command + self.addresses, None))

    def kill(self, *ids):
        for i in ids:
            self.nodes[i].process.kill()
            self.nodes[i].wait_for_end()

    def ask(self, i, word):
        """Tries until it succeeds. Returns the value and the leader."""
        def attempt():
            node = self.nodes[i]
            count = len(node.lines)
            node.say(word)
            answer = node.wait_for_count(count + 1)[-1]
            self.unknown += answer.startswith("perhaps")
            return re.fullmatch(r"value (\d+), leader (\d)", answer)

        return tuple(map(int, wait_for(attempt, f"{word} at {i}", explain=(self.folder / "log").read_text).groups()))

    def rejoins(self, i):
        """docs/reference/formats/disk.md#ready-node"""
        return (self.folder / str(i) / "node").read_bytes()[20] != 0


class LibraryTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        home = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        # `./x test --all` has built the target cairn_libraries, and may still be building there.
        run("cmake", "--install", BINARY.parent, "--component", "library", "--prefix", home / "staged")
        cls.prefix = (home / "staged").rename(home / "moved")
        cls.lib = next(cls.prefix.rglob("libcairn.a")).parent

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def build(self, example, *options):
        build = self.folder / "build"
        run("cmake", "-G", "Ninja", "-S", EXAMPLES / example, "-B", build, *options)
        run("cmake", "--build", build, "-j", JOBS, CCACHE_BASEDIR=self.folder, CCACHE_NOHASHDIR="true")
        return build

    def compile(self, compiler, standard, source, package):
        flags = run("pkg-config", "--cflags", "--libs", package, PKG_CONFIG_LIBDIR=self.lib / "pkgconfig").split()
        run(compiler, f"-std={standard}", *STRICT, EXAMPLES / source, *flags, "-o", self.folder / "program")
        return self.folder / "program"

    def import_the_python_example(self):
        ctypes.CDLL(str(self.lib / "libcairn-c-tls.so.1"))  # from now on its name finds it
        sys.path.append(str(EXAMPLES / "python"))

    def check_counter(self, program):
        with Counters(program, self.folder) as group:
            def expect(acknowledged, *ids):
                for i in ids:
                    self.assertIn(group.ask(i, "get")[0], range(acknowledged, acknowledged + group.unknown + 1))

            group.start(1, 2, 3)
            for i in (1, 2, 3):
                group.ask(i, "add")
            wait_for(lambda: not any(map(group.rejoins, (1, 2, 3))), "three voters")
            leader = wait_for(lambda: group.ask(1, "get")[1], "a leader")
            others = {1, 2, 3} - {leader}
            group.kill(leader)
            for i in others:
                group.ask(i, "add")
            expect(5, *others)
            group.start(leader)
            expect(5, leader)
            group.kill(1, 2, 3)
            group.start(1, 2, 3)
            expect(5, 1, 2, 3)

    def test_counter_from_the_installed_package(self):
        self.assertLessEqual(len((EXAMPLES / "counter/counter.cc").read_text().splitlines()), 60)
        build = self.build("counter", f"-DCMAKE_PREFIX_PATH={self.prefix}", "-DCMAKE_DISABLE_FIND_PACKAGE_absl=ON")
        self.check_counter(build / "counter")

    def test_counter_from_a_git_url(self):
        # A repository of its own, so that changes count which are not committed yet.
        origin = self.folder / "origin"
        for name in ("cmake", "include", "src"):
            shutil.copytree(ROOT / name, origin / name)
        shutil.copy(ROOT / "CMakeLists.txt", origin)
        for words in ("init -b main", "add .", "-c user.name=test -c user.email=test@example.com commit -m all"):
            run("git", "-C", origin, *words.split(), GIT_CONFIG_GLOBAL=os.devnull)
        absent = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON"
                  for name in ("GTest", "Protobuf", "RocksDB", "PkgConfig", "OpenSSL", "Boost")]
        build = self.build("counter", f"-DCAIRN_GIT=file://{origin}", "-DCMAKE_BUILD_TYPE=None", *absent)
        headers = run("ninja", "-C", build, "-t", "deps")
        self.assertIn("xxhash.h", headers)
        self.assertEqual(re.findall(r"/(rocksdb|protobuf|nghttp2|gtest|openssl|boost|fmt)/", headers), [])
        self.check_counter(build / "counter")

    def test_each_source_gets_the_headers_of_dependencies_in_another_prefix(self):
        # Debian's Abseil and protobuf, but each claims that its headers lie in a folder that no compiler searches.
        abseil, protobuf, build = self.folder / "abseil", self.folder / "protobuf", self.folder / "build"
        abseil.mkdir()
        protobuf.mkdir()
        (protobuf / "google").symlink_to("/usr/include/google")
        (self.folder / "abslConfig.cmake").write_text(
            f"include({next(pathlib.Path('/usr/lib').glob('*/cmake/absl/abslConfig.cmake'))})\n"
            f"set_target_properties(absl::btree PROPERTIES INTERFACE_INCLUDE_DIRECTORIES {abseil})\n")
        run("cmake", "-G", "Ninja", "-S", ROOT, "-B", build, "-DCAIRN_TESTS=OFF", f"-Dabsl_DIR={self.folder}",
            f"-DProtobuf_INCLUDE_DIR={protobuf}")
        sources = json.loads((build / "compile_commands.json").read_text())
        self.assertGreater(len(sources), 50)
        for folder in (abseil, protobuf):
            self.assertEqual([each["file"] for each in sources if f"-isystem {folder} " not in each["command"]], [])

    def test_core_by_pkg_config(self):
        self.assertIn("every node reads", run(self.compile("c++", "c++20", "raft/replicated_map.cc", "cairn")))

    def test_c_by_cmake(self):
        build = self.build("c", f"-DCMAKE_PREFIX_PATH={self.prefix}", "-DCMAKE_C_FLAGS=" + " ".join(STRICT))
        reads = [f"node {i} reads 42" for i in (1, 2, 3)]
        self.assertEqual(run(build / "three_nodes", self.folder / "data", *addresses()).splitlines(),
                         ["the highest bid is 30; the leader stops", *reads])
        self.assertEqual(run(build / "three_cores").splitlines(),
                         ["node 3 installs a snapshot", *reads, "node 2 leads 2 members"])

    def test_c_by_pkg_config(self):
        for package in ("cairn", "cairn-c"):
            program = self.compile("cc", "c99", "c/three_cores.c", package)
            self.assertIn("node 3 reads 42", run(program, LD_LIBRARY_PATH=self.lib))

    def test_programs_for_the_headers_of_each_release(self):
        for source in recorded("node_names.cc"):
            run(self.compile("c++", "c++20", source, "cairn-tls"), tempfile.mkdtemp(dir=self.folder))
        for source in recorded("c_names.c"):
            run(self.compile("cc", "c99", source, "cairn-c-tls"), LD_LIBRARY_PATH=self.lib)

    def test_python_of_today_and_of_each_release(self):
        # A release has only the files that it has changed, so -P keeps a script from importing its neighbour.
        released = itertools.product(recorded("three_nodes.py"), recorded("cairn_raft.py"))
        for script, module in [(EXAMPLES / "python/three_nodes.py", EXAMPLES / "python/cairn_raft.py"), *released]:
            said = run(sys.executable, "-BP", script, *addresses(), LD_LIBRARY_PATH=self.lib, PYTHONPATH=module.parent)
            self.assertEqual(said.splitlines()[1:],
                             [f'node {i} reads {{"before": 1, "meanwhile": 2}}' for i in (1, 2, 3)])

    def test_python_restores_a_snapshot_and_stops_at_an_exception(self):
        self.import_the_python_example()
        from three_nodes import Dictionary, Error, Node, Outcome

        def start(state):
            return Node(1, str(self.folder), {1: addresses()[0]}, state, snapshot_after_bytes=1000,
                        request_timeout_ms=180_000)

        with start(Dictionary()) as node:
            node.propose(b'{"a": 1}'.ljust(1000))
            wait_for(lambda: list(self.folder.glob("snapshots/*.taken")), "a snapshot")
        state = Dictionary()
        with start(state) as node, contextlib.redirect_stderr(io.StringIO()):
            self.assertEqual(node.read(state.snapshot), b'{"a": 1}')
            for outcome in (Outcome.UNKNOWN, Outcome.STOPPED):
                with self.assertRaises(Error) as raised:
                    node.propose(b"no JSON")
                self.assertEqual(raised.exception.outcome, outcome)

    def test_python_with_tls_streams_and_clients(self):
        self.import_the_python_example()
        from cairn_raft import Error, Node, Tls
        from three_nodes import insist

        class Lines:
            def __init__(self):
                self.lines = []

            def apply(self, index, command):
                self.lines.append(command)
                return self.count()

            def count(self):
                return b"%d" % len(self.lines)

            def freeze(self):
                lines = list(self.lines)
                return lambda file: pickle.dump(lines, file)

            def load(self, file):
                self.lines, self.loaded = pickle.load(file), True

        members, nodes, states = dict(enumerate(addresses(), start=1)), {}, {}
        ours, theirs = Authority(self.folder / "ours"), Authority(self.folder / "theirs")
        for authority in (ours, theirs):
            authority.sign("node")

        def start(i, folder, signer=ours):
            states[i] = Lines()
            tls = signer and Tls(signer.path("node.pem"), signer.path("node.key"), ours.path("ca.pem"))
            nodes[i] = self.enterContext(
                Node(i, str(self.folder / folder), members, states[i], tls=tls, snapshot_after_bytes=100))

        for i in members:
            start(i, str(i))
        client = int(insist(lambda: b"%d" % nodes[1].new_client()))
        command = os.urandom(3 << 20)
        for i in members:
            self.assertEqual(insist(lambda: nodes[i].propose(command, client=client, number=1)), b"1")
            nodes[i].take_snapshot()
        wait_for(lambda: all(node.info().voting for node in nodes.values()), "three voters")
        wait_for(lambda: [0, 0] in (list(node.info().lags.values()) for node in nodes.values()), "no lag")

        def refusal():
            with self.assertRaises(Error) as raised:
                nodes[3].read(states[3].count, timeout_ms=200)
            return str(raised.exception)

        # With its directory, but with a foreign certificate or none, a node hears nothing.
        nodes[3].stop()
        insist(lambda: nodes[1].propose(b"secret", client=client, number=2))
        for signer, reason in ((theirs, "TLS|certificate"), (None, "node 1 at")):
            start(3, "3", signer)
            wait_for(lambda: re.search(reason, refusal()), "the reason", explain=refusal)
            self.assertEqual((nodes[3].read_stale(states[3].count), states[3].lines), (b"1", [command]))
            nodes[3].stop()
        start(3, "3")
        self.assertEqual(insist(lambda: nodes[3].propose(b"secret", client=client, number=2)), b"2")
        self.assertTrue(states[3].loaded)

    def test_tls_links_in_every_way(self):
        source = self.folder / "main.c"
        source.write_text('#include <cairn/raft_tls.h>\nint main(void) { cairn_tls_free(cairn_tls_new("", "", "")); '
                          "cairn_node_free(NULL); return 0; }")
        for package in ("cairn-tls", "cairn-c-tls"):
            run(self.compile("cc", "c99", source, package), LD_LIBRARY_PATH=self.lib)
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.25)\nproject(p C)\nfind_package(cairn REQUIRED)\n" +
            "".join(f"add_executable({name} main.c)\ntarget_link_libraries({name} cairn::{name})\n"
                    for name in ("raft_tls", "raft_c_tls")))
        run(self.build(self.folder, f"-DCMAKE_PREFIX_PATH={self.prefix}") / "raft_tls")
        self.assertNotIn("ssl", run("objdump", "-p", self.lib / "libcairn-c.so.1"))

    def test_two_groups_of_version_0_2_open_and_then_refuse_each_other(self):
        self.import_the_python_example()
        from three_nodes import Dictionary, Error, Node, insist

        # Two nodes have taken two commands with the library of c1a4816, and a snapshot between them. Their copy has
        # the same id, as every other such group had.
        members = {}
        for group in "ab":
            (self.folder / group).mkdir()
            with tarfile.open(ROOT / "tests/compatibility/c1a4816/nodes.tar.xz") as tar:
                tar.extractall(self.folder / group)
            members[group] = dict(enumerate(addresses()[:2], start=1))
        nodes, states = {}, {}

        def start(group, i, listed, **options):
            states[group, i] = Dictionary()
            nodes[group, i] = self.enterContext(
                Node(i, str(self.folder / group / str(i)), listed, states[group, i], **options))

        def read(group, i):
            return nodes[group, i].read(states[group, i].snapshot)

        def expect_own_commands():
            for group, i in nodes:
                self.assertEqual(json.loads(insist(lambda: read(group, i))), {"saved": 1, "logged": 2, group: 3})

        def cluster_ids(group):
            """docs/reference/formats/disk.md#ready-node"""
            return {(self.folder / group / i / "node").read_bytes()[21:29] for i in "12"}

        shared = cluster_ids("a")
        for group, listed in members.items():
            for i in listed:
                start(group, i, listed)
            insist(lambda: nodes[group, 1].propose(json.dumps({group: 3}).encode()))
        expect_own_commands()
        wait_for(lambda: not (cluster_ids("a") | cluster_ids("b")) & shared, "ids of their own")

        # B's node 1 moves, and has the address of A's node 2 in its list.
        moved = addresses()[0]
        nodes["b", 1].stop()
        start("b", 1, members["a"] | {1: moved}, request_timeout_ms=300)

        def is_told_why():
            with self.assertRaises(Error) as raised:
                read("b", 1)
            return "check the options `members`" in str(raised.exception)

        wait_for(is_told_why, "the advice")
        nodes["b", 1].stop()
        start("b", 1, members["b"] | {1: moved})
        insist(lambda: nodes["b", 2].change_address(1, moved))
        self.assertEqual(nodes["b", 2].info().members[1], moved)
        expect_own_commands()

    def test_a_released_group_knows_its_clients_and_its_moved_member(self):
        self.import_the_python_example()
        for record in recorded("group.json"):
            expected, folder = json.loads(record.read_text(encoding="utf-8")), self.folder / record.parent.name
            kept_data.unpack(record.with_name("group.tar.xz"), folder)
            with kept_nodes.Nodes(folder) as group:
                group.start(1, kept_nodes.FOUNDERS)  # only its log says where the other one is
                group.start(2, kept_nodes.MOVED)
                for number, line in enumerate(expected["lines"], start=1):
                    self.assertEqual(int(group.propose(line.encode(), expected["clients"][line], 1)), number)
                self.assertEqual(group.nodes[1].info().members, kept_nodes.MOVED)
                group.propose(b"today", expected["clients"]["saved"], 2)
                self.assertEqual([group.read(number) for number in group.nodes], [[*expected["lines"], "today"]] * 2)

    def test_the_shared_library_exports_the_c_interface_alone(self):
        declared = re.findall(r"^\w[\w *]* (cairn_\w+)\(", (self.prefix / "include/cairn/raft.h").read_text(), re.M)
        exported = re.findall(r" [^A ] (\w+)", run("nm", "-D", "--defined-only", self.lib / "libcairn-c.so.1"))
        self.assertIn("cairn_raft_version", exported)
        self.assertCountEqual(exported, declared)

    def test_headers_include_no_other_library(self):
        text = "".join(header.read_text() for header in self.prefix.rglob("*.h"))
        included = set(re.findall(r'#include [<"](?!cairn/)(.*[./].*)[>"]', text))
        self.assertEqual(included, {"stddef.h", "stdint.h"})


if __name__ == "__main__":
    unittest.main()
