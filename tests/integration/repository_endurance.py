#!/usr/bin/env python3
"""Long trials of repositories. Each that is named runs, or else all.

"targets" runs repository_disaster_test.py with MinIO and with a second Cairn. MinIO needs micromamba.
"kills" kills backups and prunes that run side by side, checks after each, and restores at the end.
"speed" saves and restores objects of one member beside restic, with encryption. It needs four times their size on disk.
"""

import argparse
import os
import random
import shutil
import subprocess
import sys
import time

from cluster import BINARY, ROOT, Process, free_ports, wait_for
from repository_test import own_flags
from s3_client import BROKEN, MIB, UNSIGNED, Client
from s3_cluster import S3Cluster, aws_environment

sys.path.insert(0, str(ROOT))

from bench.suite.s3 import MINIO_SETTINGS, minio


def timed(*command):
    """Seconds, and the most memory in MiB."""
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
        errors = process.stderr.read()
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, (command, errors)
    return time.monotonic() - began, usage.ru_maxrss >> 10


def lose_and_restore(cluster, flags):
    """Seconds until all bytes are back."""
    member = cluster.members[0]
    member.kill()
    shutil.rmtree(member.data_dir)
    shutil.rmtree(member.disk)
    os.sync()
    began = time.monotonic()
    timed(BINARY, "restore", *flags, *own_flags(member))
    member.start()
    wait_for(lambda: not (member.data_dir / "member/refill").exists(), "all bytes are back", 3600, cluster.logs)
    return time.monotonic() - began


def targets(_):
    def makes_bucket(address):
        try:
            return Client(address, cairn.key).put("backups").status == 200
        except BROKEN:
            return False

    with S3Cluster(size=1) as cairn:
        folder, theirs = cairn.folder, f"127.0.0.1:{free_ports(1)[0]}"
        server = Process("minio", ["env", f"HOME={folder}", f"MINIO_ROOT_USER={cairn.key.id}",
                                   f"MINIO_ROOT_PASSWORD={cairn.key.secret}", *MINIO_SETTINGS, *minio(), "server",
                                   f"--address={theirs}", f"{folder}/minio{{1...4}}"], folder / "minio.log")
        server.start()
        try:
            for name, address in (("MinIO", theirs), ("Cairn", cairn.members[0].s3)):
                wait_for(lambda a=address: makes_bucket(a), f"{name} serves", explain=server.log_text)
                place = f"http://{address}/backups/site"
                subprocess.run(["/usr/bin/python3", "-B", ROOT / "tests/integration/repository_disaster_test.py"],
                               env={**aws_environment(cairn.key, folder), "PATH": os.environ["PATH"],
                                    "CAIRN_BINARY": BINARY, "CAIRN_TEST_REPOSITORY": place}, check=True)
                print(f"  everything came back from {name}")
        finally:
            server.kill()


def kills(options):
    with S3Cluster(size=1, extra=["--objects-trash-time=100ms"]) as cluster:
        s3, place, bodies, killed = cluster.client(), f"--repository={cluster.folder}/backups", {}, 0
        backup = [BINARY, "backup", place, f"--endpoints={cluster.members[0].client}"]
        prune = [BINARY, "repository", "prune", place, "--keep=last=1", "--yes"]
        s3.put("bucket").ok()
        seconds, _ = timed(*backup)
        while killed < options.kills:
            path = f"bucket/{random.randrange(10)}"
            bodies[path] = random.randbytes(random.randrange(MIB))
            s3.put(path, bodies[path]).ok()
            running = [subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                       for command in (backup, prune)]
            time.sleep(random.uniform(0, 2 * seconds))  # the moment of the kill
            for process in running:
                process.kill()
                killed += process.wait() < 0
            timed(BINARY, "repository", "check", place)
        timed(*backup)
        timed(*prune)
        lose_and_restore(cluster, [place])
        assert all(s3.read(path) == body for path, body in bodies.items())
        print(f"  {killed} kills spoiled nothing")


def speed(options):
    with S3Cluster(size=1) as cluster:
        s3, folder = cluster.client(), cluster.folder
        (folder / "key").write_text("a passphrase")
        (folder / "files").mkdir()
        s3.put("bucket").ok()
        flags = [f"--repository={folder}/cairn", f"--encryption-key-file={folder}/key"]
        restic = ["restic", f"--repo={folder}/restic", f"--password-file={folder}/key", f"--cache-dir={folder}/cache"]
        timed(*restic, "init")

        def size(name):
            return sum(path.stat().st_size for path in (folder / name).rglob("*") if path.is_file())

        count = int(options.gb * 1000)
        for what, numbers in (("first backup", range(count)), ("after 1 MB of changes", [count // 2])):
            for number in numbers:
                body = os.urandom(1_000_000)
                (folder / f"files/{number}").write_bytes(body)
                s3.put(f"bucket/{number}", body, payload=UNSIGNED).ok()
            for name, command in (("cairn", [BINARY, "backup", *flags, f"--endpoints={cluster.members[0].client}"]),
                                  ("restic", [*restic, "backup", folder / "files"])):
                os.sync()
                before, (seconds, memory) = size(name), timed(*command)
                print(f"  {what}, {name}: {seconds:.1f} s, {(size(name) - before) / 1e6:.1f} MB, in {memory} MiB")
        print(f"  restore, cairn: {lose_and_restore(cluster, flags):.1f} s")
        assert all(s3.read(f"bucket/{path.name}") == path.read_bytes() for path in (folder / "files").iterdir())
        shutil.rmtree(folder / "files")
        os.sync()
        seconds = timed(*restic, "restore", "latest", f"--target={folder}/files")[0] + timed("sync")[0]
        print(f"  restore and sync, restic: {seconds:.1f} s")


def main():
    trials = {trial.__name__: trial for trial in (targets, kills, speed)}
    parser = argparse.ArgumentParser(prog="./x endurance --backup", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", choices=[[], *trials], metavar="TRIAL")
    parser.add_argument("--gb", type=float, default=10, help="of objects, for speed (default 10)")
    parser.add_argument("--kills", type=int, default=200, help="default 200")
    options = parser.parse_args()
    for name in options.trials or trials:
        print(name, flush=True)
        trials[name](options)


if __name__ == "__main__":
    main()
