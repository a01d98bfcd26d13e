#!/usr/bin/env python3
"""Starts three members in one terminal, shows their state once a second, and stops them at Ctrl-C."""

import argparse
import collections.abc
import concurrent.futures
import contextlib
import ctypes
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import threading
import time

import local_cluster
import run_faults
from cluster_folder import CannotRun, ClusterFolder
from listener import Listener, find_listener, ports_of
from local_cluster import can_bind
from run_workers import Workers

CLIENT_PORTS = [2379, 22379, 32379]
PEER_PORTS = [2380, 22380, 32380]
ZOOKEEPER_PORTS = [2181, 22181, 32181]
S3_PORTS = [9000, 9001, 9002]
MOUNT_PORTS = [9400, 9401, 9402]
NAMES = ["m1", "m2", "m3"]
WORKERS = [f"{name}.worker" for name in NAMES]
DEFAULT_DATA = pathlib.Path("data")
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 15.0
RESTART_TIMEOUT_S = 30.0
LEADER_TIMEOUT_S = 5.0
STEP_DOWN_TIMEOUT_S = 3.0
LOG_TAIL_LINES = 8


def end_with_parent() -> None:
    """The members must not outlive this script, even if it is killed. Linux sends them a signal when it ends."""
    pr_set_pdeathsig = 1
    ctypes.CDLL(None).prctl(pr_set_pdeathsig, signal.SIGTERM)


@dataclasses.dataclass
class State:
    """What a member reports about itself."""
    healthy: bool = False
    reason: str = ""
    leader: bool = False
    term: int = 0
    committed: int = 0
    applied: int = 0


class Member(local_cluster.Member):
    # A member that hangs holds up the status line for this long. But under ./x races, /metrics takes up to 3 s, and a
    # member writes the page even if we stop waiting: our requests would pile up.
    http_timeout_s = 6.0 if "TSAN_OPTIONS" in os.environ else 1.0

    def __init__(self, index: int, binary: pathlib.Path, data: pathlib.Path, zookeeper: bool = False) -> None:
        # Absolute paths, because a user may copy the command from the process list and run it in any folder.
        super().__init__(NAMES[index], [str(binary.resolve()), "server"], f"127.0.0.1:{CLIENT_PORTS[index]}",
                         f"127.0.0.1:{PEER_PORTS[index]}", data)
        self.data_dir = self.data_dir.resolve()
        self.index = index
        self.binary = binary
        self.ports = [CLIENT_PORTS[index], PEER_PORTS[index]]
        self.disk = data / f"{self.name}.objects"
        self.cuts = run_faults.Cuts(data / f"{self.name}.cut")
        self.environment = self.cuts.environment(binary.resolve())
        self.zookeeper = self.s3 = ""
        if zookeeper:
            self.open_zookeeper()
        self.was_up = False
        self.log_start = 0  # where the log of this run starts

    def open_zookeeper(self) -> None:
        self.zookeeper = f"127.0.0.1:{ZOOKEEPER_PORTS[self.index]}"
        self.ports.append(ZOOKEEPER_PORTS[self.index])
        self.extra += [f"--listen-zookeeper-urls={self.zookeeper}", "--zookeeper-words=*"]

    def open_s3(self) -> None:
        self.s3 = f"http://127.0.0.1:{S3_PORTS[self.index]}"
        self.ports.append(S3_PORTS[self.index])
        self.extra.append(f"--listen-s3-urls={self.s3}")

    def open_mounts(self) -> None:
        self.ports.append(MOUNT_PORTS[self.index])
        self.extra.append(f"--listen-mount-urls=http://127.0.0.1:{MOUNT_PORTS[self.index]}")

    def start(self) -> None:
        try:
            self.log_start = self.log.stat().st_size if self.log.exists() else 0
            self.spawn([*self.command, *self.flags()], preexec_fn=end_with_parent)
        except OSError as error:
            raise CannotRun(f"{self.name} cannot be started: {error.filename}: {error.strerror}") from error

    def how_it_ended(self) -> str:
        """How the member ended, with the relevant part of its log."""
        code = self.process.returncode
        how = f"{self.name} exited with status {code}"
        if code < 0:
            how = f"{self.name} was killed by signal {-code} ({signal.Signals(-code).name})"
        if code in (0, -signal.SIGKILL):
            return how  # a program cannot log its own SIGKILL
        # A member that ends by itself gives the reason in its last line.
        return f"{how}; the end of {self.log}:\n{self.log_tail(1 if code > 0 else LOG_TAIL_LINES)}"

    def log_tail(self, count: int = LOG_TAIL_LINES) -> str:
        with open(self.log, "rb") as log:
            log.seek(self.log_start)
            lines = log.read().decode(errors="replace").splitlines()
        return "\n".join("    " + line for line in lines[-count:]) or "    (its log is empty)"

    def listener(self) -> Listener | None:
        """The process that listens on its addresses, whoever started it."""
        return next(filter(None, map(find_listener, self.ports)), None)

    def started_by_hand(self, listener: Listener) -> bool:
        """Whether this process is the member, and not another program."""
        return f"--data-dir={self.data_dir}" in listener.command

    def post(self, path: str, **request: str) -> bytes:
        with local_cluster.opener(None).open(self.client_url() + path, json.dumps(request).encode(),
                                             self.http_timeout_s) as answer:
            return bytes(answer.read())

    def ask(self) -> State | None:
        """None if it does not answer."""
        metrics = self.metrics()
        if not metrics:
            return None
        try:
            health = self.get("/health")
        except OSError:
            # The member asks the others about its health, which may take longer than we wait.
            health = (0, "its health is not known yet")
        return State(
            healthy=health[0] == 200,
            reason=health[1].strip(),
            leader=metrics.get("etcd_server_is_leader") == 1,
            term=int(metrics.get("cairn_raft_term", 0)),
            committed=int(metrics.get("etcd_server_proposals_committed_total", 0)),
            applied=int(metrics.get("etcd_server_proposals_applied_total", 0)))

    def writes_per_second(self) -> float | None:
        """Of the whole cluster. None without an answer, or if the report needs a login.

        Raft's counters do not tell, because one entry may hold many writes.
        """
        try:
            status, report = self.get("/status/report")
        except OSError:
            return None
        return float((json.loads(report).get("load") or {}).get("writes_per_second", 0)) if status == 200 else None


class Screen:
    """On a terminal, a status line that is updated in place. Otherwise plain lines."""

    def __init__(self) -> None:
        self.tty = sys.stdout.isatty()
        self.status_length = 0  # of the status line that is visible now

    def erase(self) -> str:
        """The text that removes the status line. It covers several rows if the terminal has become narrower."""
        if self.status_length == 0:
            return ""
        rows = -(-self.status_length // shutil.get_terminal_size().columns)
        return (f"\033[{rows - 1}A" if rows > 1 else "") + "\r\033[J"

    def say(self, text: str) -> None:
        with contextlib.suppress(OSError):  # the members must be stopped even if the terminal has closed
            print(self.erase() + text, flush=True)
        self.status_length = 0

    def status(self, text: str) -> None:
        if not self.tty:
            print(text, flush=True)
            return
        text = text[:shutil.get_terminal_size().columns - len("^C ")]  # at the end, the terminal writes ^C after it
        print(self.erase() + text, end="", flush=True)
        self.status_length = len(text)


class Supervisor:
    """Follows the members, tells the user what happens to them, and stops them."""

    def __init__(self, members: list[Member], folder: ClusterFolder, screen: Screen, stopping: threading.Event) -> None:
        self.members = members
        self.folder = folder
        self.screen = screen
        self.stopping = stopping
        self.workers = Workers(members[0].command[0], folder.path)
        self.pool = concurrent.futures.ThreadPoolExecutor(len(members))

    def ask_all(self) -> dict[Member, State | None]:
        return dict(zip(self.members, self.pool.map(Member.ask, self.members)))

    def wait_until_healthy(self) -> bool:
        """True once all members are healthy. False if one died or took too long, or if the user stopped waiting."""
        deadline = time.monotonic() + START_TIMEOUT_S
        while not self.stopping.is_set():
            dead = [m for m in self.members if not m.running()]
            for member in dead:
                self.screen.say(member.how_it_ended())
            if dead:
                return False
            states = self.ask_all()
            if all(state is not None and state.healthy for state in states.values()):
                for member in self.members:
                    member.was_up = True
                return True
            if time.monotonic() > deadline:
                for member, state in states.items():
                    why = "does not answer" if state is None else state.reason
                    self.screen.say(f"{member.name}: {why}; the end of {member.log}:\n{member.log_tail()}")
                return False
            self.stopping.wait(0.1)
        return False

    def watch(self) -> None:
        """Prints one line per second until the user stops it."""
        when = time.monotonic()
        while not self.stopping.wait(max(0.0, when + 1.0 - time.monotonic())):
            self.restart_as_asked()
            states = self.ask_all()
            when = time.monotonic()
            self.report_changes(states)
            for line in self.workers.newly_ended():
                self.screen.say(line)
            up = {m: s for m, s in states.items() if s is not None}
            committed = max((s.committed for s in up.values()), default=None)
            rate = next((m.writes_per_second() for m, s in up.items() if s.healthy), None)
            self.screen.status(self.line(up, committed, rate))

    def restart_as_asked(self) -> None:
        """Handles the requests of `./x run --restart`."""
        for member in self.members:
            if (request := self.folder.request_for(WORKERS[member.index])).exists():
                self.workers.restart(member.name, end_with_parent)
                request.unlink()
            request = self.folder.request_for(member.name)
            if not request.exists():
                continue
            if member.running():
                self.end([member])
            elif (listener := member.listener()) is not None:
                self.screen.say(f"{member.name} is not restarted: {listener.describe()} uses its address")
                request.unlink()
                continue
            try:
                member.start()
            except CannotRun as error:
                self.screen.say(str(error))
            member.was_up = False
            request.unlink()

    def line(self, up: dict[Member, State], committed: int | None, rate: float | None) -> str:
        """The most important part comes first, because a narrow terminal cuts off the rest."""
        leaders = [m for m, s in up.items() if s.leader]
        # After a partition, an old leader may not know yet that it no longer leads. So the highest term wins.
        leader = max(leaders, key=lambda m: up[m].term, default=None)
        parts, lags = [], []
        for member in self.members:
            state = up.get(member)
            if state is None:
                health = "PAUSED" if member.running() and member.is_paused() else "DOWN"
            elif not state.healthy:
                health = "UNHEALTHY"
            else:
                health = "leader" if member is leader else "ok"
            parts.append(f"{member.name} {health}")
            lags.append("-" if state is None or committed is None else str(committed - state.applied))
        if leader is None:
            parts.append("no leader")
        if cuts := [f"{a.name}>{b.name}" for a in self.members for b in self.members
                    if a.cuts.has(PEER_PORTS[b.index])]:
            parts.append("cut " + " ".join(cuts))
        if rate is not None:
            parts.append(f"{rate:,.0f} writes/s")
        if up:
            parts.append(f"term {max(s.term for s in up.values())}")
            parts.append(f"commit {committed}")
            parts.append("lag " + " ".join(lags))
        parts.append(time.strftime("%H:%M:%S"))
        return "  ".join(parts)

    def report_changes(self, states: dict[Member, State | None]) -> None:
        for member, state in states.items():
            if member.started is not None and not member.running():
                self.screen.say(f"{member.how_it_ended()}\nTo start it again, type in another terminal:\n"
                                f"  {restart_command(member.name, self.folder.path)}")
                member.started = None
                member.was_up = False
                continue  # its answer may be from before its end
            up = state is not None
            if up and not member.was_up:
                own = member.started
                how = f": {started_elsewhere(member)}" if own is None else f" as process {own.pid}"
                self.screen.say(f"{member.name} is back{how}")
            elif member.was_up and not up and member.started is not None:
                self.screen.say(f"{member.name} does not answer")
            member.was_up = up

    def end(self, members: list[Member]) -> bool:
        """Stops these members at the same time and waits for them. Returns whether all ended cleanly."""
        own = [m for m in members if m.running()]
        for member in own:
            member.process.terminate()
            member.resume()
        deadline = time.monotonic() + STOP_TIMEOUT_S
        clean = True
        for member in own:
            if not member.wait_or_kill(max(0.1, deadline - time.monotonic())):
                self.screen.say(f"{member.name} did not stop within {STOP_TIMEOUT_S:.0f} s and was killed. "
                                f"{member.log} may say more")
            status = member.process.returncode
            if status not in (0, -signal.SIGKILL):
                self.screen.say(f"When stopped, {member.how_it_ended()}")
            clean = clean and status == 0
        return clean

    def stop(self) -> bool:
        """Stops all members that this script started, the leader last. Returns whether all ended cleanly.

        A leader that must stop first transfers its leadership. If the others are already gone, it would wait 3 s for
        that. But after an election timeout, which is 1 s, it notices that it has no followers and steps down. Then it
        stops immediately.
        """
        self.workers.stop()
        leaders = [m for m in self.members if m.leads()]
        clean = self.end([m for m in self.members if m not in leaders])
        elsewhere = [m for m in self.members if m.started is None and m.was_up]
        deadline = time.monotonic() + STEP_DOWN_TIMEOUT_S
        while not elsewhere and any(m.leads() for m in leaders) and time.monotonic() < deadline:
            time.sleep(0.02)
        clean = self.end(leaders) and clean
        for member in elsewhere:
            self.screen.say(f"{member.name} still runs: {started_elsewhere(member)}")
        self.pool.shutdown(wait=False)
        return clean


def started_elsewhere(member: Member) -> str:
    listener = member.listener()
    if listener is None or listener.pid is None:
        return "it was started elsewhere, and has to be stopped there"
    return f"it was started elsewhere. `kill {listener.pid}` stops it"


def restart_command(name: str, data: pathlib.Path) -> str:
    return f"./x run --restart {name}" + ("" if data == DEFAULT_DATA else f" --data {shlex.quote(str(data))}")


def refuse_busy_ports(members: list[Member]) -> None:
    """Says which processes use the ports, and how to stop them."""
    reasons, pids = [], []
    for member in members:
        for port in member.ports:
            if can_bind(port, reuse=True):
                continue
            listener = find_listener(port)
            if listener is None:
                reasons.append(f"Port {port}, which {member.name} needs, is in use by a connection.")
            elif listener.pid in pids:
                continue
            elif member.started_by_hand(listener):
                reasons.append(f"{member.name} runs already, as process {listener.pid}: it was started elsewhere.")
            else:
                reasons.append(f"Port {port}, which {member.name} needs, is in use by {listener.describe()}.")
            if listener is not None and listener.pid is not None:
                pids.append(listener.pid)
    if pids:
        reasons.append(f"To stop {'it' if len(pids) == 1 else 'them'}: kill {' '.join(map(str, pids))}")
    if reasons:
        raise CannotRun("\n".join(reasons))


def etcdctl_agrees(endpoints: str, screen: Screen) -> None:
    etcdctl = shutil.which("etcdctl")
    if etcdctl is None:
        return
    result = subprocess.run(
        [etcdctl, f"--endpoints={endpoints}", "endpoint", "health"], env={**os.environ, "ETCDCTL_API": "3"},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30, check=False,
        start_new_session=True)  # Ctrl-C must not reach it, because it would then fail
    if result.returncode != 0:
        screen.say("etcdctl does not agree that all members are healthy:\n" + result.stdout)


def cairn(member: Member, *arguments: str) -> subprocess.CompletedProcess[str]:
    # The machine may be busy, and the members have only just started.
    environment = {"LANG": "C", "ETCDCTL_DIAL_TIMEOUT": "30s", "ETCDCTL_COMMAND_TIMEOUT": "30s"}
    return subprocess.run([member.command[0], *arguments], env=environment, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False, start_new_session=True)


def open_services(members: list[Member], screen: Screen) -> None:
    """Opens those that the program has, if their ports are free."""
    flags = cairn(members[0], "help", "server").stdout

    def can_open(service: str, ports: list[int]) -> bool:
        if f"listen-{service.lower()}-urls" not in flags:
            return False
        busy = [port for port in ports if not can_bind(port, reuse=True)]
        if busy:
            screen.say(f"{service} stays off, because its port {busy[0]} is in use.")
        return not busy
    zookeeper = not members[0].zookeeper and can_open("ZooKeeper", ZOOKEEPER_PORTS)
    s3 = can_open("S3", S3_PORTS)
    mounts = can_open("Mount", MOUNT_PORTS)
    for member in members:
        if zookeeper:
            member.open_zookeeper()
        if s3:
            member.open_s3()
        if mounts:
            member.open_mounts()
        # Without the disks of an earlier run, the cluster would miss their copies.
        if s3 or mounts or member.disk.exists():
            member.extra.append(f"--disk={member.disk.resolve()}")


def s3_commands(member: Member, data: pathlib.Path) -> str:
    """Keeps an access key in a file, and says how to use it."""
    if not member.s3:
        return ""
    file, where = data / "s3.env", f"--endpoints={member.client}"
    known = re.search(r"AWS_ACCESS_KEY_ID=(\w+)", file.read_text(encoding="utf-8")) if file.exists() else None
    listed = cairn(member, "key", "ls", where)
    if known is None or (listed.returncode == 0 and not re.search(f"{known[1]} .*jobs", listed.stdout)):
        cairn(member, "key", "rm", "x-run", where)
        added = cairn(member, "key", "add", "x-run", "--jobs", where)
        if added.returncode != 0:
            return f"S3 is at {member.s3}, but no access key could be made: {added.stderr}"
        file.touch(mode=0o600)
        file.write_text(f"{added.stdout}export AWS_DEFAULT_REGION=us-east-1\nexport AWS_ENDPOINT_URL={member.s3}\n"
                        f'export PATH="$PATH":{shlex.quote(os.path.dirname(member.command[0]))}\n', encoding="utf-8")
    aws = f"aws --endpoint-url {member.s3} s3"
    return f"""S3: . {shlex.quote(str(file))}     # an access key, and cairn in PATH
    {aws} mb s3://photos
    {aws} cp README.md s3://photos
    {aws} cp s3://photos/README.md -
"""


def start_workers(members: list[Member], workers: Workers) -> str:
    """Returns a first job to type, or why there are no workers."""
    if not members[0].s3:
        return ""
    why_not = workers.start(NAMES, functools.partial(cairn, members[0]), members[0].client, end_with_parent)
    if why_not:
        return f"No workers: {why_not}.\n"
    return """    cairn job run -input s3://photos/README.md -output s3://photos/words \\
      -mapper "tr -s ' ' '\\n'" -reducer 'uniq -c'     # on three workers
"""


def sqlite_commands(binary: pathlib.Path, data: pathlib.Path) -> str:
    library = binary.with_name("libcairn-sqlite.so")
    if not library.exists():
        return ""
    # Without a slash, the shell and the loader would search for these.
    program, preload = (shlex.quote(os.path.join(path.parent, path.name)) for path in (binary, library))
    link = shlex.quote(str(data / "shop.db"))
    return f"""SQLite: {program} volume create shop --link {link}
    LD_PRELOAD={preload} sqlite3 {link}
"""


def welcome(members: list[Member], endpoints: str, data: pathlib.Path, workers: Workers) -> str:
    """Fits on a terminal of 80x24 together with the status line. The next command for the user comes last."""
    client = "" if shutil.which("etcdctl") else "etcdctl is not installed. As root: apt-get install etcd-client\n"
    zookeeper = f"ZooKeeper: zkCli.sh -server {','.join(m.zookeeper for m in members)}\n"
    victim = members[0]
    services = s3_commands(members[1], data) + start_workers(members, workers) + sqlite_commands(victim.binary, data)
    if victim.s3 and MOUNT_PORTS[0] in victim.ports:  # S3's file puts cairn in PATH
        services += "File system: cairn fs create home; mkdir -p mnt; cairn mount home mnt\n"
    return f"""\
Three members run: {", ".join(m.name for m in members)}. Their data and logs are in {data}/.
Ctrl-C stops them. The next ./x run goes on with the same data.
Status page: http://{members[1].client}/   Metrics: http://{victim.client}/metrics
{zookeeper if victim.zookeeper else ""}{services}
In another terminal, kill {victim.name} and start it again. The cluster goes on meanwhile:
  kill -9 {victim.process.pid}
  {restart_command(victim.name, data)}     # --help has more faults

{client}Talk to the cluster from another terminal with etcdctl:
  export ETCDCTL_API=3
  export ETCDCTL_ENDPOINTS={endpoints}
  etcdctl put greeting hello; etcdctl get greeting"""


def refuse_if_busy(members: list[Member], folder: ClusterFolder) -> None:
    folder.refuse_if_taken()
    refuse_busy_ports(members)


def run(members: list[Member], folder: ClusterFolder, screen: Screen) -> int:
    binary = pathlib.Path(members[0].command[0])
    if not binary.exists():
        raise CannotRun(f"{binary} does not exist. ./x build makes it.")
    refuse_if_busy(members, folder)
    folder.take()
    open_services(members, screen)

    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # under nohup, the cluster outlasts its terminal
        signal.signal(signal.SIGHUP, lambda *_: stopping.set())
    supervisor = Supervisor(members, folder, screen, stopping)
    try:
        for member in members:
            member.cuts.clear()
            member.start()
        up = supervisor.wait_until_healthy()
        if up:
            endpoints = ",".join(m.client for m in members)
            etcdctl_agrees(endpoints, screen)
            screen.say(welcome(members, endpoints, folder.path, supervisor.workers))
            supervisor.watch()
    finally:
        screen.say("stopping")
        clean = supervisor.stop()
    if not up:
        return 0 if stopping.is_set() else 1
    screen.say("stopped" if clean else "stopped, but not all of them cleanly")
    return 0 if clean else 1


def restart(names: list[str], members: list[Member], folder: ClusterFolder, screen: Screen) -> None:
    """Asks the `./x run` in the other terminal to do it. Ctrl-C there still stops all members."""
    for name in names:
        folder.request_for(name).touch()
    for name in names:
        request = folder.request_for(name)
        if name in NAMES:
            await_restart(members[NAMES.index(name)], request, screen)
            continue
        local_cluster.wait_for(lambda: not request.exists(), f"the start of {name}", RESTART_TIMEOUT_S,
                               failure=CannotRun)
        if run_faults.find_process(folder, name) is None:
            raise CannotRun(f"{name} does not run. The terminal of ./x run says why.")
        screen.say(f"{name} runs again")


def await_restart(member: Member, request: pathlib.Path, screen: Screen) -> None:
    started = time.monotonic()
    state = None
    while time.monotonic() < started + RESTART_TIMEOUT_S:
        state = None if request.exists() else member.ask()
        # Without a majority it does not serve, and the user must start another member first.
        if state is not None and (state.healthy or time.monotonic() > started + LEADER_TIMEOUT_S):
            but = "" if state.healthy else f", but is not healthy yet: {state.reason}"
            screen.say(f"{member.name} runs again{but}")
            return
        time.sleep(0.1)
    request.unlink(missing_ok=True)
    raise CannotRun(f"{member.name} does not answer. The terminal of ./x run and {member.log} say more.")


def cut(links: list[tuple[Member, Member]], folder: ClusterFolder) -> None:
    """A member sends Raft's messages only on connections that it has dialled. So each direction can be cut alone."""
    if not links:
        raise CannotRun("--cut-from and --cut-to need two different members.")
    ports = {}
    for member in set(itertools.chain(*links)):
        ports[member] = {PEER_PORTS[member.index]}
        if member.listener() is not None:
            pid = run_faults.require_process(folder, member.name)
            run_faults.require_library(pid, member.name)
            ports[member] |= ports_of(pid) - set(CLIENT_PORTS)  # its data port is any free one
    for source, target in links:
        source.cuts.add(ports[target])


def lead(heir: Member, members: list[Member]) -> None:
    def leads(member: Member) -> bool:
        return member.metrics().get("etcd_server_is_leader") == 1

    def handed_over() -> bool:
        if leads(heir):
            return heir.healthy()
        for leader in filter(leads, members):
            with contextlib.suppress(OSError):
                target = json.loads(heir.post("/v3/maintenance/status"))["header"]["member_id"]
                leader.post("/v3/maintenance/transfer-leadership", targetID=target)
        return False
    local_cluster.wait_for(handed_over, f"The lead of {heir.name}", RESTART_TIMEOUT_S, failure=CannotRun,
                           explain=lambda: "It must run and reach a majority, and users must be off.")


def intervene(options: argparse.Namespace, members: list[Member], folder: ClusterFolder, screen: Screen) -> None:
    """Does what the options ask for, in the order of the help."""
    if folder.taken_by() is None:
        raise CannotRun(f"No cluster runs in {folder.path}/. ./x run starts all its members.")
    run_faults.send_signal(folder, options.kill, signal.SIGKILL)
    run_faults.send_signal(folder, options.pause, signal.SIGSTOP)
    run_faults.send_signal(folder, options.resume, signal.SIGCONT)
    if options.heal:
        for member in members:
            member.cuts.clear()
    restart(options.restart, members, folder, screen)
    if options.lead:
        lead(members[NAMES.index(options.lead)], members)
    links = [(a, b) for a in members for b in members if a is not b]
    if options.cut:
        cut([(a, b) for a, b in links if options.cut in (a.name, b.name)], folder)
    if options.cut_from or options.cut_to:
        cut([(a, b) for a, b in links if options.cut_from in (None, a.name) and options.cut_to in (None, b.name)],
            folder)


def parse(arguments: collections.abc.Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./x run", description=__doc__)
    parser.add_argument("--binary", metavar="FILE", type=pathlib.Path, default=pathlib.Path("build/release/cairn"),
                        help="the cairn to run, such as one of another build (default: %(default)s)")
    parser.add_argument("--data", metavar="FOLDER", type=pathlib.Path, default=DEFAULT_DATA,
                        help="where the members keep their data and logs (default: %(default)s)")
    parser.add_argument("--zookeeper", action="store_true",
                        help="do not start without ZooKeeper's protocol; otherwise it is off if one of its ports is in "
                             "use: " + ", ".join(map(str, ZOOKEEPER_PORTS)))
    # For ./x run, which only compiles if the members can then start.
    parser.add_argument("--check", action="store_true", help=argparse.SUPPRESS)
    group = parser.add_argument_group("while ./x run goes on in another terminal",
                                      "A MEMBER is m1, m2 or m3. A NAME may also be a worker, such as m1.worker. "
                                      "Several options take effect in this order.")
    names = functools.partial(group.add_argument, metavar="NAME", nargs="+", action="extend", default=[],
                              choices=NAMES + WORKERS)
    member = functools.partial(group.add_argument, metavar="MEMBER", choices=NAMES)
    actions = [
        names("--kill", help="end them with SIGKILL"),
        names("--pause", help="stop them with SIGSTOP"),
        names("--resume", help="let them go on"),
        group.add_argument("--heal", action="store_true", help="end all cuts"),
        names("--restart", help="start them again; one that runs is stopped first"),
        member("--lead", help="make it the leader of the default store"),
        member("--cut", help="drop all traffic between it and the other members; clients still reach it"),
        member("--cut-from", help="drop only what it sends"),
        member("--cut-to", help="drop only what is sent to it; with --cut-from, only on that one link")]
    options = parser.parse_args(arguments)
    options.intervenes = any(getattr(options, action.dest) for action in actions)
    return options


def main() -> int:
    options = parse()
    screen = Screen()
    folder = ClusterFolder(options.data)
    members = [Member(i, options.binary, options.data, options.zookeeper) for i in range(len(NAMES))]
    local_cluster.introduce(members)
    if options.check:
        refuse_if_busy(members, folder)
        return 0
    if options.intervenes:
        intervene(options, members, folder, screen)
        return 0
    return run(members, folder, screen)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CannotRun as problem:
        sys.exit(str(problem))
