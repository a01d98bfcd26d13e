"""Random lives of real clusters (docs/internals/testing.md#lives).

plan      what a seed chooses, and how a failing plan is shortened
model     what clients may read, who may do what, and when an error or HEALTHY is acceptable
networks  a namespace for each site
machines  the processes and disks of a cluster
services  one small interface to every service; `agent` makes the calls that may hang in the kernel
clients   the threads that write and read all the time
world     the state of one life
admin     runs the commands of a step
steps     what operators and bad luck do
checks    what must hold between the steps
life      plays one plan
"""

import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests/integration"), str(ROOT / "tools")]
