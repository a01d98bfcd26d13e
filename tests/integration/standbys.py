"""What tests do with a first site and its standby (docs/operating/standby.md)."""

import json

from cluster import run_cairn, wait_for


def must(site, *arguments):
    done = site.cairn(*arguments)
    assert done.returncode == 0, f"{done}\n{site.logs()}"
    return done.stdout + done.stderr


def newest(flags):
    """The number of the newest whole backup, or 0. `flags` name the repository."""
    listed = run_cairn("repository", "ls", "--json", *flags)
    backups = json.loads(listed.stdout)["backups"] if listed.returncode == 0 else []
    # Backups that begin together share their number, and get a suffix.
    return max((int(backup["backup"].partition("-")[0]) for backup in backups if backup["state"] == "whole"), default=0)


def back_up(site, flags):
    """Returns the backup's number."""
    must(site, "backup", *flags)
    return newest(flags)


def report(site):
    return json.loads(site.cairn("status", "--json").stdout or "{}")


def await_site(site, role, backup=0):
    def reached():
        found = report(site).get("site") or {}
        return found.get("role") == role and (found["backup"] or 0) >= backup
    wait_for(reached, f"the role {role}, at the backup {backup}", explain=lambda: f"{report(site)}\n{site.logs()}")


def use_repository(site, flags, *settings):
    must(site, "settings", "set", *(f"backup-{flag.removeprefix('--')}" for flag in flags), *settings)
