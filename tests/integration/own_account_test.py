#!/usr/bin/env python3
"""The client file, and what users do themselves, in a cluster from `cairn init`.

See docs/operating/client-file.md and users.md."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import mounts
import needs
from cluster import BINARY, PATIENCE_S, ROOT, Process, wait_for

needs.program("iproute2", "ip")
needs.program("sqlite3", "sqlite3")

OBSTACLE = mounts.isolate(more=["--net"])
HOST, NOBODY = "10.9.0.1", 65534


@unittest.skipIf(OBSTACLE, OBSTACLE)
class OwnAccount(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="cairn-own-")))
        subprocess.run(["sh", "-ec", f"ip link set lo up; ip address add {HOST}/32 dev lo"], check=True)
        cls.root = {"CAIRN_CLIENT_FILE": str(cls.folder / "m1/etc/cairn/client.yml")}
        cls.cairn({}, "init", "--prefix=m1", "--name=m1", f"--address={HOST}", "--no-worker")
        with (cls.folder / "m1/etc/cairn.yml").open("a") as settings:
            settings.write("bcrypt-cost: 4\n")
        member = Process("m1", [str(BINARY), "server", f"--config-file={cls.folder}/m1/etc/cairn.yml"],
                         cls.folder / "m1.log")
        cls.addClassCleanup(member.kill)
        member.start()
        wait_for(lambda: cls.attempt(cls.root, BINARY, "key", "ls").returncode == 0, "the member serves",
                 explain=member.log_text)
        cls.fingerprint = cls.cairn(cls.root, "cert", "fingerprint").strip()
        for password in ("old", "new"):
            (cls.folder / password).write_text(f"{password}\n")

    @classmethod
    def attempt(cls, variables, *words, **options):
        usual = {"PATH": os.environ["PATH"], "HOME": str(cls.folder), "ETCDCTL_COMMAND_TIMEOUT": "60s",
                 "ETCDCTL_DIAL_TIMEOUT": "60s"}
        return subprocess.run(list(map(str, words)), env=usual | variables, cwd=cls.folder, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False, **options)

    @classmethod
    def cairn(cls, variables, *words):
        done = cls.attempt(variables, BINARY, *words)
        assert done.returncode == 0, done
        return done.stdout

    def refused(self, text, variables, *words):
        done = self.attempt(variables, BINARY, *words)
        self.assertEqual((done.returncode in (1, 2), text in done.stderr), (True, True), done)

    def add_user(self, name, *grant):
        self.cairn(self.root, "user", "add", name, "--new-password-file=old")
        if grant:
            self.cairn(self.root, "user", "grant", name, *grant)

    def log_in(self, name, *flags):
        laptop = {"HOME": str(self.folder / f"{name}-home")}
        self.cairn(laptop, "login", HOST, f"--user={name}:old", f"--fingerprint={self.fingerprint}", *flags)
        return laptop

    def powers(self, variables):
        keys = json.loads(self.cairn(variables, "key", "ls", "--json"))["keys"]
        return {key["name"]: f"{key['may']} {key['where']}" for key in keys}

    def audited(self, **fields):
        def find():
            file = next(self.folder.glob("m1/**/audit/tenant-changes.log"), None)
            lines = map(json.loads, re.findall(r".*\n", file.read_text() if file else ""))
            return next((line for line in lines if fields.items() <= line.items()), None)
        return wait_for(find, f"the audit log has {fields}")

    def test_a_login_checks_the_member_and_keeps_no_password(self):
        self.add_user("anna", "read", "store:shop")
        laptop, files = {"HOME": str(self.folder / "anna-home")}, self.folder / "anna-home/.config/cairn"
        self.refused("give --fingerprint", laptop, "login", HOST, "--user=anna:old")
        self.refused("it got no password", laptop, "login", HOST, "--user=anna:old", f"--fingerprint={'0' * 64}")
        self.assertEqual(list(files.iterdir()), [])
        self.log_in("anna")
        self.assertRegex(self.cairn(laptop, "user", "status"), r"anna .* read store:shop")
        self.refused("needs the role root", laptop, "user", "status", "root")
        before = sorted(files.iterdir())
        self.refused("authentication failed", laptop, "login", HOST, "--user=anna:wrong")
        self.assertEqual(sorted(files.iterdir()), before)
        self.cairn(laptop, "login", HOST, "--user=anna:old")
        self.assertEqual(sorted(files.iterdir()), before, "a renewal keeps the names that mounts know")
        [own] = json.loads(self.cairn(laptop, "cert", "ls", "--json"))["certificates"]
        self.cairn(self.root, "cert", "rm", own["id"], "--yes")
        self.cairn(laptop, "login", HOST, "--user=anna:old")
        self.assertIn("anna", self.cairn(laptop, "user", "status"))
        self.assertEqual(sorted(path.suffix for path in files.iterdir()), [".key", ".pem", ".pem", ".yml"])
        self.refused("is not from `cairn login`", self.root, "login", HOST, "--user=anna:old")

    def test_a_password_changes_only_with_the_old_one(self):
        self.add_user("ben")
        laptop = self.log_in("ben")
        change = ("user", "passwd", "--new-password-file=new")
        self.refused("--old-password-file", laptop, *change)
        self.refused("the old password is wrong", laptop, *change, "--old-password-file=new")
        self.refused("needs the role root", laptop, *change, "root")
        self.refused("--no-password", self.root, *change, "--old-password-file=old")
        self.cairn(laptop, *change, "--old-password-file=old")
        self.refused("authentication failed", laptop, "user", "status", "--user=ben:old")
        self.cairn(self.root, "user", "passwd", "ben", "--user=ben:new", "--new-password-file=old")
        self.assertIn("ben", self.cairn(laptop, "user", "status", "--user=ben:old"))
        self.audited(call="Users/ChangeOwnPassword", user="ben")

    def test_keys_have_no_more_than_their_user(self):
        self.add_user("cleo", "readwrite", "bucket:photos/cleo/")
        self.cairn(self.root, "user", "grant", "cleo", "read", "bucket:logs")
        self.cairn(self.root, "key", "create", "web")
        cleo = self.log_in("cleo")
        self.cairn(cleo, "key", "create", "web")
        self.cairn(cleo, "key", "create", "narrow", "--read-only", "--jobs", "--buckets=photos,other")
        self.cairn(cleo, "key", "create", "useless", "--buckets=other")
        self.assertEqual(self.powers(cleo), {"cleo/web": "write logs/* (read),photos/cleo/*",
                                             "cleo/narrow": "read photos/cleo/*", "cleo/useless": "nothing -"})
        for flag in ("--for=root", "--account=other", "--id=chosen"):
            self.refused("needs the role root", cleo, "key", "create", "more", flag)
        self.refused("exists already", cleo, "key", "create", "web")
        self.cairn(cleo, "key", "rm", "web")
        self.refused("you have no key", cleo, "key", "rm", "web")
        self.assertEqual(self.powers(self.root)["web"], "write *")
        for number in range(18):
            self.cairn(cleo, "key", "create", number)
        self.refused("you have made 20 keys", cleo, "key", "create", "more")
        self.assertEqual(self.audited(call="Keys/Remove", user="cleo")["request"]["name"], "cleo/web")

    def test_a_certificate_can_be_revoked(self):
        self.add_user("dan")
        dan = self.log_in("dan")
        self.refused("root", dan, "cert", "create", "root")
        self.assertFalse((self.folder / "root.key").exists())
        made = re.search(r"certificate (\w+)", self.cairn(dan, "cert", "create", "--lifetime=1d"))[1]
        status = ("user", "status", "--cert=dan.pem", "--key=dan.key", "--command-timeout=2s")
        self.assertIn("dan", self.cairn(self.root, *status[:-1]))
        self.assertIn(made, self.cairn(dan, "cert", "ls"))
        self.assertEqual(json.loads(self.cairn(dan, "cert", "status", made, "--json"))["user"], "dan")
        self.cairn(dan, "cert", "rm", made, "--yes")
        self.assertNotIn(made, self.cairn(self.root, "cert", "ls", "dan"))
        wait_for(lambda: self.attempt(self.root, BINARY, *status).returncode == 1, "the certificate is refused")

    def test_one_file_serves_s3_and_jobs_but_no_repository(self):
        self.add_user("eve", "readwrite", "bucket:books", "jobs")
        eve = self.log_in("eve", "--access-key")
        self.cairn(eve, "bucket", "create", "books")
        self.cairn(eve, "hadoop", "fs", "-put", "old", "s3://books/text")
        job = self.cairn(eve, "job", "run", "-input", "s3://books/text", "-output", "s3://books/out", "-mapper", "rev",
                         "-cmdenv", "TOKEN=hidden", "-background").strip()
        self.assertEqual(self.audited(service="jobs", user="eve")["request"],
                         {"job": job, "mapper": "rev", "reducer": "IdentityReducer", "input": "s3://books/text",
                          "output": "s3://books/out"})
        self.refused("set AWS_ENDPOINT_URL", eve, "repository", "ls", "--repository=s3://books/backups")

    def test_one_file_serves_fstab_and_links(self):
        self.cairn(self.root, "fs", "create", "home")
        line = re.search(r"^cairn:home .*", (ROOT / "docs/using/mount.md").read_text(), re.M)[0].split()
        (self.folder / "home").mkdir()
        self.cairn(self.root, "mount", "--options", line[3], line[0], "home")
        subprocess.run(["umount", self.folder / "home"], check=True)

        self.cairn(self.root, "volume", "create", "shop")
        self.add_user("app", "readwrite", "volume:shop")
        program = {"LD_PRELOAD": str(BINARY.parent / "libcairn-sqlite.so"), "CAIRN_SQLITE_LOG": "1"}
        named = f"--client-file={self.root['CAIRN_CLIENT_FILE']}"
        for link, variables, *flags in (("whole.db", {}, "--follow-client-file=false", "--user=app:old"),
                                        ("named.db", {}, named, "--user=app:old"), ("bare.db", self.root),
                                        ("own.db", self.root, "--user=app:old")):
            self.cairn(self.root, "volume", "link", "shop", link, *flags)
            text = (self.folder / link).read_text()
            self.assertEqual(("root" in text, "endpoints" in text), (False, not variables), text)
            done = self.attempt(program | variables, "sqlite3", link, f"create table {link[:-3]}(x)")
            self.assertEqual(done.returncode, 0, done)

        self.cairn(self.root, "volume", "create", "closed", "--closed", "--link=closed.db")
        self.assertTrue((self.folder / "closed.db.password").exists())
        done = self.attempt(program | self.log_in("app"), "sqlite3", "closed.db", "create table t(x)")
        self.assertEqual(done.returncode, 0, done)

    def test_others_learn_that_they_may_not_read_roots_key(self):
        self.add_user("fay")
        public = pathlib.Path(self.enterClassContext(tempfile.TemporaryDirectory(prefix="cairn-own-")))
        subprocess.run(["mount", "--bind", BINARY, shutil.copy(self.folder / "old", public / "cairn")], check=True)
        self.addCleanup(subprocess.run, ["umount", public / "cairn"], check=False)
        shutil.copy(self.folder / "m1/etc/cairn/ca.pem", public)
        keys = re.findall(r"^(?:cert|key): .*\n", pathlib.Path(self.root["CAIRN_CLIENT_FILE"]).read_text(), re.M)
        (public / "client.yml").write_text(f"endpoints: {HOST}\ncacert: ca.pem\n{''.join(keys)}")
        for path in (public, public / "client.yml", public / "ca.pem"):
            path.chmod(0o755)

        def status(*flags):
            return self.attempt({}, public / "cairn", "user", "status", f"--client-file={public}/client.yml", *flags,
                                user=NOBODY)
        self.assertRegex(status().stderr, "root.key, which you may not read; use sudo.* `cairn login https://10")
        self.assertIn("fay", status("--user=fay:old").stdout)


if __name__ == "__main__":
    unittest.main()
