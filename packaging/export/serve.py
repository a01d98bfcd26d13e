#!/usr/bin/python3 -B
"""Serves a file system by NFS and SMB, on one machine at a time. See docs/operating/nfs.md.

This program waits in `cairn run`, which starts it again with --hold once this machine has the lock. The holder mounts,
fences its predecessor, starts Debian's servers, and takes the addresses, in that order. If any part fails, it gives
everything up, and a standby takes over.
"""

import argparse
import contextlib
import errno
import fcntl
import json
import os
import pathlib
import pwd
import queue
import shutil
import signal
import socket
import string
import struct
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Callable

import bound_share
import export_settings
from bound_share import BoundShare
from export_settings import BadSetting, Settings, Share
from floating_address import FloatingAddress

PROGRAM = pathlib.Path(__file__).resolve()
RUN = pathlib.Path("/run/cairn-export")
FILES, STATE, SAMBA, HEALTHY = RUN / "files", RUN / "state", RUN / "samba", RUN / "healthy"
SHARES = RUN / "shares"  # see bound_share.py
FENCE = ".cairn-export.lock"
NFS_PORT, SMB_PORT, STATD_PORT = 2049, 445, 4046
BAD_SETTING = 2  # the unit does not restart after this status
TICKLES = 3  # a packet may be lost
FOLLOW_SHARES_S = 2

# The procedure NULL of NFS, in one record. A server without version 4 answers too.
NFS_PING = struct.pack("!11I", 1 << 31 | 40, 1, 0, 2, 100003, 4, 0, 0, 0, 0, 0)
# SMB2's NEGOTIATE for the dialects 2.1 and 3.0.2, after its length and its header.
SMB_PING = struct.pack("!I", 104) + struct.pack("<4sH58xHHH30xHH", b"\xfeSMB", 64, 36, 2, 1, 0x210, 0x302)


def say(text: str) -> None:
    print(f"cairn-export: {text}", file=sys.stderr, flush=True)


def fill(template: str, **values: object) -> str:
    return string.Template(PROGRAM.with_name(template).read_text(encoding="utf-8")).substitute(values)


def identity(settings: Settings) -> str:
    """The servers' name for the export. Clients may take two servers of one name for the same, so it is unique."""
    return f"CAIRN-{zlib.crc32(f'{settings.state} {settings.addresses[0]}'.encode()):08X}"


def ganesha_config(settings: Settings, shares: list[Share]) -> str:
    text = fill("ganesha.conf", versions=", ".join(settings.nfs_versions), has_version_3=str(settings.has_nfs3).lower(),
                identity=identity(settings), state=STATE, grace=settings.grace_s, lease=settings.grace_s * 3 // 4)
    for share in shares:
        if share.nfs_clients:
            text += fill("ganesha-share.conf", number=share.number, folder=FILES / share.path, name=share.name,
                         squash="root_squash" if share.root_squash else "no_root_squash", options=share.ganesha,
                         clients=", ".join(share.nfs_clients), access="RO" if share.read_only else "RW")
    return text


def samba_config(settings: Settings, shares: list[tuple[Share, BoundShare]]) -> str:
    lines = [fill("smb.conf", netbios_name=identity(settings), state=STATE, local=SAMBA, fence=FENCE), settings.samba]
    for share, bound in shares:
        lines += [f"[{share.name}]", f"path = {bound.live}", f"shadow:mountpoint = {bound.live}",
                  f"shadow:snapdir = {bound.versions}", f"read only = {share.read_only}",
                  f"valid users = {'' if '*' in share.smb_users else ' '.join(share.smb_users)}", share.samba, ""]
    return "\n".join(lines)


def existing_shares(settings: Settings) -> list[Share]:
    """A client may have removed a share's folder, or replaced it by a symlink. The other shares must still start.
    If that happens after this check, Ganesha follows no symlink in the path, and Samba gets a BoundShare."""
    shares = []
    for share in settings.shares:
        folder = FILES / share.path
        if os.path.realpath(folder) == str(folder) and folder.is_dir():
            shares.append(share)
        else:
            say(f"[{share.name}] is left out, because /{share.path} is not a folder; make it, and restart the export")
    return shares


def store(path: pathlib.Path, text: str) -> None:
    """The mount keeps its changes in order, and makes the rename durable."""
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").replace(path)


def next_epoch() -> int:
    """Ganesha's write verifier, and the prefix of its client ids. If it stayed the same, clients would not resend their
    unstable writes. Ganesha's own choice is the time in seconds, which two machines may share. Here the time only keeps
    the number new after the state has been restored from a backup."""
    path = STATE / "epoch"
    epoch = max(int(path.read_text()) + 1 if path.exists() else 0, int(time.time()))
    try:
        store(path, f"{epoch}\n")
    except OSError as error:
        # A full cluster must still serve, so that clients can delete files. The time then has to do.
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
    return epoch


def is_named(file: int, path: pathlib.Path) -> bool:
    try:
        return os.path.samestat(os.fstat(file), path.lstat())
    except FileNotFoundError:
        return False


def ping(port: int, request: bytes) -> None:
    """Waits for as long as the server hangs."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(request)
        if not connection.recv(4096):
            raise ConnectionResetError(f"the server on port {port} has closed the connection")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Holder:
    """Runs while this machine has the lock. Any call into a mount may hang, so threads make those calls. The main
    thread only waits for the first reason to stop."""

    def __init__(self, settings: Settings):
        self.settings = settings
        self.addresses = [FloatingAddress(address, settings.interface) for address in settings.addresses]
        self.pings = [(NFS_PORT, NFS_PING)] * settings.has_nfs + [(SMB_PORT, SMB_PING)] * settings.has_smb
        self.mounts: list[subprocess.Popen[bytes]] = []
        self.servers: list[subprocess.Popen[bytes]] = []
        self.fences: dict[pathlib.Path, int] = {}  # by mount
        self.tick_s = settings.ttl_s / 10
        self.ends: queue.SimpleQueue[str | None] = queue.SimpleQueue()  # a failure, or None for an order to stop
        # Threads hold this to start a process or to take an address. The main thread takes it for good when it stops.
        self.acting = threading.Lock()

    def run(self) -> int:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: self.ends.put(None))
        self.in_thread(self.serve)
        failure = self.ends.get()
        self.acting.acquire()
        say(f"giving the export up: {failure or 'it was told to stop'}")
        # The servers get no chance to tidy up, so that the next holder finds their records as after a crash.
        for server in self.servers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(-server.pid if os.getpgid(server.pid) == server.pid else server.pid, signal.SIGKILL)
        for address in self.addresses:
            address.release()
        # A mount that ends in order also ends its session, so the next holder need not wait for the lease.
        for mount in self.mounts:
            mount.terminate()
        for mount in self.mounts:
            mount.wait()
        return 1 if failure else 0

    def in_thread(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except Exception as error:
                self.ends.put(str(error) or repr(error))
        threading.Thread(target=guarded, daemon=True).start()

    def spawn(self, kind: list[subprocess.Popen[bytes]], *command: object, may_end: bool = False) -> None:
        """The process stays in our group, which `cairn run` kills with one signal. If the mounts died before Ganesha,
        it would answer its waiting calls with errors. If they were to die after us, a mount that hangs would keep us
        alive, and the lock with us. Only smbd gets a group of its own, because it signals its group when it ends."""
        def watch() -> None:
            # The process is not reaped, so nobody else can get its id before we signal it.
            os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
            self.ends.put(f"{'a mount' if kind is self.mounts else command[0]} has ended")
        with self.acting:
            process = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL,
                                       process_group=0 if command[0] == "smbd" else None)
            kind.append(process)
        if not may_end:
            self.in_thread(watch)

    def serve(self) -> None:
        for address in self.addresses:
            address.check_link()
        self.mount()
        shares = existing_shares(self.settings)
        if self.settings.has_smb:
            self.start_samba(shares)
        if self.settings.has_nfs3:
            self.start_statd()
        if self.settings.has_nfs:
            (RUN / "ganesha.conf").write_text(ganesha_config(self.settings, shares), encoding="utf-8")
            self.spawn(self.servers, "ganesha.nfsd", "-F", "-L", "STDERR", "-f", RUN / "ganesha.conf",
                       "-p", RUN / "ganesha.pid", "-E", next_epoch())
        for port, request in self.pings:
            while not is_listening(port):
                time.sleep(0.1)
            ping(port, request)
        self.hold_addresses()
        self.in_thread(self.keep_addresses)
        if self.settings.has_nfs3:
            self.notify_clients()
        say(f"serving {self.settings.file_system} at {', '.join(map(str, self.settings.addresses))}")
        self.in_thread(self.follow_connections)
        self.check_health()

    def mount(self) -> None:
        # Every user may write to the root of a new file system, so local users stay out until we have closed it.
        RUN.chmod(0o700)
        # NFS promises that each change of names and attributes is durable.
        for name, folder in (self.settings.file_system, FILES), (self.settings.state, STATE):
            folder.mkdir(exist_ok=True)
            self.spawn(self.mounts, "cairn", "mount", "--foreground", "-o", "dirsync", name, folder)
        for folder in FILES, STATE:
            while not folder.is_mount():
                time.sleep(0.1)
            self.fence(folder)
        STATE.chmod(0o755)
        RUN.chmod(0o755)

    def fence(self, folder: pathlib.Path) -> None:
        """Returns when the session of the previous holder's mount has ended.

        That session still has the clients' file locks, which they could not reclaim. And if its machine was only
        frozen, it could save old changes later. So each holder keeps a file lock. Asking for it ends the previous
        session once that has lapsed. The previous mount then refuses all changes, because it has lost a file lock."""
        try:
            fence = os.open(folder / FENCE, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        except OSError as error:
            if error.errno == errno.EROFS and folder == FILES:
                return  # such a mount has no changes, and its clients only have shared locks
            raise
        try:
            os.lockf(fence, os.F_TLOCK, 0)
        except BlockingIOError:
            say(f"waiting until the previous holder's mount of {folder} has ended")
            os.lockf(fence, os.F_LOCK, 0)
        os.fsync(fence)
        if folder in self.fences:
            os.close(self.fences[folder])
        self.fences[folder] = fence

    def start_samba(self, shares: list[Share]) -> None:
        shutil.rmtree(SAMBA, ignore_errors=True)
        (SAMBA / "private").mkdir(mode=0o700, parents=True)
        (STATE / "samba").mkdir(exist_ok=True)
        (SAMBA / "private/secrets.tdb").symlink_to(STATE / "samba/secrets.tdb")
        bound_share.mount_home(SHARES)
        served = [(share, BoundShare(FILES, share.path, SHARES / share.name)) for share in shares if share.smb_users]
        self.in_thread(lambda: self.follow_shares([bound for _, bound in served]))
        (RUN / "smb.conf").write_text(samba_config(self.settings, served), encoding="utf-8")
        self.spawn(self.servers, "smbd", "--foreground", "--no-process-group", f"--configfile={RUN}/smb.conf")

    def follow_shares(self, shares: list[BoundShare]) -> None:
        while True:
            snapshots = bound_share.list_snapshots(FILES)
            for share in shares:
                share.follow_folder()
                share.follow_snapshots(snapshots)
            time.sleep(FOLLOW_SHARES_S)

    def start_statd(self) -> None:
        home, user = STATE / "statd", pwd.getpwnam("statd")
        for folder in home, home / "sm", home / "sm.bak":
            folder.mkdir(mode=0o700, exist_ok=True)
        # sm-notify would move these records too, but by then statd has read them. statd would take their clients for
        # recorded, and the next takeover would miss them.
        for record in list((home / "sm").iterdir()):
            record.replace(home / "sm.bak" / record.name)
        # Both programs run as the owner of these files, whose id differs between machines.
        for path in home, *home.rglob("*"):
            os.chown(path, user.pw_uid, user.pw_gid, follow_symlinks=False)
        self.spawn(self.servers, "rpc.statd", "--foreground", "--no-notify", "--port", STATD_PORT, "-P", home)

    def notify_clients(self) -> None:
        """NFSv3's clients reclaim their locks when the address that they have mounted says that it has restarted."""
        address = self.settings.addresses[0]
        # sm-notify insists on a name for the address, which DNS may lack. So it gets a hosts file of its own.
        (RUN / "hosts").write_text(f"{address} {address}\n")
        self.spawn(self.servers, "unshare", "--mount", "--propagation=slave", "sh", "-c",
                   f'mount --bind {RUN}/hosts /etc/hosts && exec "$@"', "sh",
                   "sm-notify", "-d", "-f", "-P", STATE / "statd", "-v", address, may_end=True)

    def hold_addresses(self) -> None:
        for address in self.addresses:
            with self.acting:
                address.hold(self.settings.ttl_s // 2)
                address.announce()

    def keep_addresses(self) -> None:
        """The announcements go on, because a previous holder that wakes up may still send one of its own."""
        while True:
            time.sleep(self.tick_s)
            self.hold_addresses()

    def follow_connections(self) -> None:
        """Ends the previous holder's connections, and then records ours for the next holder."""
        path = STATE / "connections"
        recorded = json.loads(path.read_text()) if path.exists() else {}
        for _ in range(TICKLES):
            for address in self.addresses:
                for connection in recorded.get(str(address.address), []):
                    with contextlib.suppress(OSError):  # this machine may have no route to the client
                        address.tickle(*connection)
            time.sleep(1)
        while True:
            present = {str(address.address): address.connections() for address in self.addresses}
            if present != recorded:
                with contextlib.suppress(OSError):  # a full cluster must still serve, so that clients can delete files
                    store(path, json.dumps(present))
                    recorded = present
            time.sleep(2 * self.tick_s)

    def check_health(self) -> None:
        """The health check of `cairn run` removes HEALTHY, and fails unless we have made it again."""
        while True:
            for folder, fence in list(self.fences.items()):
                try:
                    os.lockf(fence, os.F_TEST, 0)
                except OSError as error:
                    # Unstable writes may be lost, and clients resend them only to a new server.
                    raise OSError(f"a mount has lost its session or its access: {error.strerror}") from error
                if not is_named(fence, folder / FENCE):  # a client's root has removed it
                    self.fence(folder)
            if not HEALTHY.exists():
                os.statvfs(FILES)
                for address in self.addresses:
                    address.check_link()
                for port, request in self.pings:
                    ping(port, request)
                HEALTHY.touch()
            time.sleep(self.tick_s / 2)


def check_machine(settings: Settings) -> None:
    """A standby must not find these things out only when it is needed."""
    for needed, path, packages in ((True, "ip", "iproute2"), (settings.has_smb, "smbd", "samba samba-vfs-modules"),
                                   (settings.has_nfs, "ganesha.nfsd", "nfs-ganesha-vfs"),
                                   (settings.has_nfs3, "rpc.statd", "nfs-common")):
        if needed and not shutil.which(path):
            raise BadSetting(f"{path} is missing: apt-get install {packages}")
    for needed, pattern, package in ((settings.has_nfs, "*/ganesha/libfsalvfs.so", "nfs-ganesha-vfs"),
                                     (settings.has_smb, "*/samba/vfs/shadow_copy2.so", "samba-vfs-modules")):
        if needed and os.path.exists("/etc/debian_version") and not any(pathlib.Path("/usr/lib").glob(pattern)):
            raise BadSetting(f"a server's module is missing: apt-get install {package}")
    for needed, port, units in ((settings.has_nfs, NFS_PORT, "nfs-ganesha nfs-server"),
                                (settings.has_smb, SMB_PORT, "smbd")):
        if needed and is_listening(port):
            raise OSError(f"another server has the port {port}: systemctl mask --now {units}")
    if settings.has_nfs3:
        if not is_listening(111):
            raise OSError("NFSv3 needs rpcbind: systemctl start rpcbind")
        if subprocess.run(["rpcinfo", "-T", "tcp", "127.0.0.1", "status"], capture_output=True).returncode == 0:
            raise OSError("another rpc.statd is running: systemctl mask --now nfs-ganesha-lock rpc-statd")


def tidy_up(addresses: list[FloatingAddress]) -> None:
    """After a holder that was killed."""
    for address in addresses:
        address.release()
    for folder in SHARES, FILES, STATE:
        subprocess.run(["umount", "--internal-only", "--no-canonicalize", "--force", "--lazy", folder],
                       stderr=subprocess.DEVNULL, check=False)
    HEALTHY.unlink(missing_ok=True)


def stand_by(settings: Settings, path: pathlib.Path) -> int:
    if os.geteuid() != 0:
        raise BadSetting("only root can export a file system")
    RUN.mkdir(exist_ok=True)
    try:
        fcntl.flock(os.open(RUN / "lock", os.O_RDWR | os.O_CREAT, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise BadSetting("this machine already runs an export, and can run only one") from None
    check_machine(settings)
    addresses = [FloatingAddress(address, settings.interface) for address in settings.addresses]
    tidy_up(addresses)
    run = subprocess.Popen(
        ["cairn", "run", f"--lock=cairn/export/{settings.state}", f"--ttl={settings.ttl_s}s",
         f"--health-cmd=rm {HEALTHY} 2>/dev/null", f"--health-interval={settings.ttl_s}s",
         f"--health-start-period={settings.ttl_s * 6}s", "--", sys.executable, "-B", PROGRAM, "--hold", path],
        stdin=subprocess.DEVNULL, start_new_session=True)  # at a terminal, the holder would get no process group
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda *_: run.terminate())
    status = run.wait()
    tidy_up(addresses)
    return status if status >= 0 else 128 - status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("settings", nargs="?", type=pathlib.Path, default="/etc/cairn/export.conf",
                        help="default: %(default)s")
    parser.add_argument("--hold", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    os.umask(0o022)
    try:
        settings = export_settings.read(options.settings)
        return Holder(settings).run() if options.hold else stand_by(settings, options.settings)
    except BadSetting as error:
        say(f"{options.settings}: {error}")
        return BAD_SETTING
    except OSError as error:
        say(str(error))
        return 1


if __name__ == "__main__":
    # Threads may still wait in a mount, and Python's own exit could stumble over them.
    os._exit(main())
