"""Real members with real workers, and the command that runs jobs on them."""

import functools
import subprocess

import needs
from cluster import BINARY, PATIENCE_S, Process, run_cairn
from production import node_flags
from s3_cluster import S3Cluster, aws_environment

needs.program("bubblewrap", "bwrap")


@functools.cache
def why_no_sandbox():
    """Empty if this machine allows the sandbox. It asks bwrap itself, so that a fault of ours skips no test."""
    tried = subprocess.run(["bwrap", "--unshare-all", "--unshare-user", "--ro-bind", "/", "/", "--proc", "/proc",
                            "--dev", "/dev", "true"], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    return "" if tried.returncode == 0 else f"no sandbox can be made here: {tried.stderr.strip()}"


class Worker(Process):
    """Where no sandbox can be made, it runs without one. `extra` has further flags, which win."""

    def __init__(self, name, folder, slots=2, extra=()):
        super().__init__(name, [BINARY, "worker"], folder / f"{name}.worker.log")
        self.token = folder / f"{name}.token"
        self.scratch = folder / f"{name}.worker"
        self.extra = [f"--slots={slots}", "--lost-after=4s", *(["--isolation=none"] if why_no_sandbox() else []),
                      *extra]

    def flags(self):
        return [f"--token={self.token}", f"--scratch={self.scratch}", *node_flags(self.log.parent), *self.extra]

    def start(self, **options):
        """Returns when it has reached the cluster. `options` are for Popen."""
        self.start_until("ready for tasks", **options)


class JobsCluster(S3Cluster):
    """`workers` are w1, w2 and so on. `key` may run jobs."""

    def __init__(self, size=3, workers=2, slots=2, worker_flags=(), **options):
        super().__init__(size, **options)
        self.workers = [Worker(f"w{i + 1}", self.folder, slots, worker_flags) for i in range(workers)]

    def __enter__(self):
        super().__enter__()
        try:
            self.key = self.add_key("jobs", "--jobs")
            for worker in self.workers:
                self.add_token(worker)
                worker.start()
        except BaseException:
            self.end()
            raise
        return self

    def processes(self):
        return [*self.workers, *super().processes()]

    def add_token(self, worker):
        added = self.cairn("node", "add", worker.name, f"--token={worker.token}")
        if added.returncode != 0:
            raise AssertionError(f"cairn node add failed: {added.stderr}\n{self.logs()}")

    def job_environment(self, member=None, key=None):
        return {**aws_environment(key or self.key, self.folder), "AWS_ENDPOINT_URL": self.url(member), **self.trust()}

    def job(self, *arguments, member=None, key=None):
        """Runs `cairn job ARGUMENTS` until it ends."""
        return run_cairn("job", *map(str, arguments), environment=self.job_environment(member, key))
