"""What `./x bench` measures, and how. compare.py beside this folder is the command."""

import pathlib
import sys

# For local_cluster, which the suite shares with `./x run` and the integration tests.
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
