"""Changes of the cluster's settings (docs/operating/settings.md)."""

import json

from ..model import BACKUP, COMMAND, HEALTH, Violation
from ..plan import step
from . import backups

COMPACTIONS = (("periodic", "20s"), ("periodic", "8h"), ("revision", "1000"), ("periodic", "0"))
# A restored cluster gets a new identity.
TOO_EARLY = "no identity yet"


def change(admin, **values):
    values = {name.replace("_", "-"): str(value) for name, value in values.items()}
    admin.cairn("settings", "set", *(f"{name}={value}" for name, value in values.items()), passing=TOO_EARLY)
    return values


@step(lock="settings")
def change_settings(admin, world):
    """Every member follows, also one that the other step of the round has stopped, emptied or added."""
    quota, (mode, retention) = admin.random.randrange(3 << 30, 9 << 30), admin.choose(COMPACTIONS)
    wanted = change(admin, quota_backend_bytes=quota, auto_compaction_mode=mode, auto_compaction_retention=retention,
                    scrub_interval=admin.choose(["30s", "336h"]))
    if admin.run(["cairn", "settings", "set", "quota-backend-bytes=-1", "scrub-interval=soon"])[0] == 0:
        raise Violation(COMMAND, "a wrong setting was accepted")

    def behind():
        return [member["name"] for member in world.report()["members"] if member["quota_bytes"] not in (None, quota)]
    world.wait(HEALTH, f"the members to take the quota {quota}", behind)

    def wrong():
        rows = json.loads(admin.cairn("settings", "ls", "--json").splitlines()[-1])["settings"]
        return wanted.items() - {(row["name"], row["value"]) for row in rows}
    world.wait(COMMAND, "`cairn settings ls` to show the new values", wrong)


@step(lock="settings")
def schedule_backups(admin, world):
    """The schedule may stay on. A later restore or recovery then pauses it."""
    def scheduled():
        return {row["backup"] for row in backups.listed(admin, world) if row["made_by"] != "command"}
    before = scheduled()
    names = change(admin, backup_repository=world.repository, backup_every="20s", backup_keep="last=2")
    world.wait(BACKUP, "a scheduled backup", lambda: scheduled() <= before and "there is no new one")
    if admin.choose([True, False]):
        admin.cairn("settings", "rm", *names)


def resume_schedule(admin, world):
    """After a restore or a recovery, the status warns until the operator has done this."""
    rows = json.loads(admin.cairn("settings", "ls", "--json").splitlines()[-1])["settings"]
    if any(row["state"] == "paused" for row in rows if row["name"] == "backup-repository"):
        change(admin, backup_repository=world.repository)
