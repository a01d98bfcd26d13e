"""Programs and Python modules that a test needs, by Debian package. A test fails with a clear message if one is
missing.

`./x test` reads these calls and installs the packages. So each call must start a line and name its packages in one
string.
"""

import importlib
import os
import shutil
import sys

DEBIAN_PYTHON = "/usr/bin/python3"


def modules(packages, *names):
    """Debian installs them only for its own Python. If another Python runs the test, this restarts it with Debian's."""
    if sys.executable != DEBIAN_PYTHON and os.path.exists(DEBIAN_PYTHON):
        os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, *sys.argv])
    for name in names:
        try:
            importlib.import_module(name)
        except ImportError as error:
            sys.exit(f"{sys.executable} cannot import {name} ({error}). Install {packages}, or run ./x deps")


def program(package, name):
    if shutil.which(name) is None:
        sys.exit(f"{name} is missing. Install {package}, or run ./x deps")


def file(package, path):
    if not os.path.exists(path):
        sys.exit(f"{path} is missing. Install {package}, or run ./x deps")
