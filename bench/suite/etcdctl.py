"""Debian's etcdctl, for what is asked once and not measured."""

import os
import subprocess
from typing import Sequence

from .errors import ShapeFailed
from .processes import Cluster, Member


def etcdctl(cluster: Cluster, *arguments: str, members: Sequence[Member] | None = None, timeout_s: int = 60) -> str:
    """Its standard output."""
    done = subprocess.run(["etcdctl", f"--endpoints={cluster.endpoints(members)}", f"--command-timeout={timeout_s}s",
                           *cluster.client_flags, *arguments],
                          capture_output=True, text=True, timeout=2 * timeout_s, check=False,
                          env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"})
    if done.returncode != 0:
        raise ShapeFailed(f"etcdctl {' '.join(arguments)}: {done.stderr.strip()[-300:]}")
    return done.stdout
