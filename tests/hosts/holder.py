"""Runs a test in namespaces and a control group of its own, so that it leaves its machine as it was.

Inside, the test can write no file but those in its own folder. Its only network is a bridge without a way out. The
kernel ends all its processes and mounts when it ends."""

import contextlib
import ctypes
import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import signal
import struct
import subprocess
import sys
import time

import base

BRIDGE = "switch"
ADDRESS = "10.0.0.254"  # the test's own, in 10.0.0.0/24
GROUPS = pathlib.Path("/sys/fs/cgroup")  # inside, this is the test's control group
MARK = "CAIRN_HOSTS_INSIDE"
# The kernel changes these by itself, although root may write them.
COUNTERS = re.compile(r"/ns_last_pid$|/perf_event_max_sample_rate$|/stat_refresh$")


def shell(script: str, *arguments: object) -> None:
    subprocess.run(["sh", "-ec", script, "sh", *map(str, arguments)], check=True)


def is_inside() -> bool:
    return MARK in os.environ


def in_group(group: pathlib.Path) -> list[str]:
    """Makes a control group, and returns the words that run a command in it."""
    group.mkdir(exist_ok=True)
    return ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(group)]


def remove_group(group: pathlib.Path) -> None:
    """Kills all processes of a control group at once, and removes it with its children."""
    if not group.exists():
        return
    (group / "cgroup.kill").write_text("1")
    deadline = time.monotonic() + 60
    while "populated 1" in (group / "cgroup.events").read_text():
        assert time.monotonic() < deadline, f"the killed processes of {group} do not end"
        time.sleep(0.05)
    for folder, _, _ in os.walk(group, topdown=False):
        os.rmdir(folder)


def own_group() -> pathlib.Path:
    mounts = re.findall(r"(?m)^\S+ (\S+) cgroup2 ", pathlib.Path("/proc/self/mounts").read_text())
    if not mounts:
        sys.exit("this test needs control groups of version 2: mount cgroup2")
    return pathlib.Path(mounts[0] + re.search(r"(?m)^0::(.*)", pathlib.Path("/proc/self/cgroup").read_text())[1])


def state_of_machine() -> set[str]:
    """What a test could change despite read-only files: kernel settings, mounts, networks and services."""
    state = set()
    for folder, _, names in os.walk("/proc/sys"):
        for path in (pathlib.Path(folder, name) for name in names):
            with contextlib.suppress(OSError):  # some can only be written
                if path.stat().st_mode & 0o200 and not COUNTERS.search(str(path)):
                    state.add(f"{path} = {path.read_text().strip()}")
    commands = [["cat", "/proc/self/mounts"], ["ip", "-brief", "address"], ["ip", "route"],
                ["grep", "-H", "", own_group() / "cgroup.subtree_control"]]
    if os.path.isdir("/run/systemd/system"):
        commands.append(["systemctl", "list-unit-files", "--type=service", "--no-legend"])
    for command in commands:
        state.update(subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout.splitlines())
    return state


def make_files_read_only() -> None:
    """Debian 12's mount(8) cannot do this for a whole tree of mounts."""
    mount_setattr, recursive, read_only = 442, 0x8000, struct.pack("4Q", 1, 0, 0, 0)
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.syscall(mount_setattr, -1, b"/", recursive, read_only, ctypes.c_size_t(len(read_only))) != 0:
        raise OSError(ctypes.get_errno(), "cannot make the machine's files read-only")


def furnish(folder: pathlib.Path) -> None:
    assert os.getppid() == 1, f"only holder.enter() may set {MARK}"
    make_files_read_only()
    shell(f"""mount -t proc proc /proc; mount -t tmpfs -o mode=755 tmpfs /run
              mount --bind "$1" "$1"; mount -o remount,bind,rw "$1"; mkdir -m 1777 "$1/tmp"
              mount -t sysfs sysfs /sys; mount -t cgroup2 cgroup2 {GROUPS}
              ip link set lo up; ip link add name {BRIDGE} address 02:00:00:00:00:fe type bridge
              ip address add {ADDRESS}/24 dev {BRIDGE}; ip link set {BRIDGE} up""", folder)
    os.environ["TMPDIR"] = str(folder / "tmp")
    assert not any(os.access(path, os.W_OK) for path in ("/etc", "/usr", "/var", "/tmp", base.ROOT, base.FOLDER))
    assert not subprocess.check_output(["ip", "route", "show", "default"])


def hold(folder: pathlib.Path) -> int:
    # The name is the same each time, so a run removes the group that a killed one has left.
    group = own_group() / f"cairn-{folder.name}-{hashlib.sha256(bytes(folder)).hexdigest()[:8]}"
    remove_group(group)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    before = state_of_machine()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        # The shell stays as process 1, which reaps orphans.
        status = subprocess.run(
            [*in_group(group), "setpriv", "--pdeathsig=KILL", "unshare", "--net", "--mount", "--cgroup", "--uts",
             "--ipc", "--pid", "--kill-child", "sh", "-c", '"$@"; exit', "sh", sys.executable, *sys.orig_argv[1:]],
            env={**os.environ, MARK: "1"}, stdin=subprocess.DEVNULL).returncode
    except KeyboardInterrupt:
        status = 130
    finally:
        remove_group(group)
    if changes := before ^ state_of_machine():
        print("this machine has changed during the test:",
              *(f"{'before' if line in before else 'after'}: {line}" for line in sorted(changes)), sep="\n  ")
        return 1
    print("this machine's kernel settings, mounts, networks and services are as before; the control group is removed")
    return status


def enter(name: str) -> pathlib.Path:
    """Starts this program again inside, and exits with its status. There, it returns the test's new folder.

    So the code before this call runs twice, and only the first time with the network."""
    folder = base.FOLDER / name
    if is_inside():
        furnish(folder)
        return folder
    if os.geteuid() != 0:
        sys.exit("this test needs root, to make namespaces")
    base.FOLDER.mkdir(parents=True, exist_ok=True)
    with open(base.FOLDER / f"{name}.lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"another run uses {folder}: wait until it ends")
        sys.exit(hold(folder))
