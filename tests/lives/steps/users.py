"""Users, permissions and policies (docs/operating/users.md). checks.py tries them after the round."""

import contextlib

from .. import policies
from ..admin import Refused
from ..machines import password_of
from ..model import COMMAND, Violation, moment
from ..plan import step
from ..services import access_key


def close_cluster(admin, world):
    admin.cairn("user", "close", "--yes", f"--new-password-file={admin.password_file('root')}",
                done="user name is empty|--user")
    admin.site.root = "root"


def add_key(admin, name, *flags):
    admin.cairn("key", "add", name, f"--id={access_key(name).id}", f"--secret-file={admin.password_file(name)}", *flags,
                done="exists")


def held_by(world, user):
    return [what for who, what in world.grants.keys() if who == user and any(world.grants.possible((who, what)))]


def draw_permission(admin, world):
    """For a client's data, for something wider, or for something beside it."""
    client = admin.choose([client for client in world.clients if client.kind.target and not client.read_only])
    target = client.kind.target.format(client.name)
    kind = target.partition(":")[0]
    if kind == "zookeeper":
        return admin.choose(["zookeeper:/", target.rstrip("/"), f"{target}other"])
    choices = [f"{kind}:*", f"{kind}:{client.name}"]
    if kind == "store":
        choices += [target, target.removesuffix("app/")]
    if kind in ("store", "bucket"):
        choices.append(f"{target}other")
    return admin.choose(choices)


def give(admin, world, user):
    for _ in range(3):
        permission, access = draw_permission(admin, world), admin.choose(["read", "readwrite"])
        with world.grants.writing((user, permission), access):
            admin.cairn("user", "grant", user, access, permission)


@step(needs="users", lock="users")
def add_user(admin, world):
    admin.require(len(world.users) < 4, "there are enough users")
    user = admin.take([world.new_name("user")])
    admin.cairn("user", "add", user, f"--new-password-file={admin.password_file(user)}", done="exists")
    add_key(admin, user, f"--for={user}")
    world.users[user] = moment()
    give(admin, world, user)
    if admin.random.random() < 0.25:
        with world.grants.writing((user, "root"), "readwrite"):
            admin.cairn("user", "join", user, "root")


@step(weight=2, needs="users", lock="users")
def grant(admin, world):
    give(admin, world, admin.take(world.users))


@step(weight=2, needs="users", lock="users")
def revoke(admin, world):
    user = admin.take(world.users)
    permission = admin.choose(held_by(world, user))
    absent, in_doubt = "not granted", None in world.grants.possible((user, permission))
    with world.grants.writing((user, permission), None), contextlib.suppress(Refused):
        admin.cairn("user", "leave" if permission == "root" else "revoke", user, permission, done=absent,
                    refused=in_doubt and absent)


@step(needs="users", lock="users")
def remove_user(admin, world):
    user = admin.take(world.users)
    with contextlib.ExitStack() as writes:
        for permission in held_by(world, user):
            writes.enter_context(world.grants.writing((user, permission), None))
        admin.cairn("user", "rm", user, "--yes", done="no user")
    del world.users[user]
    world.removed_users.append(user)


def expect(text, said):
    if text not in said:
        raise Violation(COMMAND, f"the output lacks {text!r}: {said[-1000:]}")


@step(needs="users", lock="users")
def change_own_password(admin, world):
    """There and back, so the checks find out if a store has kept the password in between."""
    user = admin.take(world.users)
    for old, new in ((user, f"{user}-between"), (f"{user}-between", user)):
        admin.cairn("user", "passwd", f"--user={user}:{password_of(old)}",
                    f"--new-password-file={admin.password_file(new)}",
                    done="authentication failed|old password is wrong")


@step(needs="users", lock="users")
def make_own_key(admin, world):
    user, name = admin.take(world.users), world.new_name("own")
    login = f"--user={user}:{password_of(user)}"
    admin.cairn("key", "create", name, "--read-only", login, done="exists")
    # A user with the role root makes an operator's key, which has no user in its name.
    expect(name if "root" in held_by(world, user) else f"{user}/{name}", admin.cairn("key", "ls", login))
    admin.cairn("key", "rm", name, "--yes", login, done="no key")


@step(needs="users", alone=True)
def get_client_file(admin, world):
    user = admin.take(world.users)
    file = f"--client-file={world.folder / user / 'client.yml'}"
    admin.cairn("login", admin.choose(world.site.members).client_url(), f"--user={user}",
                f"--password-file={admin.password_file(user)}", file)
    expect(f'"name":"{user}"', admin.command("env", "-i", world.site.binary, "user", "status", "--json", file,
                                             "--command-timeout=30s", "--dial-timeout=5s"))


@step(lock="policy")
def set_policy(admin, world):
    for _ in range(5):
        statements = policies.draw(admin.random)
        document = policies.document(statements)
        admin.tell(f"aws s3api put-bucket-policy --bucket {policies.BUCKET} --policy '{document}'")
        with policies.requests(world) as request:
            request("PUT", body=document.encode(), query={"policy": ""},
                    around=lambda: world.policies.writing(policies.BUCKET, statements))
        policies.check(world)
