"""A minimal Debian 12, from which the tests in this folder make their machines."""

import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER = pathlib.Path(os.environ.get("CAIRN_HOSTS_FOLDER", ROOT / "build/hosts")).resolve()
SUITE = "bookworm"
# The second line is what the package recommends.
PACKAGES = ("systemd,systemd-sysv,systemd-container,dbus,iproute2,iptables,procps,ca-certificates,curl,adduser,"
            "bubblewrap,etcd-client,fuse3,libisal2,libsqlite3-0,unzip")


def mirror() -> str:
    """The mirror from which this machine gets its own packages."""
    found = subprocess.check_output(["apt-get", "indextargets", "--format=$(REPO_URI)", "Label: Debian"], text=True)
    if not found.strip():
        sys.exit("apt knows no mirror of Debian. Run this on Debian, after `apt-get update`")
    return found.split()[0]


def unpack(packages: list[str], root: pathlib.Path) -> None:
    """Puts the files of Debian's packages into `root`, without their dependencies, and runs none of their scripts."""
    downloads = root / "downloads"
    downloads.mkdir(parents=True)
    subprocess.run(["apt-get", "-qq", "-oAPT::Sandbox::User=root", "download", *packages], cwd=downloads, check=True)
    # dpkg-deb --extract would replace the links /bin and /lib by folders.
    subprocess.run(["bash", "-eo", "pipefail", "-c",
                    'for deb in *; do dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C ..; done'],
                   cwd=downloads, check=True)
    shutil.rmtree(downloads)


def debian() -> pathlib.Path:
    """The root folder, which callers must not change. The first call needs the network, and a few minutes."""
    root = FOLDER / f"{SUITE}-{hashlib.sha256(PACKAGES.encode()).hexdigest()[:8]}"
    if root.exists():
        return root
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "debootstrap.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            print(f"making a minimal Debian in {root}", flush=True)
            scratch = FOLDER / "debootstrap"
            shutil.rmtree(scratch, ignore_errors=True)
            unpack(["debootstrap"], scratch)
            # The namespaces end debootstrap's mounts and processes, even if it is interrupted.
            subprocess.run(["unshare", "--mount-proc", "--pid", "--kill-child", scratch / "usr/sbin/debootstrap",
                            "--variant=minbase", f"--include={PACKAGES}", SUITE, scratch / "root", mirror()],
                           env={**os.environ, "DEBOOTSTRAP_DIR": str(scratch / "usr/share/debootstrap")}, check=True)
            (scratch / "root/etc/resolv.conf").write_text("")  # debootstrap has copied this machine's
            (scratch / "root").rename(root)
            shutil.rmtree(scratch)
    return root


def add_libraries(program: pathlib.Path, root: pathlib.Path) -> None:
    """Copies the shared libraries that `root` lacks for this program. Only a build that is not portable needs any."""
    for library in re.findall(r"=> /(\S+)", subprocess.check_output(["ldd", program], text=True)):
        if not (root / library).exists():
            (root / library).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(f"/{library}", root / library)
