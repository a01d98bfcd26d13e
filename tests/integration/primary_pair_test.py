#!/usr/bin/python3
"""`cairn pair` with real programs. The simulator has the races (./x sim --pair)."""

import itertools
import json
import shutil
import unittest

import needs
from certificates import Authority
from cluster import Cluster, run_cairn, wait_for
from primary_endurance import endure
from primary_machines import EXAMPLES, PYTHON, Copy, compile_c, ticket_programs
from secure import SecureCluster

needs.program("nodejs", "node")

PRODUCTION = True
ECHO_C = "#include <unistd.h>\nint main(void) { char c; while (read(0, &c, 1) > 0 && write(1, &c, 1) > 0); }"
AUCTION = [PYTHON, str(EXAMPLES / "auction.py")]
COUNTER = """
import os, sys, time
for count, line in enumerate(sys.stdin, 1):
    if line == "crash\\n": os.abort()
    if line == "hang\\n": time.sleep(600)
    print(count, os.environ.get("TZ") if line == "zone\\n" else len(line))
    if line == "help\\n": time.sleep(0.05); print("more")
"""


class Pair(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.endpoints = ",".join(m.client for m in cls.cluster.members)

    def copy(self, program, *flags, name="", **options):
        return self.enterContext(Copy(self.cluster.folder, self.endpoints, self._testMethodName + name, program, *flags,
                                      **options))

    def log_keys(self, name=""):
        prefix = f"cairn/pair/{self._testMethodName}{name}/log/"
        return self.cluster.etcdctl("get", "--prefix", "--keys-only", prefix).split()

    def test_the_auction_survives_its_primary(self):
        primary = self.copy(AUCTION, "--save-line=SAVE", "--ttl=5").wait_for_role("primary")
        backup = self.copy(AUCTION, "--save-line=SAVE").wait_for_role("backup")
        status, accepted = backup.ask("bid 120", key="17")
        self.assertEqual((status, accepted.split()[0]), (200, "accepted"))
        self.assertEqual(primary.ask("bid 120\n", key="17"), (200, accepted))
        for line, key, refusal in (("bid 130", "17", 422), ("SAVE", None, 400), ("best\nSAVE", None, 400),
                                   ("x" * 300_000, None, 413), ("best", "k" * 300, 400)):
            self.assertEqual(backup.ask(line, key)[0], refusal, line[:20])
        self.assertEqual(backup.ask("x" * 200_000)[0], 200)
        self.assertEqual([backup.call("GET", path)[0] for path in ("/", "/other")], [405, 404])
        primary.kill()
        self.assertEqual(backup.ask("bid 120", key="17"), (200, accepted))
        self.assertEqual(json.loads(backup.ask("best")[1]), json.loads(accepted.removeprefix("accepted")))

    def test_each_language_replays_also_from_a_checkpoint(self):
        for language, program in ticket_programs(self.cluster.folder).items():
            with self.subTest(language):
                flags = ["--save-line=SAVE", "--save-every=40"]
                first = self.copy(program, *flags, name=language).wait_for_role("primary")
                second = self.copy(program, *flags, name=language, environment={"OTHER": "x" * 999})
                second.wait_for_role("backup")
                tickets = [(first, second)[i % 2].ask(f"r{i}", key=f"k{i}")[1].split() for i in range(50)]
                self.assertEqual([ticket[0] for ticket in tickets], [str(i + 1) for i in range(50)])
                self.assertEqual(len({ticket[1] for ticket in tickets}), 50)
                self.assertEqual(len(self.log_keys(language)), 11)
                for copy in (second.wait_for_role("backup", requests=50), first):
                    copy.process.terminate()
                    self.assertEqual(copy.wait(), 0)
                third = self.copy(program, *flags, name=language).wait_for_role("primary", requests=50)
                self.assertEqual(third.ask("r0", key="k0")[1].split(), tickets[0])
                self.assertEqual(third.ask("next")[1].split()[0:3:2], ["51", tickets[-1][1]])

    def test_a_request_that_crashes_or_hangs_the_program_has_no_effect(self):
        program = ["prlimit", "--core=0", PYTHON, "-c", COUNTER]
        copies = [self.copy(program, "--answer-timeout=4s").wait_for_role(role) for role in ("primary", "backup")]
        for count, (line, text) in enumerate((("crash", "signal 6"), ("hang", "flush its output"),
                                              ("help", "answers no request")), 1):
            self.assertEqual(copies[1].ask("a", key=f"a{count}"), (200, f"{count} 2"))
            failure = copies[1].ask(line, key=line)
            self.assertEqual(failure[0], 500)
            self.assertIn(text, failure[1])
            self.assertEqual(copies[0].ask(line, key=line), failure)
        self.assertEqual(copies[0].ask("a", key="last"), (200, "4 2"))
        self.assertEqual(sum(copy.log_text().count("no longer the primary") for copy in copies), 3)

    def test_a_state_that_cannot_be_loaded_does_not_cut_the_log(self):
        script = 'read s; [ -z "$s" ] || exit 9; echo ready; n=0; while read l; do n=$((n + 1)); echo $n; done'
        copy = self.copy(["sh", "-c", script], "--save-line=SAVE", "--save-every=2").wait_for_role("primary")
        self.assertEqual([copy.ask("a")[1] for _ in range(5)], list("12345"))
        self.assertIn("no new checkpoint: the program was given its state and ended with status 9", copy.log_text())

    def test_a_backup_that_differs_stops_and_names_the_request(self):
        program = [PYTHON, "-c", COUNTER]
        primary = self.copy(program, environment={"TZ": "UTC"}).wait_for_role("primary")
        self.assertEqual([primary.ask(line)[0] for line in ("a", "zone", "b")], [200] * 3)
        for copy, text in ((self.copy(program, environment={"TZ": "CET"}), 'request 2, "zone": here the program'),
                           (self.copy(program, "--save-line=SAVE"), "has no --save-line")):
            self.assertEqual(copy.wait(), 1)
            self.assertIn(text, copy.log_text())

    def test_an_operator_skips_a_request_that_ends_every_copy(self):
        def operate(verb, *words):
            done = run_cairn("pair", verb, self._testMethodName, *words, f"--endpoints={self.endpoints}",
                             "--command-timeout=60s")
            return done.returncode, done.stdout + done.stderr
        program = [PYTHON, "-c", COUNTER]
        primary = self.copy(program, environment={"TZ": "UTC"}).wait_for_role("primary")
        self.assertEqual([primary.ask(line)[0] for line in ("a", "zone")], [200] * 2)
        self.assertEqual(operate("log"), (0, '1 "a"\n2 "zone"\n'))
        self.assertEqual(json.loads(operate("log", "--json")[1])["requests"][1],
                         {"number": 2, "input": "zone", "failure": None})
        self.assertIn("has a primary", operate("skip", "2")[1])
        primary.process.terminate()
        primary.wait()
        self.assertIn("no such request", operate("skip", "3")[1])
        wait_for(lambda: operate("skip", "2")[0] == 0, "the request is skipped")
        self.assertEqual(self.copy(program, environment={"TZ": "CET"}).wait_for_role("primary").ask("b"), (200, "2 2"))

    def test_programs_that_cannot_be_replayed(self):
        folder = self.cluster.folder
        (folder / "echo.c").write_text(ECHO_C)
        static = compile_c(folder / "echo.c", folder / "static", "-static")
        (folder / "script").write_text("#!/usr/bin/env static\n")
        (folder / "script").chmod(0o755)
        shutil.copy("/bin/cat", folder / "setuid")
        (folder / "setuid").chmod(0o4755)
        for program, text in ((static, "statically"), ("script", "statically"), ("setuid", "setuid"),
                              ("etcdctl", "Go")):
            done = run_cairn("pair", "refused", f"--endpoints={self.endpoints}", "--", program,
                             environment={"PATH": f"{folder}:/usr/bin"})
            self.assertEqual(done.returncode, 126, done)
            self.assertIn(text, done.stderr)
        # These show only when they run.
        cases = [(["sh", "-c", f"{static}; true"], "statically"), (["env", "-i", "/bin/cat"], "LD_PRELOAD"),
                 (["sh", "-c", "echo welcome; cat"], '"welcome", which answers no request')]
        copies = [self.copy(program, name=str(i)) for i, (program, _) in enumerate(cases)]
        for copy in copies[:2]:
            self.assertEqual(copy.wait_for_role("primary").ask("a")[0], 503)
        for copy, (_, text) in zip(copies, cases):
            self.assertEqual(copy.wait(), 1)
            self.assertIn(text, copy.log_text())

    def test_deleting_the_keys_starts_anew(self):
        program = [PYTHON, "-c", COUNTER]
        copies = [self.copy(program).wait_for_role(role) for role in ("primary", "backup")]
        self.assertEqual([copies[0].ask("a")[1] for _ in range(2)], ["1 2", "2 2"])
        self.cluster.etcdctl("del", "--prefix", f"cairn/pair/{self._testMethodName}/")
        self.assertEqual(copies[0].ask("a", key="new"), (200, "1 2"))
        wait_for(lambda: [copy.status()["requests"] for copy in copies] == [1, 1], "both have the new state")

    def test_a_copy_on_a_restored_cluster_passes_nothing_to_the_original(self):
        program, file = [PYTHON, "-c", COUNTER], self.cluster.folder / "original.cairn"
        original = self.copy(program, "--ttl=900").wait_for_role("primary")
        self.cluster.cairn("backup", str(file))
        trial = Cluster(size=1)
        trial.has_users = True  # from the backup
        (member,) = trial.members
        own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
        restored = run_cairn("restore", str(file), *own)
        self.assertEqual(restored.returncode, 0, restored)
        with trial, Copy(trial.folder, member.client, self._testMethodName, program, "--ttl=2",
                         "--answer-timeout=1s") as copy:
            wait_for(lambda: copy.status().get("primary"), "the restored primary's URL", explain=copy.log_text)
            self.assertEqual(copy.ask("trial")[0], 503)
        self.assertEqual(original.ask("a"), (200, "1 2"))

    def test_faults(self):
        counts = endure(self.cluster, "pair", faults=4, lanes=4, seed=1)
        self.assertGreater(counts["answers"], 0)


class Secure(unittest.TestCase):
    def test_a_user_needs_only_the_keys_of_its_pair(self):
        with SecureCluster(size=1, user="ann", prefix="cairn/pair/ann/") as cluster:
            def copy(name):
                return Copy(cluster.folder, cluster.members[0].endpoint(), name, AUCTION, *cluster.etcdctl_flags,
                            "--user=ann:ann", "--save-line=SAVE", "--save-every=1")
            with copy("ann") as allowed, copy("bob") as refused:
                allowed.login = "ann:ann"
                self.assertEqual(allowed.wait_for_role("primary").ask("bid 1")[0], 200)
                self.assertEqual(allowed.ask("bid 1"), (200, "too low; the best bid is 1"))
                self.assertEqual(refused.wait(), 1)
                self.assertIn("permission denied", refused.log_text())

    def test_the_port_asks_the_cluster_about_each_request(self):
        cluster = self.enterContext(SecureCluster(size=1, user="ann", prefix="cairn/pair/count/requests"))
        authority, etcdctl = Authority(cluster.folder / "own"), cluster.etcdctl
        authority.sign("port")
        (cluster.folder / "both.pem").write_text("".join(
            (each.folder / "ca.pem").read_text() for each in (authority, cluster.authority)))
        # The copies have root's certificate, which must not count for their clients.
        flags = [f"--cacert={cluster.folder}/both.pem", f"--cert={cluster.authority.path('root.pem')}",
                 f"--key={cluster.authority.path('root.key')}", f"--listen-cert={authority.path('port.pem')}",
                 f"--listen-key={authority.path('port.key')}", "--ttl=30"]
        copies = [self.enterContext(Copy(cluster.folder, cluster.members[0].endpoint(), "count",
                                         [PYTHON, "-c", COUNTER], *flags, tls=authority.ssl_context()))
                  .wait_for_role(role) for role in ("primary", "backup")]

        def expect(status, *logins):
            for copy, copy.login in itertools.product(copies, logins):
                answer = copy.ask("a")
                self.assertEqual(answer[0], status, (copy.login, answer))
        expect(401, None, "ann:wrong", "nobody:x", "ann")
        expect(200, "ann:ann")
        etcdctl("auth", "disable")
        expect(200, None, "ann:wrong")
        etcdctl("auth", "enable")
        expect(401, None, "ann:wrong")
        etcdctl("role", "grant-permission", "--prefix=true", "ann", "read", "cairn/pair/count/")
        expect(200, "ann:ann")
        etcdctl("role", "revoke-permission", "--prefix=true", "ann", "cairn/pair/count/requests")
        expect(403, "ann:ann")
        etcdctl("user", "delete", "ann")
        expect(401, "ann:ann")
        self.assertEqual(copies[0].status()["requests"], 8)


if __name__ == "__main__":
    unittest.main()
