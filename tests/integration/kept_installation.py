"""A machine as a release's `cairn init` has set it up, with what format version 5 added, and a repository of it.

The cluster is closed, and has a stripe, encrypted bytes, object lock, a policy, snapshots, a clone, a subtree and a
store that was sharded later. The first change is in the repository, and the second only on the killed machine.
"""

import json
import os
import shutil
import subprocess

import cluster
import kept_data
from certificates import trusting
from cluster import BINARY, PATIENCE_S, wait_for
from contents import EVERYTHING, encoded, text
from kept_services import Files, body, summary
from mounts import Mount, MountCluster
from s3_client import BROKEN, MIB, Client, Key
from s3_imports import LOCKED, retain

ADDRESS = "127.44.0.1"  # the ports are fixed, so no other test may use it
PREFIX = "/PREFIX"  # stands for the machine's folder in the archive's settings
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [
    {"Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::photos/{keys}"}
    for effect, keys in (("Allow", "*/public*"), ("Deny", "*/public-denied"))]})


class Installation(MountCluster):
    def __init__(self, release):
        """`release`: its folder in tests/compatibility."""
        super().__init__(size=0, limit_s=5 * PATIENCE_S)
        self.archive, self.root = release / "installation.tar.xz", self.folder / "machine"
        self.settings, self.home = self.root / "etc/cairn.yml", self.root / "var/lib/cairn"
        self.disks = [self.root / f"disk{i}" for i in range(4)]
        self.repository = f"--repository={self.root}/backups", f"--encryption-key-file={self.root}/backup.key"
        self.server = cluster.Process("m1", [BINARY, "server", f"--config-file={self.settings}"],
                                      self.folder / "m1.log")
        self.clients = {}

    def end(self):
        for client in self.clients.values():
            client.close()
        super().end()

    def processes(self):
        return [*self.mounts, self.server]

    def as_root(self, *command):
        return ["sh", "-c", '. "$0"; export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s; exec "$@"',
                self.root / "etc/cairn/client.sh", *command]

    def cairn(self, *arguments):
        return subprocess.run(self.as_root(BINARY, *arguments), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, env={"PATH": os.environ["PATH"]}, timeout=PATIENCE_S, check=False)

    def must(self, *arguments):
        done = self.cairn(*arguments)
        assert done.returncode == 0, f"{done}\n{self.logs()}"
        return done.stdout

    def s3(self, user="root"):
        if user not in self.clients:
            self.clients[user] = Client(f"{ADDRESS}:9000", Key(*(self.root / f"{user}.key").read_text().split()),
                                        trusting(self.root / "etc/cairn/ca.pem"))
        return self.clients[user]

    def report(self):
        return json.loads(self.cairn("status", "--json").stdout or "{}")

    def wait_objects(self, condition, what):
        wait_for(lambda: (objects := self.report().get("objects")) and condition(objects), what, explain=self.logs)

    def boot(self):
        self.server.start_until("ready to serve client requests")
        self.wait_objects(lambda objects: not objects["counting"] and len(self.disks) == sum(
            disk["state"] == "ok" for disk in objects["disks"]), "all disks are in use")

    def wait_for_s3(self):
        def serves():
            try:
                return self.s3().get("").status == 200
            except BROKEN:
                return False
        wait_for(serves, "S3 serves", explain=self.logs)

    def mounted(self, name):
        mount = Mount(name, self.folder / f"mount{len(self.mounts)}", [])
        mount.command = self.as_root(*mount.command)
        self.mounts.append(mount)
        mount.start()
        return mount

    def replace_in_settings(self, old, new):
        for file in filter(os.path.isfile, (self.root / "etc").rglob("*")):
            file.write_text(file.read_text().replace(str(old), str(new)))

    def make(self):
        """Writes the archive. Returns what the repository has, and what the machine has."""
        done = cluster.run_cairn("init", f"--prefix={self.root}", f"--address={ADDRESS}", "--name=m1",
                                 *(f"--disk={disk}" for disk in self.disks))
        assert done.returncode == 0, done
        self.boot()
        self.create()
        self.make_a_stripe_and_encrypt()
        self.change("saved")
        self.must("store", "shard", "shop", "m")
        self.must("fs", "clone", "home@saved", "clone")
        self.must("backup", *self.repository)
        saved = self.read()
        self.change("later")
        later = self.read()
        self.server.kill()
        self.replace_in_settings(self.root, PREFIX)
        kept_data.pack(self.root, self.archive)
        return {"saved": saved, "later": later}

    def create(self):
        for name in ("backup.key", "master.key", "anna.password"):
            (self.root / name).write_text(os.urandom(32).hex() + "\n")
            (self.root / name).chmod(0o600)
        self.must("store", "create", "shop")
        self.must("fs", "create", "home")
        self.must("fs", "subtree", "home:/anna", "--quota=50MB", "--owner=1000:1000")
        self.must("user", "add", "anna", f"--new-password-file={self.root}/anna.password")
        self.must("user", "grant", "anna", "read", "bucket:photos/saved/")
        self.must("user", "grant", "anna", "readwrite", "store:shop", "fs:home/anna")
        for user in ("root", "anna"):
            exports = dict(word.split("=", 1) for word in self.must("key", "add", user, f"--for={user}").split()
                           if "=" in word)
            (self.root / f"{user}.key").write_text(f"{exports['AWS_ACCESS_KEY_ID']} {exports['AWS_SECRET_ACCESS_KEY']}")
        self.wait_for_s3()
        self.s3().put("photos", headers=LOCKED).ok()
        self.s3().put("photos", POLICY.encode(), query={"policy": ""}).ok()

    def make_a_stripe_and_encrypt(self):
        """The stripe's bytes come first, because encrypted ones would not compress. The restart seals their extent."""
        self.s3().put("photos/coded", body("coded", 9 * MIB)).ok()
        assert self.server.terminate() == 0
        self.settings.write_text(f"{self.settings.read_text()}master-key-file: {self.root}/master.key\n")
        self.boot()
        self.must("objects", "coding", "2+2", "--after=0s")
        self.wait_objects(lambda objects: objects["coded_extents"], "an extent is coded")

    def shop(self, method, **request):
        """A call of the JSON gateway, with anna's password."""
        member, headers = cluster.Member("m1", 0, 0, self.folder), {"cairn-store": "shop"}
        member.client, member.client_scheme, member.ssl_context = f"{ADDRESS}:2379", "https", self.s3().tls
        login = {"name": "anna", "password": (self.root / "anna.password").read_text().strip()}
        headers["Authorization"] = member.post("/v3/auth/authenticate", login, headers)["token"]
        return member.post(f"/v3/kv/{method}", request, headers)

    def change(self, name, with_files=True):
        s3 = self.s3()
        for key, headers in {"public": {}, "public-denied": {}, "locked": retain("COMPLIANCE"),
                             "held": {"x-amz-object-lock-legal-hold": "ON"}}.items():
            s3.put(f"photos/{name}/{key}", body(name + key, 6000 if headers else 60), headers=headers).ok()
        for first in "az":
            self.shop("put", key=encoded(first + name), value=encoded(name))
        if with_files:
            mount = self.mounted("home")
            Files.write(mount / f"anna/{name}", body(name, 10_000))
            Files.write(mount / "shared", body(name, 100))
            self.must("fs", "snapshot", "home", name)
            Files.write(mount / "shared", b"after the snapshot")
            assert mount.unmount() == 0, mount.log_text()

    def unpack(self):
        kept_data.unpack(self.archive, self.root)
        self.replace_in_settings(PREFIX, self.root)

    def restore(self):
        """The machine has lost its data and its disks, and keeps its settings and keys."""
        shutil.rmtree(self.home / "data")
        for disk in self.disks:
            shutil.rmtree(disk)
            disk.mkdir()
        self.must("restore", *self.repository, "--name=m1", f"--data-dir={self.home}/data",
                  f"--initial-cluster=m1=https://{ADDRESS}:2380",
                  f"--initial-advertise-peer-urls=https://{ADDRESS}:2380")
        self.boot()
        self.must("repository", "refill", *self.repository)
        self.wait_shown("freed", "objects", "resume")

    def read(self, with_files=True):
        """In a form that can be stored as JSON and compared. It changes nothing."""
        self.wait_for_s3()
        s3, anna = self.s3(), self.s3("anna")
        found = {"policy": json.loads(s3.get("photos", query={"policy": ""}).ok().body)}
        for path in (f"photos/{key}" for key in s3.keys("photos")):
            answer = s3.get(path)
            found[path] = {"root": summary(answer.body) if answer.status == 200 else answer.outcome(),
                           "anna": anna.get(path).status, "anybody": s3.send(s3.unsigned("GET", f"/{path}")).status,
                           **{name.lower(): value for name, value in answer.headers.items()
                              if name.lower().startswith(("x-amz-object-lock", "x-amz-server-side", "x-amz-version"))}}
        found |= {f"shop {text(kv['key'])}": text(kv["value"]) for kv in self.shop("range", **EVERYTHING)["kvs"]}
        for name in ("home", "home:/anna", "clone") if with_files else ():
            mount = self.mounted(name)
            paths = [*mount.path.rglob("*"), *(mount / ".snapshots").rglob("*")]
            # The default schedule takes one as soon as a recording is opened.
            paths = [path for path in paths if "/.snapshots/auto-" not in str(path)]
            found |= {f"file {name} {path.relative_to(mount.path)}": summary(path.read_bytes())
                      for path in sorted(paths) if path.is_file()}
            assert mount.unmount() == 0, mount.log_text()
        return found
