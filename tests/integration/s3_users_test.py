#!/usr/bin/env python3
"""Access keys that the operator chooses, and keys that prove a user of a closed cluster."""

import json
import re
import shlex
import socket
import unittest

from cluster import PATIENCE_S, wait_for
from jobs_workers import JobsCluster
from s3_client import BROKEN, MIB, Key, receive
from s3_cluster import STEADY_MS, S3Case, S3Cluster

DENIED, UNKNOWN = "403 AccessDenied", "403 InvalidAccessKeyId"


class ChosenKeys(unittest.TestCase):
    def test_the_initial_key_comes_once_and_a_chosen_one_may_be_repeated(self):
        cluster, key = S3Cluster(1), Key("minioadmin", "it's a $ecret")
        member, file = cluster.members[0], cluster.folder / "secret"
        file.write_text(key.secret + "\n")
        member.extra += [f"--s3-initial-key={key.id}", f"--s3-initial-secret-file={file}"]
        with cluster:
            s3 = cluster.client(key=key)
            s3.put("box").ok()
            self.assertEqual(cluster.cairn("key", "rm", key.id, "--yes").returncode, 0)
            member.kill()
            member.start()
            cluster.wait_serving()
            self.assertEqual(s3.get("box").outcome(), UNKNOWN)

            add = ("key", "add", "app", f"--id={key.id}", f"--secret-file={file}")
            for before in (("key", "ls"), add, ("key", "rm", "app", "--yes")):
                self.assertEqual(cluster.cairn(*before).returncode, 0)
                self.assertEqual(shlex.split(cluster.cairn(*add).stdout)[-1], f"AWS_SECRET_ACCESS_KEY={key.secret}")
                s3.get("box").ok()
            for clash in ((*add, "--read-only"), ("key", "add", key.id), ("key", "add", "other", "--id=app")):
                self.assertIn("exists already", cluster.cairn(*clash).stderr)
            self.assertIn("closed cluster", cluster.cairn("key", "add", "other", "--for=anna").stderr)
            self.assertEqual(cluster.cairn("key", "add", "other", "--id=a/b").returncode, 2)
            cluster.cairn("key", "rm", "app", "--yes")
            file.write_text("anothersecret")
            changed = cluster.add_key(*add[2:])
            self.assertEqual(s3.get("box").status, 403)
            cluster.client(key=changed).get("box").ok()


class Users(S3Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobsCluster(workers=1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"]))
        password = cls.cluster.folder / "password"
        password.write_text("secret")
        closed = cls.cluster.change_users("close", "--yes", f"--new-password-file={password}", "--user=root:secret")
        assert closed.returncode == 0, closed.stderr

    def root(self, command, *arguments):
        arguments += ("--user=root:secret",)
        done = self.cluster.change_users(*arguments) if command == "user" else self.cluster.cairn(command, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def key(self, name, *flags):
        return self.cluster.add_key(name, *flags, "--user=root:secret")

    def user(self, name, *rights):
        self.root("user", "add", name, "--no-password")
        for right in rights:
            self.root("user", "grant", name, *right.replace("@", f"bucket:{self.bucket}").split())
        return self.cluster.client(self.cluster.members[1], self.key(name, f"--for={name}"))

    def test_a_key_has_its_users_rights_and_ends_with_the_user(self):
        anna = self.user("anna", "read @/in/", "write @/out/")
        self.s3.put(self.bucket + "-other").ok()
        for key in ("in/a", "secret"):
            self.s3.put(self.path(key), b"a").ok()
        self.assertEqual(anna.get("").all("Buckets/Bucket/Name"), [self.bucket])
        self.assertEqual(anna.keys(self.bucket, prefix="in/"), ["in/a"])
        anna.head(self.bucket).ok()
        anna.copy(self.path("in/a"), self.path("out/a")).ok()
        for answer in (anna.get(self.path("out/a")), anna.put(self.path("in/a")), anna.get(self.bucket),
                       anna.copy(self.path("secret"), self.path("out/a")), anna.put("annas"),
                       anna.delete(self.path("in/a")), anna.delete(self.bucket, query={"policy": ""})):
            self.expect(DENIED, answer)
        rule = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/anna"}, "Action": "s3:GetObject",
                "Resource": f"arn:aws:s3:::{self.bucket}/secret"}
        self.s3.put(self.bucket, json.dumps({"Statement": rule}).encode(), query={"policy": ""}).ok()
        self.root("user", "revoke", "anna", f"bucket:{self.bucket}/in/")
        self.expect(DENIED, anna.get(self.path("in/a")))
        anna.get(self.path("secret")).ok()
        self.root("user", "rm", "anna", "--yes")
        self.expect(UNKNOWN, anna.put(self.path("out/a")))
        self.root("user", "add", "anna", "--no-password")
        self.expect(UNKNOWN, anna.get(self.path("secret")))
        self.assertIn("nothing", self.root("key", "status", "anna"))

    def test_a_policy_gives_a_new_user_nothing_of_a_removed_namesake(self):
        def rule(effect, who, name, *users):
            return {"Effect": effect, who: {"AWS": [f"arn:aws:iam:::user/{user}" for user in users]},
                    "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{self.bucket}/{name}"}

        def statuses(client):
            return [client.get(self.path(name)).status for name in names]
        names = "allowed", "own/excepted", "own/denied"
        for name in names:
            self.s3.put(self.path(name), b"a").ok()
        zoe, olga = self.user("zoë", "read @/own/"), self.user("olga")
        rules = [rule("Deny", "Principal", "own/denied", "zoë"), rule("Allow", "Principal", "allowed", "olga", "zoë"),
                 rule("Deny", "NotPrincipal", "own/excepted", "zoë")]
        rules[1]["Condition"] = condition = {"StringNotEquals": {"aws:Referer": "arn:aws:iam:::user/zoë"}}
        self.s3.put(self.bucket, json.dumps({"Statement": rules}).encode(), query={"policy": ""}).ok()
        self.assertEqual(statuses(zoe), [200, 200, 403])
        self.root("key", "rm", "zoë", "--yes")
        self.root("user", "rm", "zoë", "--yes")
        namesake = self.user("zoë", "read @/own/")
        self.assertEqual([statuses(namesake), statuses(olga)], [[403, 403, 403], [200, 403, 403]])
        told = self.s3.get(self.bucket, query={"policy": ""}).body
        self.assertEqual(json.loads(told)["Statement"],
                         [rules[0],
                          rule("Allow", "Principal", "allowed", "olga", "zoë:removed") | {"Condition": condition},
                          rule("Deny", "NotPrincipal", "own/excepted", "zoë:removed")])
        self.s3.put(self.bucket, told, query={"policy": ""}).ok()
        self.assertEqual(statuses(namesake), [403, 403, 403])
        self.s3.put(self.bucket, json.dumps({"Statement": rules}).encode(), query={"policy": ""}).ok()
        self.assertEqual(statuses(namesake), [200, 200, 403])

    def test_a_restored_deny_makes_no_exception_for_a_namesake(self):
        stays, _ = (self.user(name, "read @-back") for name in ("ida", "jon"))
        self.s3.put(self.path("k"), b"a").ok()
        rule = {"Effect": "Deny", "NotPrincipal": {"AWS": ["arn:aws:iam:::user/ida", "arn:aws:iam:::user/jon"]},
                "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{self.bucket}/*"}
        self.s3.put(self.bucket, json.dumps({"Statement": rule}).encode(), query={"policy": ""}).ok()
        file, back = self.cluster.folder / "namesakes.backup", f"{self.bucket}-back"
        self.root("backup", file)
        self.root("key", "rm", "jon", "--yes")
        self.root("user", "rm", "jon", "--yes")
        namesake = self.user("jon", "read @-back")
        self.root("bucket", "create", back, f"--from={file}", f"--from-bucket={self.bucket}")
        self.assertEqual([each.get(f"{back}/k").status for each in (stays, namesake)], [200, 403])
        self.assertIn(b"user/jon:removed", self.s3.get(back, query={"policy": ""}).body)

    def test_a_new_user_neither_sees_nor_collides_with_a_namesakes_keys(self):
        def add_with_key(name):
            self.root("user", "add", "finn", f"--new-password-file={self.cluster.folder}/password")
            self.assertNotIn("finn/", own("ls"))
            own("create", name)

        def own(*words):
            done = self.cluster.cairn("key", *words, "--user=finn:secret")
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout
        for _ in range(2):
            add_with_key("laptop")
            self.root("user", "rm", "finn", "--yes")

    def test_the_access_objects_changes_no_bucket(self):
        """rights_test.py makes every call with it."""
        app, path = self.user("app", "readwrite @", "objects @", "write jobs"), self.path("k")
        temporary = self.cluster.client(key=app.send(app.sts()).temporary_key())
        for s3 in (app, temporary):
            s3.put(self.bucket).ok()  # some clients do so before each upload
            s3.put(path, b"a").ok()
            self.assertEqual((s3.read(path), s3.keys(self.bucket)), (b"a", ["k"]))
            s3.delete(path).ok()
            self.expect(DENIED, s3.delete(self.bucket))
            self.expect(DENIED, s3.delete(self.bucket, query={"lifecycle": ""}))
        self.assertRegex(self.root("key", "ls"), rf"\napp .* write,jobs +{self.bucket}/\* ")
        self.root("user", "revoke", "app", f"bucket:{self.bucket}")
        self.expect(DENIED, app.put(path))
        self.root("user", "grant", "app", "objects", "bucket:*")
        app.put(path).ok()
        self.expect(DENIED, app.put("apps-own"))

    def test_long_transfers_end_with_the_user(self):
        bert, path = self.user("bert", "readwrite @"), self.path("large")
        bert.put(path, bytes(32 * MIB)).ok()
        with bert.connect() as up, bert.connect() as down:
            down.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
            down.sendall(bert.sign("GET", path).head())
            up.sendall(bert.sign("PUT", path, bytes(MIB), headers={"expect": "100-continue"}).head())
            self.assertIn(b" 200", down.recv(20, socket.MSG_PEEK))
            self.assertIn(b" 100", up.recv(100))
            self.root("user", "rm", "bert", "--yes")
            self.expect(UNKNOWN, receive(up))
            wait_for(lambda: "download was aborted" in self.cluster.members[1].log_text(), "the download ends")
            self.assertRaises(BROKEN, receive, down)

    def test_jobs_are_private_and_end_with_their_right(self):
        def run(key, output):
            return self.cluster.job("run", "-background", "-input", f"s3://{self.bucket}/in/", "-output",
                                    f"s3://{self.bucket}/{output}", "-mapper", f"sleep {10 * PATIENCE_S}", key=key)
        self.s3.put(self.path("in/a"), b"a\n").ok()
        cleo = self.user("cleo", "read @/in/", "write @/out/").key
        self.assertIn("may not use jobs", run(cleo, "out").stderr)
        self.root("user", "grant", "cleo", "write", "jobs")
        self.assertIn("may not write", run(cleo, "other").stderr)
        hers, accounts = (re.search(r"job_\w+", run(key, "out").stdout)[0] for key in (cleo, self.cluster.key))
        narrow = self.key("narrow", "--jobs", f"--buckets={self.bucket}", "--prefixes=out/")
        for key, job in ((narrow, accounts), (cleo, accounts), (self.user("dora", "write jobs").key, hers)):
            for verb in ("status", "log", "kill"):
                self.assertIn("no such job", self.cluster.job(verb, job, key=key).stderr)
        self.assertIn(hers, self.cluster.job("ls", key=cleo).stdout)
        self.root("user", "rm", "cleo", "--yes")
        admin = self.key("admin", "--for=root")

        def status():
            return str(self.cluster.job("status", hers, key=admin))
        # `user rm` removes her role first, and the planner may check in between.
        wait_for(lambda: re.search("or its user|may not use jobs", status()), "her job has failed", explain=status)
        self.assertEqual(self.cluster.job("kill", accounts).returncode, 0)


if __name__ == "__main__":
    unittest.main()
