#!/usr/bin/python3
"""`cairn run`: what it passes on, and that its command is gone before the lock is."""

import contextlib
import fcntl
import json
import os
import pty
import select
import signal
import subprocess
import time
import unittest
import urllib.error

from cluster import BINARY, INHERITED, PATIENCE_S, Cluster, encode_json, run_cairn, wait_for
from primary_endurance import endure
from primary_machines import CAIRN, Machine, children_of
from secure import SecureCluster

# Its processes hold a lock on a file as long as any of them lives. One may leave the process group.
DAEMON = 'exec 9>>"$1"; flock -n 9 || echo OVERLAP; $2 sleep 600 & echo "started $CAIRN_FENCE"; wait'


class Terminal:
    """A command in a session and at a terminal of its own. As a context, it runs within it."""

    def __init__(self, command):
        self.screen, theirs = pty.openpty()
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=theirs, stdout=theirs, stderr=theirs,
                                        env=INHERITED)
        os.close(theirs)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.screen)

    def type(self, keys, until):
        os.write(self.screen, keys)
        shown = b""
        while until not in shown:
            assert select.select([self.screen], [], [], PATIENCE_S)[0], shown
            shown += os.read(self.screen, 100)


class Run(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.endpoints = "--endpoints=" + ",".join(m.client for m in cls.cluster.members)

    def arguments(self, command, *flags, lock=None):
        return ["run", "--lock", lock or self._testMethodName, self.endpoints, *flags, "--", *command]

    def machine(self, name, command, *flags, lock=None):
        log = self.cluster.folder / f"{self._testMethodName}-{name}.log"
        return self.enterContext(Machine(log, self.arguments(command, *flags, lock=lock)))

    def daemon(self, name, *flags, lock=None, escape="setsid"):
        file = self.cluster.folder / (lock or self._testMethodName)
        return self.machine(name, ["sh", "-c", DAEMON, "sh", file, escape], *flags, lock=lock)

    def assert_gone(self):
        with open(self.cluster.folder / self._testMethodName, encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def put(self, fence):
        self.cluster.members[0].post("/v3/kv/put", json.loads(encode_json(key="k")), {"Cairn-Fence": fence})

    def test_input_output_status_and_descriptors_are_the_commands(self):
        read, write = os.pipe()
        script = f'cat; echo "$1" >&2; echo more >&{write}; exit 7'
        with open(read, encoding="utf-8") as extra:
            done = subprocess.run([BINARY, *self.arguments(["bash", "-c", script, "sh", "--help"])], input="in",
                                  capture_output=True, text=True, pass_fds=[write], env=INHERITED, check=False)
            os.close(write)
            self.assertEqual((done.returncode, done.stdout, done.stderr, extra.read()), (7, "in", "--help\n", "more\n"))
        self.assertEqual(run_cairn(*self.arguments(["sh", "-c", "kill -9 $$"])).returncode, 137)
        self.assertEqual(self.cluster.get_prefix(self._testMethodName), {})

    def test_mistakes_show_before_it_waits(self):
        for arguments, status, text in ((["run", "--lock", "a", "true"], 2, '" -- "'),
                                        (["run", "--", "true"], 2, "--lock NAME"),
                                        (self.arguments(["true"], "--ttl=soon"), 2, "such as 10s"),
                                        (self.arguments(["true"], "--health-retries=2"), 2, "needs --health-cmd"),
                                        (self.arguments(["no-such-program"]), 127, "no program"),
                                        (self.arguments(["/etc/passwd"]), 126, "Permission denied"),
                                        (self.arguments(["true"], "--store=absent"), 125, "absent")):
            done = run_cairn(*arguments)
            self.assertEqual(done.returncode, status, done)
            self.assertIn(text, done.stderr)

    def test_it_shares_the_queue_with_etcdctl_and_its_fence_holds(self):
        lock = "a lock at 100%"
        with self.cluster.start_etcdctl("lock", lock) as etcdctl:
            key = etcdctl.wait_for_line(lock)
            first = self.daemon("first", lock=lock)
            first.wait_for(f'waiting for the lock "{lock}", which "{key}" holds')
            etcdctl.process.send_signal(signal.SIGINT)
            first.wait_for("started")
        fence = first.log_text().split()[-1]
        self.put(fence)
        with self.cluster.start_etcdctl("lock", lock, "--", "sh", "-c", "echo token $ETCD_LOCK_REV") as etcdctl:
            wait_for(lambda: self.cluster.etcdctl("get", "--prefix", lock).count(lock) == 2, "etcdctl waits")
            self.assertEqual(etcdctl.lines, [])
            first.process.terminate()
            self.assertGreater(int(etcdctl.wait_for_line("token").split()[1]), int(fence.rpartition("@")[2]))
        self.assertEqual(first.wait(), 128 + signal.SIGTERM)
        self.assertIn("left behind", first.log_text())
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            self.put(fence)
        self.assertIn(b"the lock is lost", refusal.exception.read())

    def test_signals_reach_the_command_and_end_a_standby(self):
        script = "trap 'echo reloaded' HUP; trap 'exit 3' TERM; echo started; while :; do sleep 600 & wait; done"
        holder = self.machine("holder", ["sh", "-c", script])
        holder.wait_for("started")
        standby = self.machine("standby", ["echo", "started"])
        standby.wait_for(f":{holder.process.pid}\" holds")
        for machine in (standby, holder):
            machine.process.send_signal(signal.SIGHUP)
        holder.wait_for("reloaded")
        for machine, status in ((standby, 128 + signal.SIGTERM), (holder, 3)):
            machine.process.terminate()
            self.assertEqual(machine.wait(), status)
        self.assertNotIn("started", standby.log_text())

    def test_the_daemon_of_a_script_may_save_its_data_under_the_lock(self):
        saved = self.cluster.folder / "may save"
        daemon = ("trap 'echo saving; until [ -e \"$1\" ]; do sleep 0.1; done; echo saved; exit' TERM; echo started; "
                  "while :; do sleep 600 & wait; done")
        script = ["sh", "-c", 'sh -c "$1" sh "$2"; true', "sh", daemon, saved]
        for name, timeout, told in ("hasty", "10ms", "within --stop-timeout"), ("patient", "1h", "saved"):
            holder = self.machine(name, script, f"--stop-timeout={timeout}")
            holder.wait_for("started")
            holder.process.terminate()
            if name == "patient":
                holder.wait_for("saving")
                self.assertEqual(len(self.cluster.get_prefix(self._testMethodName)), 1)
                saved.touch()
            self.assertEqual(holder.wait(), 128 + signal.SIGTERM)
            self.assertIn(told, holder.log_text())

    def test_a_standby_takes_over_from_an_unhealthy_command(self):
        sick, count = self.cluster.folder / "sick", self.cluster.folder / "checks"
        count.touch()
        # Until then, only every second check fails. Each leaves a child behind.
        check = f"sleep 600 & echo >> {count}; [ ! -e {sick} ] && [ $(($(wc -l < {count}) % 2)) = 0 ]"
        holder = self.daemon("holder", f"--health-cmd={check}", "--health-interval=200ms", "--health-retries=8",
                             "--health-start-period=1h")
        holder.wait_for("started")
        standby = self.daemon("standby")
        wait_for(lambda: count.stat().st_size > 18, "more checks have failed than may fail in a row")
        self.assertLess(len(children_of(holder.process.pid)), 12)
        self.assertNotIn("started", standby.log_text())
        sick.touch()
        self.assertEqual(holder.wait(), 69)
        self.assertIn("health check keeps failing", holder.log_text())
        standby.wait_for("started")
        self.assertNotIn("OVERLAP", standby.log_text())

    def test_a_check_that_hangs_ends_a_command_that_hangs(self):
        done = run_cairn(*self.arguments(["sh", "-c", "kill -STOP $$"], "--health-cmd=sleep 600", "--stop-timeout=10ms",
                                         "--health-interval=100ms", "--health-start-period=10ms"))
        self.assertEqual(done.returncode, 69, done)
        self.assertIn("did not end in time", done.stderr)

    def test_it_says_that_a_daemon_has_left(self):
        for flags, status in ([], 0), (["--health-cmd=true"], 69):
            done = run_cairn(*self.arguments(["setsid", "--fork", "sleep", "600"], *flags))
            self.assertEqual(done.returncode, status, done)
            self.assertIn("it has left `cairn run`", done.stderr)

    def test_once_in_each_period(self):
        def runs(period, lock, machines):
            started = [self.machine(f"{lock}{n}", ["sh", "-c", "exit 7"], f"--once-per={period}", lock=lock)
                       for n in range(machines)]
            statuses = [machine.wait() for machine in started]
            self.assertLessEqual(set(statuses), {0, 7})
            return statuses.count(7)
        self.cluster.etcdctl("put", "daily.once/99999964800", "from a clock that is far ahead")
        first_day = time.time() // 86400
        count = runs("24h", "daily", 5) + runs("1d", "daily", 1)
        self.assertIn(count, (1, 1 + time.time() // 86400 - first_day))
        self.assertEqual(runs("365d", "yearly", 1), 1)
        for wrong in "0d", "366d", "1m1d", "999999d":
            self.assertIn("10ms to 365d", run_cairn(*self.arguments(["true"], f"--once-per={wrong}")).stderr)
        self.assertEqual(runs("1s", "often", 1), 1)
        wait_for(lambda: runs("1s", "often", 1), "it runs in the next period")

    def test_periods_of_two_lengths_share_a_lock(self):
        def runs(length):
            return run_cairn(*self.arguments(["echo", "ran"], f"--once-per={length}s", lock="two")).stdout == "ran\n"
        now, day = int(time.time()), 86400
        short = next(n for n in range(3 * day, 99 * day) if now % (2 * n) < n - day)  # both have begun together
        key, member = f"two.once/{now - now % short}", self.cluster.members[0]
        # Another machine claims the short period.
        lease = member.post("/v3/lease/grant", {"TTL": short + day})["ID"]
        self.cluster.etcdctl("put", key, "other", f"--lease={int(lease):x}")
        self.assertEqual([runs(short), runs(2 * short), runs(short), runs(2 * short)], [False, True, False, False])
        member.post("/v3/lease/revoke", {"ID": lease})
        self.assertEqual([runs(2 * short), runs(short), runs(short)], [False, True, False])

    def test_a_period_is_spent_only_by_the_holder_of_the_lock(self):
        holder = self.daemon("holder")
        holder.wait_for("started")
        stopped, *others = [self.daemon(name, "--once-per=365d") for name in "abc"]
        for machine in stopped, *others:
            machine.wait_for("waiting for the lock")
        for machine in stopped, holder:
            machine.process.terminate()
            machine.wait()
        winner = wait_for(lambda: next((m for m in others if "started" in m.log_text()), None), "one of them runs")
        others.remove(winner)
        self.assertEqual(others[0].wait(), 0, "it does not wait for the end of that run")

    def test_an_ordinary_key_is_not_taken_for_a_holder(self):
        self.cluster.etcdctl("put", "app/config", "secret")
        waiting = self.machine("waiting", ["true"], lock="app")
        waiting.wait_for('the ordinary key "app/config"')
        self.assertNotIn("secret", waiting.log_text())

    def test_the_command_has_the_terminal(self):
        script = "trap 'echo interrupted; exit 4' INT; read line; echo got $line; while :; do sleep 0.1; done"
        with Terminal([*CAIRN, *self.arguments(["sh", "-c", script])]) as terminal:
            terminal.type(b"word\n", until=b"got word")
            terminal.type(b"\x03", until=b"interrupted")
            self.assertEqual(terminal.process.wait(PATIENCE_S), 4)

    def test_ctrl_c_spares_a_command_that_a_script_has_sent_to_the_background(self):
        script = "trap 'echo interrupted' INT; \"$@\" & while wait; [ $? != 0 ]; do :; done"
        command = "trap 'echo alive; exit' USR1; echo started; while :; do sleep 600 & wait; done"
        with Terminal([*CAIRN[:-1], "sh", "-c", script, "sh", BINARY, *self.arguments(["sh", "-c", command])]) as shell:
            shell.type(b"", until=b"started")
            shell.type(b"\x03", until=b"interrupted")
            os.kill(children_of(shell.process.pid)[0], signal.SIGUSR1)
            shell.type(b"", until=b"alive")

    def test_the_command_is_gone_whichever_process_fails(self):
        # The signal, the generations that get it, and how a child of the command leaves its group.
        cases = [(signal.SIGKILL, 0, 1, "setsid"), (signal.SIGSTOP, 0, 1, "setsid"), (signal.SIGKILL, 1, 2, "setsid"),
                 (signal.SIGSTOP, 1, 2, "setsid"), (signal.SIGKILL, 0, 2, ""), (signal.SIGSTOP, 0, 3, "")]
        with contextlib.ExitStack() as stack:
            struck = []
            for number, (how, first, last, escape) in enumerate(cases):
                holder = self.daemon(f"holder{number}", "--ttl=8", lock=f"gone{number}", escape=escape)
                holder.wait_for("started")
                standby = self.daemon(f"standby{number}", lock=f"gone{number}")
                send = stack.enter_context(holder.family(last))
                send(signal.SIGSTOP, first)  # so that none can act between two signals
                send(how, first)
                struck.append((holder, standby, send, (how, first)))
            for holder, standby, send, case in struck:
                standby.wait_for("started")
                self.assertNotIn("OVERLAP", standby.log_text(), case)
                send(signal.SIGCONT)
                self.assertEqual(holder.wait(), -signal.SIGKILL if case == (signal.SIGKILL, 0) else 75)

    def test_a_lock_that_is_deleted_by_hand_ends_the_command(self):
        holder = self.daemon("holder", "--ttl=10m")
        holder.wait_for("started")
        self.cluster.etcdctl("del", "--prefix", self._testMethodName)
        self.assertEqual(holder.wait(), 75)
        self.assertIn("its key is gone", holder.log_text())
        self.assert_gone()

    def test_it_rides_out_the_loss_of_a_leader(self):
        # On a busy machine, an election may take longer than a short lease.
        self.assertTrue(any(self.rides_out(ttl_s) for ttl_s in (3, 12, 48)))

    def rides_out(self, ttl_s):
        leader, lock = self.cluster.leader(), f"rides{ttl_s}"
        endpoints = ",".join(m.client for m in sorted(self.cluster.members, key=lambda m: m is not leader))
        holder = self.daemon(f"holder{ttl_s}", f"--ttl={ttl_s}", f"--endpoints={endpoints}", lock=lock)
        holder.wait_for("started")
        standby = self.daemon(f"standby{ttl_s}", f"--endpoints={endpoints}", lock=lock)
        wait_for(lambda: "waiting" in standby.log_text() or "started" in standby.log_text(), "the standby is there")
        leader.pause()
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                holder.process.wait(ttl_s)
            holder.process.terminate()
            standby.wait_for("started")
        finally:
            leader.resume()
        return holder.wait() == 128 + signal.SIGTERM

    def test_faults(self):
        counts = endure(self.cluster, "run", faults=6, lanes=6, seed=1)
        self.assertGreater(counts["accepted writes"], 0)


class Secure(unittest.TestCase):
    def test_tls_users_and_named_stores(self):
        with SecureCluster(size=1, user="ann", prefix="ann/") as cluster:
            def run(*flags):
                return run_cairn("run", f"--endpoints={cluster.members[0].endpoint()}", *cluster.etcdctl_flags, *flags,
                                 "--", "sh", "-c", "echo $ETCD_LOCK_KEY")
            self.assertRegex(run("--user=ann:ann", "--lock=ann/job").stdout, "^ann/job/[0-9a-f]+$")
            for flags, text in ((["--user=ann:ann", "--lock=job"], "permission denied"),
                                (["--user=ann:wrong", "--lock=ann/job"], "authentication failed")):
                done = run(*flags)
                self.assertEqual((done.returncode, done.stdout), (125, ""))
                self.assertIn(text, done.stderr)
            made = run_cairn("store", "create", "shop", f"--endpoints={cluster.members[0].endpoint()}",
                             *cluster.etcdctl_flags)
            self.assertEqual(made.returncode, 0, made)
            granted = cluster.change_users("grant", "ann", "readwrite", "store:shop", *cluster.etcdctl_flags)
            self.assertEqual(granted.returncode, 0, granted)
            self.assertRegex(run("--user=ann:ann", "--lock=job", "--store=shop").stdout, "^job/")


if __name__ == "__main__":
    unittest.main()
