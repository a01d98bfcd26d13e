"""Real members with a file system, and real mounts of it."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading

from cluster import BINARY, PATIENCE_S, Cluster, Process, free_ports, run_cairn

ISOLATED = "CAIRN_TEST_ISOLATED"


def isolate(limit_s=1500, more=()):
    """Starts the script again in namespaces of its own, so no mount and no process outlives it. `more` has further
    options of unshare.

    Returns why this machine cannot mount, or None.
    """
    if os.environ.get(ISOLATED):
        return None
    if os.geteuid() != 0:
        return "it needs root"
    try:
        os.close(os.open("/dev/fuse", os.O_RDWR))
    except OSError as error:
        return f"it needs /dev/fuse ({error})"
    unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", *more]
    probe = "mount -cin -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 probe /proc 3<>/dev/fuse"
    tried = subprocess.run([*unshare, "sh", "-c", probe], capture_output=True, text=True, check=False)
    if tried.returncode != 0:
        return f"it needs the right to mount ({tried.stderr.strip()})"
    # The namespace ends with its first process. That is a shell, because a script that waits in a mount cannot die.
    os.execvpe("timeout", ["timeout", "--foreground", "--kill-after=2", str(limit_s), *unshare,
                           "sh", "-c", '"$@"; exit', "sh", sys.executable, "-B", *sys.argv],
               {**os.environ, ISOLATED: "1"})


def is_mounted(path):
    """Also for a dead or paused mount."""
    escaped = str(path).replace(" ", r"\040")
    return f" {escaped} fuse.cairn " in pathlib.Path("/proc/self/mounts").read_text()


def shell(script, folder, timeout_s=PATIENCE_S):
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=folder, stdin=subprocess.DEVNULL, text=True,
                          capture_output=True, timeout=timeout_s, check=False,
                          env={"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"})
    assert done.returncode == 0, f"status {done.returncode} of: {script}\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
    return done.stdout


class Mount(Process):
    """`cairn mount` in the foreground. `mount / "name"` is a path in it."""

    def __init__(self, name, path, flags, within=()):
        super().__init__(path.name, [*within, BINARY, "mount", "--foreground", name, path, *flags],
                         path.with_suffix(".log"))
        self.path = path
        path.mkdir(exist_ok=True)

    def __truediv__(self, name):
        return self.path / name

    def start(self):
        self.start_until(" mounted name=")

    def kill(self):
        """The kernel may hold a mount that is killed, so this wait has a limit."""
        if self.started:
            self.process.kill()
            self.process.wait(PATIENCE_S)

    def unmount(self):
        """Returns the exit status."""
        subprocess.run(["umount", "--internal-only", self.path], check=True)
        return self.process.wait(PATIENCE_S)

    @contextlib.contextmanager
    def paused(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def peak_mib(self):
        return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text())[1]) / 1024


class MountCluster(Cluster):
    """After `limit_s` all mounts are killed, so a call that hangs fails instead."""

    def __init__(self, size=3, limit_s=3 * PATIENCE_S, **options):
        super().__init__(size, **options)
        self.folder.chmod(0o755)
        self.mounts = []
        self.watchdog = threading.Timer(limit_s, self.end_mounts)
        self.watchdog.daemon = True
        for member, port in zip(self.members, free_ports(size)):
            member.mount_port = port
            member.disk = self.folder / f"{member.name}.objects"

    def __enter__(self):
        for member in self.members:
            member.extra.append(f"--listen-mount-urls={member.client_scheme}://127.0.0.1:{member.mount_port}")
        self.watchdog.start()
        return super().__enter__()

    def end_mounts(self):
        for mount in self.mounts:
            if mount.started:
                mount.process.kill()
        for path in re.findall(rf" ({re.escape(str(self.folder))}/\S+) fuse\.cairn ",
                               pathlib.Path("/proc/self/mounts").read_text()):
            subprocess.run(["umount", "--internal-only", "--force", "--lazy", path.replace(r"\040", " ")], check=False)

    def end(self):
        self.watchdog.cancel()
        self.end_mounts()
        super().end()

    def processes(self):
        return [*self.mounts, *super().processes()]

    def endpoints(self, first=0):
        return ",".join(member.endpoint() for member in self.members[first:] + self.members[:first])

    def fs(self, *arguments):
        done = run_cairn("fs", *arguments, f"--endpoints={self.endpoints()}", "--command-timeout=60s",
                         *self.etcdctl_flags)
        assert done.returncode == 0, f"cairn fs {arguments}: {done.stdout}{done.stderr}\n{self.logs()}"
        return done.stdout

    def mount(self, name, at=0, *flags, within=()):
        """`at`: the number of the member that it tries first. `within`: a command that starts the mount."""
        self.mounts.append(Mount(name, self.folder / f"mount{len(self.mounts)}",
                                 [f"--endpoints={self.endpoints(at)}", "--command-timeout=60s", *flags], within))
        self.mounts[-1].start()
        return self.mounts[-1]

    def restart(self, *members):
        for member in members:
            member.kill()
        for member in members:
            member.start()
        self.wait_healthy()
