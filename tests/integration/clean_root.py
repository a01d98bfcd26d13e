"""A folder with the smallest Debian that can install a package. Only root can make and enter it.

It holds the essential packages, copied from this machine. That takes seconds and needs no network. To test on another
release, make a folder with debootstrap and name it in CAIRN_CLEAN_ROOT; the test works on a copy.
"""

import os
import pathlib
import re
import shutil
import subprocess

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}


def query(*arguments):
    return subprocess.check_output(["dpkg-query", *arguments], text=True, env=ENVIRONMENT)


def base_packages():
    """The essential packages and passwd, with all that they depend on."""
    native = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    fields = "${db:Status-Status};${Architecture};${Package};${Essential};${Pre-Depends},${Depends}\n"
    installed, pending, found = {}, ["passwd"], {}
    for line in query("--show", f"--showformat={fields}").splitlines():
        status, architecture, name, essential, depends = line.split(";")
        if status != "not-installed" and status != "config-files" and architecture in (native, "all"):
            installed[name] = (architecture, re.findall(r"(?:^|,) ?([a-z0-9.+-]+)", depends))
            pending += [name] if essential == "yes" else []
    while pending:
        name = pending.pop()
        if name in installed and name not in found:
            found[name], depends = installed[name]
            pending += depends
    return [f"{name}:{architecture}" for name, architecture in found.items()]


def copy_in(path, root):
    if not path.startswith("/") or re.match(r"/usr/share/(doc|info|locale|man)/", path):
        return
    # With its links resolved, the folder cannot lead out of the root.
    source = pathlib.Path(path).parent.resolve() / pathlib.Path(path).name
    copy = root / source.relative_to("/")
    if not os.path.lexists(copy) and (source.is_symlink() or source.is_file()):
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, copy, follow_symlinks=False)


def make(root):
    if "CAIRN_CLEAN_ROOT" in os.environ:
        subprocess.run(["cp", "-aT", os.environ["CAIRN_CLEAN_ROOT"], root], check=True)
        return
    for folder in ("dev", "etc", "tmp", "var/log", "var/lib/dpkg/info", "var/lib/dpkg/updates"):
        (root / folder).mkdir(parents=True)
    packages = base_packages()
    for path in ["/bin", "/sbin", "/lib", "/lib64", "/bin/sh", *query("--listfiles", *packages).splitlines()]:
        copy_in(path, root)
    (root / "var/lib/dpkg/status").write_text(query("--status", *packages))
    for package in packages:
        (root / f"var/lib/dpkg/info/{package.partition(':')[0]}.list").touch()
    for name in ("passwd", "group"):
        shutil.copy(f"/usr/share/base-passwd/{name}.master", root / "etc" / name)
    # An ordinary file will do, and root in a container may not make devices.
    (root / "dev/null").touch()
    (root / "dev/null").chmod(0o666)


def command(root, *arguments, user="root"):
    return [shutil.which("chroot", path=ENVIRONMENT["PATH"]), f"--userspec={user}:{user}", root, *arguments]


def run(root, *arguments, user="root"):
    """Runs a command in the folder until it ends."""
    return subprocess.run(command(root, *arguments, user=user), env=ENVIRONMENT, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
