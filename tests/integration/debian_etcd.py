"""Debian's etcd, by default alone in its cluster, whatever program the other members of a test run."""

import functools
import json
import os
import re
import subprocess

from cluster import Member, free_ports, wait_for

ENVIRONMENT = {"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}


@functools.cache
def version_of(part):
    """Of "etcd", or of the "Go" that compiled it. Debian 12 has (3, 4) and (1, 19); Debian 13, (3, 5) and (1, 24)."""
    told = subprocess.check_output(["etcd", "--version"], env=ENVIRONMENT, text=True)
    return tuple(map(int, re.search(rf"{part} Version: \D*(\d+)\.(\d+)", told).groups()))


class Etcd(Member):
    foreign = True

    def __init__(self, name, folder):
        super().__init__(name, *free_ports(2), folder)
        self.initial_cluster = f"{name}={self.peer_url()}"

    def launch(self):
        self.spawn(["etcd", *self.flags()], env=ENVIRONMENT)

    def start(self, descriptors=None):
        self.launch()
        wait_for(lambda: self.healthy() or not self.running(), f"{self.name} serves", explain=self.log_text)
        if not self.running():
            raise AssertionError(f"etcd ended with status {self.process.returncode}\n{self.log_text()}")

    def post(self, path, request, headers=None):
        """The gateway of etcd 3.4 lacks HashKV, which refuses the compacted revision itself."""
        if not path.endswith("/hashkv"):
            return super().post(path, request, headers)
        try:
            told = self.etcdctl("endpoint", "hashkv", f"--rev={request.get('revision', 0)}", "-w", "json")
        except AssertionError as error:
            if "has been compacted" not in str(error):
                raise
            return {"hash": None}
        return json.loads(told)[0]["HashKV"]

    def etcdctl(self, *arguments):
        result = subprocess.run(["etcdctl", f"--endpoints={self.client}", "--dial-timeout=20s", "--command-timeout=40s",
                                 *arguments], capture_output=True, text=True, timeout=90, env=ENVIRONMENT, check=False)
        if result.returncode != 0:
            raise AssertionError(f"etcdctl {arguments}: {result.stdout}{result.stderr}")
        return result.stdout

    def restore(self, backup):
        """Begins with a backup. The data directory must not exist yet."""
        self.etcdctl("snapshot", "restore", str(backup), f"--data-dir={self.data_dir}", f"--name={self.name}",
                     f"--initial-cluster={self.initial_cluster}", f"--initial-advertise-peer-urls={self.peer_url()}")
