"""A machine that can run containers, and Docker on it. Call prepare() before holder.enter(), and the rest after it.

A machine has a user namespace of its own. So neither Docker nor a kubelet can change a setting of the real kernel."""

import fcntl
import hashlib
import pathlib
import shutil
import subprocess
import sys

import base
import holder
import load

PACKAGES = ["docker.io", "containerd", "runc", "tini", "containernetworking-plugins", "conntrack"]
# These stand in for debian:12-slim, which only a registry has. The Dockerfile skips apt-get if there is none.
IMAGE_PACKAGES = ["bash", "coreutils", "dash", "libacl1", "libattr1", "libc6", "libgmp10", "libisal2", "libpcre2-8-0",
                  "libselinux1", "libtinfo6"]
CONDA_PACKAGES = ["kubernetes-server=1.34", "kubernetes-node=1.34", "kubernetes-client=1.34", "kubernetes-helm",
                  "coredns", "docker-compose"]
TOOLS = base.FOLDER / ("containers-" + hashlib.sha256(
    repr([base.PACKAGES, PACKAGES, IMAGE_PACKAGES, CONDA_PACKAGES]).encode()).hexdigest()[:8])
PROGRAMS = TOOLS / "conda/bin"
FIRST_ID = 2379 << 16  # a machine's root; the range is one that systemd reserves for containers
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/opt", "HOME": "/root"}
BOOT = """mount --rbind . .; cd "$PWD"
          mount -t proc proc proc; mount -t sysfs sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
          mount -t tmpfs -o mode=755 tmpfs run; mount -t tmpfs -o mode=755 tmpfs dev
          for name in full null random tty urandom zero; do touch dev/$name; mount --bind /dev/$name dev/$name; done
          mkdir dev/pts dev/shm; mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
          ln -s pts/ptmx dev/ptmx; ln -s /proc/self/fd dev/fd; ln -s null dev/kmsg
          pivot_root . mnt; umount -l /mnt; mount --make-rshared /
          hostname "$0"; echo "127.0.0.1 localhost $0" >/etc/hosts; echo up
          while :; do sleep infinity; done"""


def prepare() -> None:
    """The first call needs the network."""
    if (TOOLS / "done").exists():
        return
    if shutil.which("micromamba") is None:
        sys.exit("micromamba is missing. Kubernetes is not in Debian, so it comes from conda-forge")
    debian = base.debian()
    with open(base.FOLDER / "containers.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (TOOLS / "done").exists():
            return
        print(f"installing Docker and Kubernetes in {TOOLS}", flush=True)
        shutil.rmtree(TOOLS, ignore_errors=True)
        TOOLS.mkdir()
        subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", PROGRAMS.parent, "--override-channels",
                        "--channel", "conda-forge", *CONDA_PACKAGES], check=True)
        subprocess.run(["cp", "-a", debian, TOOLS / "root"], check=True)
        base.unpack(PACKAGES, TOOLS / "root")
        base.unpack(IMAGE_PACKAGES, TOOLS / "image")
        holder.shell('cd "$1"; rm -r image/usr/share image/usr/lib/*/gconv; mkdir -m 1777 image/tmp; '
                     'chown -hR "$2:$2" root; touch done', TOOLS, FIRST_ID)


def output(*command, **options) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **{"timeout": 900, **options})
    if done.returncode != 0:
        raise load.Refused(f"{' '.join(map(str, command))} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


class Machine:
    """Use it as a context. The test sees its files below `root`."""

    def __init__(self, folder: pathlib.Path, name: str, number: int):
        self.folder, self.name, self.address = folder / name, name, f"10.0.0.{number}"
        self.root, self.group = pathlib.Path("/run", name), holder.GROUPS / name

    def __enter__(self):
        start = holder.in_group(self.group)
        # Containers are overlays, and cannot lie on another one. So /var/lib is a plain folder.
        holder.shell('''mkdir -p "$1/upper" "$1/work" "$1/lib" "$2"; chown -R "$3:$3" "$1/upper" "$1/lib" "$4"
                        mount -t overlay -o "lowerdir=$5/root,upperdir=$1/upper,workdir=$1/work" overlay "$2"
                        mount --bind "$1/lib" "$2/var/lib"; mount --bind "$5/conda/bin" "$2/opt"''',
                     self.folder, self.root, FIRST_ID, self.group, TOOLS)
        with subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; read -r _"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as users:
            users.stdout.readline()
            for name in ("uid_map", "gid_map"):
                pathlib.Path(f"/proc/{users.pid}/{name}").write_text(f"0 {FIRST_ID} 65536")
            self.boot = subprocess.Popen(
                [*start, "nsenter", f"--target={users.pid}", "--user", "unshare", "--net", "--mount", "--cgroup",
                 "--uts", "--ipc", "--pid", "--kill-child", "sh", "-ec", BOOT, self.name],
                cwd=self.root, env=ENVIRONMENT, stdout=subprocess.PIPE)
            assert self.boot.stdout.readline(), f"{self.name} does not boot"
        self.pid = output("pgrep", "--parent", self.boot.pid).strip()
        self.inside = [*start, "nsenter", f"--target={self.pid}", "--all"]
        holder.shell(f"ip link add {self.name} type veth peer name eth0 netns {self.pid}; "
                     f"ip link set {self.name} master {holder.BRIDGE} up")
        self.run("sh", "-ec", f"ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up; "
                              f"ip route add default via {holder.ADDRESS}")
        return self

    def __exit__(self, *_):
        holder.remove_group(self.group)
        self.boot.communicate()

    def run(self, *command, **options) -> str:
        return output(*self.inside, *command, env=ENVIRONMENT, **options)

    def start(self, program: str, *arguments: str) -> None:
        with open(self.folder / f"{program}.log", "a") as log:
            subprocess.Popen([*self.inside, program, *arguments], env=ENVIRONMENT, stdout=log, stderr=log)

    def write(self, path: str, text: str) -> None:
        self.run("sh", "-ec", 'mkdir -p "${0%/*}"; cat >"$0"', path, input=text)

    def copy(self, source: pathlib.Path, path: str) -> None:
        holder.shell('mkdir -p "${2%/*}"; cp -R "$1" "$2"; chown -hR "$3:$3" "$2"',
                     source, f"{self.root}{path}", FIRST_ID)


class Docker(Machine):
    def __enter__(self):
        super().__enter__()
        self.start("dockerd", "--oom-score-adjust=0")
        load.until(lambda: self.run("docker", "info"), "Docker answers")
        return self

    def build(self, package: pathlib.Path, tag: str, *options: str) -> None:
        """Builds the Dockerfile that `./x package` has put into `package`."""
        context, image = f"/var/lib/{tag.replace(':', '-')}", self.folder / "image"
        # Releases before 0.6.0 have no converter.
        for name in ("Dockerfile", "cairn", "copyright", *(file.name for file in package.glob("cairn-convert"))):
            self.copy(package / name, f"{context}/{name}")
        shutil.rmtree(image, ignore_errors=True)
        shutil.copytree(TOOLS / "image", image, symlinks=True)
        base.add_libraries(package / "cairn", image)
        output("tar", "-cf", self.root / "var/lib/base.tar", "-C", image, ".")
        self.run("docker", "import", "/var/lib/base.tar", "debian:12-slim")
        self.run("docker", "build", f"--tag={tag}", *options, context)

    def save(self, *tags: str) -> pathlib.Path:
        """Returns an archive of these images and of `pause`, which holds the namespaces of a pod."""
        self.run("docker", "build", "--tag=pause", "-", input='FROM debian:12-slim\nCMD ["/bin/sleep", "infinity"]')
        self.run("docker", "save", "--output=/var/lib/images.tar", "pause", *tags)
        return self.folder / "lib/images.tar"
