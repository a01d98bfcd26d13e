"""Runs a script of this tree on one of Debian's kernels, under qemu's software emulation.

The packages are unpacked below build/, not installed. The guest has no network but its loopback. It sees /usr, the tree
and the binary's folder, all read-only, and further folders if the caller names them.
"""

import lzma
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

from cluster import BINARY, ROOT
from mounts import ISOLATED

PACKAGES = ROOT / "build/kernels"
MODULES = ("virtio_pci", "9pnet_virtio", "9p", "fuse")
PASSED = "the guest has passed"
INIT = """#!/busybox sh
b=/busybox
$b mkdir -p /proc /sys /dev /tmp /run /var
$b mount -t proc none /proc; $b mount -t sysfs none /sys; $b mount -t devtmpfs none /dev
$b mkdir /dev/shm; $b ip link set lo up
$b mount -t tmpfs -o size=64g none /tmp  # members take a small disk for a full one
for module in /modules/*; do $b insmod $module; done
for name in bin sbin lib lib64; do $b ln -s usr/$name /$name; done
count=0
for folder in {folders}; do
  $b mkdir -p "$folder"; $b mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 share$count "$folder"
  count=$((count + 1))
done
$b uname -sr
{command} && echo {passed}
$b poweroff -f
"""


def unpack(package):
    """Returns the folder of its files. For a name such as linux-image-amd64, it takes the kernel behind it."""
    needs = subprocess.run(["apt-cache", "depends", package], capture_output=True, text=True, check=True).stdout
    if image := re.search(r"Depends: (linux-image-\S+)", needs):
        package = image[1]
    if not (PACKAGES / package).exists():
        PACKAGES.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=PACKAGES) as work:
            subprocess.run(["apt-get", "-qq", "download", package], cwd=work, check=True)
            subprocess.run(["dpkg-deb", "-x", *pathlib.Path(work).glob("*.deb"), "files"], cwd=work, check=True)
            pathlib.Path(work, "files").rename(PACKAGES / package)
    return PACKAGES / package


def modules_in_order(kernel, modules):
    """The bytes of the modules, each after those that it needs. A module without a file is built in."""
    files, found = {path.name.split(".")[0]: path for path in kernel.rglob("*.ko*")}, {}

    def add(name):
        if name in files and name not in found:
            data = files[name].read_bytes()
            data = lzma.decompress(data) if files[name].suffix == ".xz" else data
            for needed in re.search(rb"depends=([^\0]*)", data)[1].decode().split(","):
                add(needed)
            found[name] = data
    for module in modules:
        add(module)
    return found.values()


def run(package, arguments, limit_s, more_modules=(), more_folders=()):
    """`arguments` are Python's. Returns whether the script has succeeded."""
    kernel, busybox = unpack(package), next(unpack("busybox-static").rglob("bin/busybox"))
    folders = ["/usr", str(ROOT), str(BINARY.resolve().parent), *more_folders]
    command = ["/usr/bin/env", "PATH=/usr/bin:/usr/sbin", f"{ISOLATED}=1", f"CAIRN_BINARY={BINARY.resolve()}",
               "python3", "-B", *arguments]
    with tempfile.TemporaryDirectory() as work:
        root = pathlib.Path(work, "root")
        (root / "modules").mkdir(parents=True)
        for count, data in enumerate(modules_in_order(kernel, (*MODULES, *more_modules))):
            (root / f"modules/{count:02}.ko").write_bytes(data)
        shutil.copy(busybox, root)
        (root / "init").write_text(INIT.format(folders=shlex.join(folders), command=shlex.join(command), passed=PASSED))
        (root / "init").chmod(0o755)
        subprocess.run(["sh", "-c", "find . | ./busybox cpio -o -H newc >../initrd"], cwd=root, check=True)
        qemu = ["timeout", "--foreground", str(limit_s), "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere",
                "-smp", "2", "-m", "2G", "-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio",
                "-no-reboot", "-kernel", next(kernel.glob("boot/vmlinuz-*")), "-initrd", f"{work}/initrd",
                "-append", "console=ttyS0 quiet panic=-1"]
        for count, folder in enumerate(folders):
            qemu += ["-virtfs", f"local,path={folder},mount_tag=share{count},security_model=none,readonly=on"]
        passed = False
        with subprocess.Popen(qemu, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, errors="replace") as guest:
            for line in guest.stdout:
                print(line, end="", flush=True)
                passed = passed or line.strip() == PASSED
    return passed
