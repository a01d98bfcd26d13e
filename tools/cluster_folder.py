"""The folder of one `./x run`: who may use it, and the requests of `./x run --restart`."""

import fcntl
import os
import pathlib
import pwd
import re
import shlex
import typing


OURS = re.compile(r"m\d(\.cut|\.log|\.restart|\.objects|\.token|\.worker|\.worker\.log)?|run\.lock|s3\.env")


class CannotRun(Exception):
    """An error whose message tells the user what to do. It is shown without a traceback."""


def owner(path: pathlib.Path) -> str:
    try:
        return pwd.getpwuid(path.stat().st_uid).pw_name
    except (OSError, KeyError):
        return "another user"


class ClusterFolder:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.lock: typing.IO[str] | None = None

    def take(self) -> None:
        """Creates the folder if necessary, and locks it until this process ends."""
        try:
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        except OSError as error:
            raise CannotRun(f"{self.path} cannot be created: {error.strerror}. "
                            f"Name another folder with --data.") from error
        # After a run with sudo, files may belong to root although the folder is the user's own. Other files, such as
        # lost+found on a separate disk, do not matter.
        ours = [path for path in self.path_entries() if OURS.fullmatch(path.name)]
        for path in [self.path, *ours]:
            if not os.access(path, os.R_OK | os.W_OK | (os.X_OK if path.is_dir() else 0)):
                raise CannotRun(self.belongs_to_another(path))
        self.lock = open(self.path / "run.lock", "a+", encoding="ascii")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self.refuse_if_taken()
        self.lock.truncate(0)
        self.lock.write(str(os.getpid()))
        self.lock.flush()
        for request in self.path.glob("*.restart"):
            request.unlink()

    def path_entries(self) -> list[pathlib.Path]:
        try:
            return sorted(self.path.iterdir())
        except PermissionError as error:
            raise CannotRun(self.belongs_to_another(self.path)) from error

    def belongs_to_another(self, path: pathlib.Path) -> str:
        folder = shlex.quote(str(self.path.absolute()))
        return (f"{path} belongs to {owner(path)}, and you may not change it. "
                f"Name another folder with --data, or make it yours:\n  sudo chown -R {os.getuid()} {folder}")

    def taken_by(self) -> str | None:
        """The id of the process that runs the cluster in this folder, or None if there is none."""
        try:
            with open(self.path / "run.lock", encoding="ascii") as lock:
                try:
                    fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except BlockingIOError:
                    return lock.read()
        except FileNotFoundError:
            return None
        except PermissionError as error:
            raise CannotRun(self.belongs_to_another(self.path)) from error
        return None

    def refuse_if_taken(self) -> None:
        pid = self.taken_by()
        if pid is not None:
            raise CannotRun(f"The cluster in {self.path}/ runs already, in another terminal. "
                            f"Ctrl-C there stops it, and so does this:\n  kill {pid}")

    def request_for(self, member: str) -> pathlib.Path:
        """While this file exists, another process waits for the member's restart."""
        return self.path / f"{member}.restart"
