#!/usr/bin/env python3
"""`cairn apply`, and `cairn standalone` with the command and the health checks of its image."""

import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest

import needs

needs.program("curl", "curl")

from certificates import Authority
from cluster import BINARY, PATIENCE_S, ROOT, Process, free_ports, run_cairn, wait_for
from s3_client import Client, Key
from s3_cluster import STEADY_MS, S3Cluster
from s3_events import Receiver, subscribe
from s3_manual import example

PAGE = "../operating/apply.md"
SECRETS = {"ROOT_PASSWORD": "hush-root", "GALLERY_SECRET": "hush-gallery", "OTHER": "hush-other\n", "LONG": "hush" * 19}
CLOSED = "closed: {root-password-env: ROOT_PASSWORD}\n"
UNCHANGED = "nothing to change\n"


class Apply(unittest.TestCase):
    """Its tests share a cluster, to which three processes have applied the manual's file at once."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(S3Cluster(election_ms=STEADY_MS, extra=["--bcrypt-cost=4"]))
        (cls.cluster.folder / "anna.password").write_text("hush-anna\r\n", encoding="utf-8-sig")
        cls.manual = example("The file", page=PAGE)
        cls.foreseen = [cls.apply(cls.manual, "--dry-run") for _ in range(2)]
        cls.locked_out = cls.apply(cls.manual, "--user=root:other", status=1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            cls.done = "".join(pool.map(lambda member: cls.apply(cls.manual, member=member), range(3)))

    @classmethod
    def apply(cls, text, *flags, member=0, status=0, encoding="utf-8"):
        path = cls.cluster.folder / f"{member}.yml"
        path.write_text(text, encoding=encoding)
        done = run_cairn("apply", path, f"--endpoints={cls.cluster.members[member].endpoint()}",
                         "--command-timeout=60s", "--wait=5m", *flags, environment=SECRETS, timeout_s=300)
        assert done.returncode == status and "hush" not in done.stdout + done.stderr, (text, done)
        return done.stderr if status else done.stdout

    def test_it_does_what_it_has_shown_and_then_nothing(self):
        self.assertEqual(*self.foreseen)
        self.assertIn("would create the file system home", self.foreseen[0])
        self.assertIn("done: create the bucket photos", self.done)
        wait_for(lambda: self.apply(self.manual, "--dry-run") == UNCHANGED, "each member has reported the stores")
        self.assertNotIn("bucket", self.apply(self.manual.replace("\n", "\r\n"), encoding="utf-16"))
        self.assertEqual(self.apply(CLOSED), UNCHANGED)
        s3 = self.cluster.client(key=Key("gallery", "hush-gallery"))
        self.assertEqual(s3.get("photos", query={"lifecycle": ""}).ok().one("Rule/*/NoncurrentDays"), "30")
        self.assertEqual(s3.put("photos/k").status, 403)
        s3.send(s3.unsigned("GET", "/assets")).ok()
        self.assertEqual(self.cluster.cairn("key", "ls").returncode, 1)

    def test_changed_secrets_and_settings_replace_the_old_ones(self):
        text = CLOSED + ("users: {bob: {password-env: GALLERY_SECRET}}\nkeys: {web: {secret-env: GALLERY_SECRET}}\n"
                         "buckets: {site: {anonymous: public}}\n"
                         "webhooks: {hook: {url: 'http://127.0.0.1:1/', token-env: GALLERY_SECRET}}\n")
        self.apply(text)
        self.assertEqual(self.apply(text), UNCHANGED)
        old = self.cluster.client(key=Key("web", "hush-gallery"))
        old.put("site/k").ok()
        self.assertEqual(self.apply(text.replace("GALLERY_SECRET", "OTHER").replace("public", "none")),
                         "done: change the password of bob\ndone: update the webhook hook\n"
                         "done: end anonymous access to the bucket site\ndone: update the key web\n")
        self.assertEqual({old.get("site/k").status, old.send(old.unsigned("GET", "/site/k")).status}, {403})
        self.cluster.client(key=Key("web", "hush-other")).get("site/k").ok()

    def test_it_declares_subtrees_schedules_histories_and_rules_for_events(self):
        def as_root(*words):
            done = self.cluster.cairn(*words, "--user=root:hush-root")
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout

        self.assertRegex(as_root("fs", "subtrees", "home"), r"/anna .* ready\n/teams/sales .* ready")
        self.assertRegex(as_root("fs", "status", "home"), "schedule +hourly=48,daily=30\n")
        self.assertIn("for 7d", as_root("volume", "keep", "orders"))
        receiver = self.enterContext(Receiver())
        text = CLOSED + f"""
volumes: {{diary: {{keep: 12h}}}}
file-systems: {{work: {{schedule: none, subtrees: {{/a/b: {{quota: 1MiB}}}}}}}}
webhooks: {{told: {{url: '{receiver.url}'}}}}
buckets: {{inbox: {{events: [{{webhook: told, event: put, suffix: .jpg}}]}}}}
keys: {{sender: {{secret-env: OTHER}}}}
"""
        self.apply(text)
        wait_for(lambda: self.apply(text, "--dry-run") == UNCHANGED, "each member has reported the stores")
        s3 = self.cluster.client(key=Key("sender", "hush-other"))
        for key in ("a.txt", "a.jpg"):
            s3.put(f"inbox/{key}").ok()
        self.assertEqual(receiver.wait(1), [("s3:ObjectCreated:Put", "inbox/a.jpg")])
        for old, new in (("12h", "2d"), ("none", "default"), ("1MiB", "none"), (".jpg", ".png")):
            text = text.replace(old, new)
        self.assertEqual(self.apply(text),
                         "done: set the event rules of the bucket inbox\n"
                         "done: set the schedule of the file system work to hourly=24,daily=7 (default)\n"
                         "done: set the quota of the subtree work:/a/b to none\n"
                         "done: keep the history of the volume diary for 2d\n")
        wait_for(lambda: self.apply(text, "--dry-run") == UNCHANGED, "nothing differs")
        as_root("volume", "create", "by-hand", "--keep=3d")
        self.assertIn("for 3d", as_root("volume", "keep", "by-hand"))

    def test_a_wrong_file_names_its_line_and_changes_nothing(self):
        first = CLOSED + "roles: [never]\n"
        for status, section, line, words in (
                (2, "buckets", "abc: {qouta: 1GB}", "did you mean quota"), (2, "buckets", "abc: {quota: }", "value"),
                (2, "buckets", "abc: {policy: '{,'}", "not JSON"), (2, "buckets", "abc: {policy: &a {b: *a}}", "deep"),
                (2, "buckets", "abc: {lifecycle: {Status: Enabled, Prefix: , Expiration: {Days: 1}}}", "Prefix"),
                (2, "buckets", "[abc, abc]", "twice"), (2, "users", "- 'ann\nkeys: {}", "never closed"),
                (2, "users", "a: {password: hush}", "password-file"), (2, "users", "a: {password:hush}", "setting"),
                (2, "users", "a: {password-env: hush}", "variable"), (2, "users", "a: {password-file: hush}", "exist"),
                (2, "users", "a: {permissions: read bucket:a bucket:b}", "list"),
                (2, "users", "a: {password-env: LONG}", "72 bytes"),
                (2, "keys", "abc: {secret-env: OTHER, buckets: []}", "1 to 100"), (2, "keys", "[a]\n---\na: b", ""),
                (1, "keys", "abc: {secret-env: OTHER, user: nobody}", "no user"), (1, "volumes", "shop:", "no volume"),
                (1, "file-systems", "home: {subtrees: [/anna/in]}", "cannot be nested"),
                (1, "buckets", "abc: {events: {webhook: nobody}}", "no webhook"),
                (1, "buckets", "photos: {anonymous: download}", "blocks public")):
            self.assertRegex(self.apply(f"{first}{section}:\n  {line}\n", status=status),
                             f"line 4: .*{words}" if words else "line 6: a second document")
        self.assertEqual(self.apply(first, "--dry-run"), "would create the role never\n")

    def test_a_step_that_the_cluster_would_refuse_stops_all_others(self):
        def names(count):
            return ", ".join(f"new-{number}" for number in range(count))
        self.assertRegex(self.locked_out, "line 1: closing would lock this command out.*Nothing was changed")
        hook = "{url: 'http://127.0.0.1:1/'}"
        self.apply(CLOSED + "users: {bare: {}, admin: {password-env: OTHER, roles: [root]}}\n"
                   f"webhooks: {{present: {hook}}}")
        first = CLOSED + "roles: [never]\n"
        # Each count would just fit into an empty cluster.
        for line, words in (("users: {bare: {password-env: OTHER}}", "without a password"),
                            ("users: {admin: {password-env: GALLERY_SECRET}}", "lock this command out"),
                            ("webhooks: {" + ", ".join(f"w{n}: {hook}" for n in range(32)) + "}", "32 webhooks"),
                            (f"buckets: [{names(10_000)}]", "10000 buckets"),
                            (f"volumes: [{names(4096)}]", "4096 stores")):
            self.assertRegex(self.apply(first + line, "--user=admin:hush-other", status=1),
                             f"line 3: .*{words}.*Nothing was changed")
        self.assertEqual(self.apply(first, "--dry-run"), "would create the role never\n")

    def test_a_policy_knows_users_by_variable_and_by_role(self):
        homes = json.loads(example("Variables", page="s3-policies.md").replace("photos", "homes"))
        role = {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam::123456789012:role/team/readers"},
                "Action": "s3:DeleteObject", "Resource": "*"}
        namesake = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::123456789012:user/team/anna"},
                    "Action": "s3:PutObject", "Resource": "*"}
        policy = {"Statement": [namesake, homes, role]}
        self.apply(CLOSED + "users: ['a*']\nkeys: {star: {user: 'a*', secret-env: OTHER}}\nbuckets: " +
                   json.dumps({"homes": {"block-public-access": True, "policy": policy}}))
        anna = self.cluster.client(key=Key("gallery", "hush-gallery"))
        star = self.cluster.client(key=Key("star", "hush-other"))
        anna.put("homes/home/anna/k").ok()
        star.delete("homes/home/a*/k").ok()
        for answer in (star.get("homes/home/anna/k"), anna.delete("homes/home/anna/k"), anna.put("homes/k"),
                       anna.send(anna.unsigned("PUT", "/homes/home//k")),
                       anna.send(anna.unsigned("POST", "/homes?delete"))):
            self.assertEqual(answer.status, 403)


class ManyThings(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(S3Cluster(size=1, election_ms=STEADY_MS, extra=["--bcrypt-cost=4"]))
        self.member = self.cluster.members[0]

    def apply(self, text):
        path = self.cluster.folder / "many.yml"
        path.write_text(CLOSED + text)
        done = run_cairn("apply", path, f"--endpoints={self.member.endpoint()}", "--command-timeout=60s",
                         environment=SECRETS, timeout_s=300)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def growth(self, metric, text):
        before = self.member.metric(metric)
        self.apply(text)
        return self.member.metric(metric) - before

    def test_changes_share_syncs_and_a_new_user_does_not_write_the_others(self):
        names = [f"name-{number:0100}" for number in range(300)]
        users = {name: {"password-env": "OTHER", "permissions": "read bucket:abc"} for name in names[:20]}
        text = f"users: {json.dumps(dict.fromkeys(names) | users)}\nbuckets: {json.dumps([n[-9:] for n in names])}"
        self.assertLess(self.growth("etcd_disk_wal_fsync_duration_seconds_count", text), 400)
        self.assertEqual(self.apply(text), UNCHANGED)
        written = min(self.growth("etcd_disk_wal_write_bytes_total", f"users: [{name}]") for name in "abc")
        self.assertLess(written, len("".join(names)))


class Chart(unittest.TestCase):
    """The scripts of one pod. Its address is 127.0.0.2."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ports = free_ports(6)
        self.endpoint = f"http://127.0.0.2:{self.ports[0]}"
        (self.folder / "root.password").write_text("hush-root")

    def container(self, pod, script, *arguments, **variables):
        pod.mkdir(exist_ok=True)
        process = subprocess.Popen(
            ["sh", "-e", ROOT / "packaging/chart/scripts" / script, *arguments], start_new_session=True,
            env={"PATH": f"{BINARY.parent}:{os.environ['PATH']}", "TMPDIR": str(pod),
                 "ETCDCTL_ENDPOINTS": self.endpoint, **variables}, stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGTERM))
        return process

    def member(self, pod):
        client, s3, mount, zookeeper, peer, data = self.ports
        return self.container(
            pod, "start.sh", "server", f"--data-dir={self.folder}/data", f"--disk={self.folder}/disk",
            f"--listen-client-urls=http://0.0.0.0:{client}", f"--advertise-client-urls={self.endpoint}",
            f"--listen-s3-urls=http://0.0.0.0:{s3}", f"--listen-mount-urls=http://0.0.0.0:{mount}",
            f"--listen-zookeeper-urls=0.0.0.0:{zookeeper}", f"--listen-peer-urls=http://127.0.0.1:{peer}",
            f"--initial-advertise-peer-urls=http://127.0.0.1:{peer}", f"--listen-data-urls=http://127.0.0.1:{data}",
            "--bcrypt-cost=4", "--log-level=error", CLOSED_MARK=str(self.folder / "closed"))

    def apply(self, pod, **variables):
        password = self.folder / "root.password"
        process = self.container(pod, "apply.sh", CLOSING=f"closed: {{root-password-file: {password}}}",
                                 ROOT_PASSWORD_FILE=str(password), **variables)
        wait_for(lambda: (pod / "applied").exists() or process.poll() is not None, "the pod is ready")
        self.assertIsNone(process.poll())

    def answering(self, host):
        def answers(port):
            with socket.socket() as probe:
                return probe.connect_ex((host, port)) == 0
        return sum(map(answers, self.ports[:4]))

    def test_no_other_pod_reaches_a_member_before_the_cluster_is_closed(self):
        member = self.member(self.folder / "first")
        wait_for(lambda: self.answering("127.0.0.1") == 4, "the member runs")
        self.assertEqual(self.answering("127.0.0.2"), 0)
        self.apply(self.folder / "first")
        self.assertIn("--user", run_cairn("user", "ls", f"--endpoints={self.endpoint}").stderr)
        member.terminate()
        self.assertEqual(member.wait(PATIENCE_S), 0)

        (self.folder / "closed").unlink()  # as if the container had ended just before it wrote that
        member = self.member(self.folder / "first")
        wait_for(lambda: self.answering("127.0.0.2") == 4, "the pod's next container runs")
        member.terminate()
        member.wait(PATIENCE_S)

        self.member(self.folder / "later")
        wait_for(lambda: self.answering("127.0.0.2") == 4, "a later pod does not wait")
        (self.folder / "apply.yml").write_text("roles: [readers]")
        self.apply(self.folder / "later", APPLY_FILE=str(self.folder / "apply.yml"))
        listed = run_cairn("user", "ls", f"--endpoints={self.endpoint}", environment={"ETCDCTL_USER": "root:hush-root"})
        self.assertIn("readers", listed.stdout, listed.stderr)

    def test_a_pod_that_takes_no_writes_is_ready_and_applies_its_file_later(self):
        def must(*words):
            done = run_cairn(*words, f"--endpoints={self.endpoint}", environment={"ETCDCTL_USER": "root:hush-root"})
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout
        pod = self.folder / "first"
        self.member(pod)
        self.apply(pod)
        must("settings", "set", f"backup-repository={self.folder}/backups", "backup-plain=true")
        must("standby", "hand-over", "--yes")
        (pod / "applied").unlink()
        (self.folder / "apply.yml").write_text("roles: [readers]")
        self.apply(pod, APPLY_FILE=str(self.folder / "apply.yml"))
        must("standby", "resume")
        wait_for(lambda: "readers" in must("user", "ls"), "the file is applied")


class Standalone(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ports = free_ports(2)
        compose = example("In place of MinIO's container", page=PAGE)
        for old, new in (("9000", self.ports[0]), ('":9001"', f"127.0.0.1:{self.ports[1]}"),
                         ("/data", self.folder / "data")):
            compose = compose.replace(old, str(new))
        self.compose = dict(re.findall(r"(\w+): (.+)", compose))
        self.words = [*shlex.split(self.compose["command"]), f"--address=127.0.0.1:{self.ports[0]}"]
        self.server = Process("standalone", [str(BINARY), *self.words], self.folder / "log")
        self.addCleanup(self.server.kill)

    def passes(self, command):
        environment = {"PATH": os.environ["PATH"], "MC_HOST_local": f"http://127.0.0.1:{self.ports[0]}"}
        return subprocess.run(command, shell=True, env=environment, capture_output=True, timeout=PATIENCE_S,
                              check=False).returncode == 0

    def start(self, **variables):
        self.server.kill()
        self.server.environment = {"TMPDIR": str(self.folder), **variables}
        self.server.start()
        wait_for(lambda: self.passes(self.compose["test"]), "it is healthy", explain=self.server.log_text)

    def client(self, *key, port=0):
        client = Client(f"127.0.0.1:{self.ports[port]}", Key(*key))
        self.addCleanup(client.close)
        return client

    def test_the_manuals_compose_file_through_crashes_and_new_passwords(self):
        self.start(MINIO_NOTIFY_WEBHOOK_ENABLE_MAIN="on", MINIO_NOTIFY_WEBHOOK_ENDPOINT_MAIN="http://127.0.0.1:1/",
                   **{name: value for name, value in self.compose.items() if name.startswith("MINIO_")})
        s3, page, body = self.client("admin", "change-this"), self.client("", "", port=1), bytes(100_000)
        answer = s3.put("assets/k", body, headers={"x-amz-acl": "public-read", "origin": "http://app.test"}).ok()
        self.assertEqual(answer.headers["access-control-allow-origin"], "*")
        for path, status in (("/assets/k", 200), ("/uploads", 403), ("/", 403), ("/metrics", 403), ("/status", 403)):
            self.assertEqual(page.send(page.unsigned("GET", path)).status, status, path)
        self.assertTrue(self.passes(f"curl -fL -H 'Accept: text/html' {page.address}"))
        script = re.search(r"RUN (printf .*?) >/usr/bin/mc", (ROOT / "packaging/Dockerfile").read_text(), re.DOTALL)[1]
        wait_for(lambda: self.passes(f"{script} | sh -s ready local"), "mc ready passes")
        sockets = self.folder / f"cairn-{self.ports[0]}"
        self.assertEqual(sockets.stat().st_mode & 0o77, 0)
        self.assertIn("MAIN", run_cairn("webhook", "ls", f"--endpoints=unix://{sockets}/client").stdout)

        (self.folder / "secret").write_text("hush-later\n")
        for variables in ({"MINIO_ACCESS_KEY": "other", "MINIO_SECRET_KEY_FILE": str(self.folder / "secret")}, {}):
            self.start(**variables)
            for key in (("admin", "change-this"), ("minioadmin", "minioadmin")):
                self.assertEqual(self.client(*key).get("uploads").status, 403)
            self.assertEqual(self.client("other", "hush-later").read("assets/k"), body)
        self.assertEqual(self.server.terminate(), 0)
        self.assertFalse(self.passes(f"{script} | sh -s ready local"))
        self.assertNotRegex(self.server.log_text(), "hush|change-this")

    def test_a_site_that_takes_no_writes_starts_and_puts_its_changes_off(self):
        def standby(*words):
            done = run_cairn("standby", *words, f"--endpoints=unix://{self.folder}/cairn-{self.ports[0]}/client")
            self.assertEqual(done.returncode, 0, done.stderr)
        variables = {"MINIO_ROOT_USER": "admin", "MINIO_DEFAULT_BUCKETS": "box",
                     "ETCD_BACKUP_REPOSITORY": str(self.folder / "backups")}
        self.start(MINIO_ROOT_PASSWORD="the-old-one", **variables)
        standby("hand-over", "--yes")
        self.start(MINIO_ROOT_PASSWORD="the-new-one", **variables)
        self.assertIn("put off: update the key minio-root", self.server.log_text())
        standby("resume")
        wait_for(lambda: self.client("admin", "the-new-one").get("box").status == 200, "the new password works",
                 explain=self.server.log_text)

    def test_the_well_known_key_stays_away_from_other_keys_and_from_data(self):
        def run(*words):
            done = run_cairn(*words, f"--endpoints=unix://{self.folder}/cairn-{self.ports[0]}/client")
            self.assertEqual(done.returncode, 0, done.stderr)

        def expect(status):
            self.assertEqual(self.client("minioadmin", "minioadmin").get("box").status, status)
        file, known = self.folder / "file.yml", dict.fromkeys(("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), "minioadmin")
        file.write_text("buckets: [box]")
        self.server = Process("standalone", [str(BINARY), *self.words, f"--apply={file}"], self.folder / "log")
        self.addCleanup(self.server.kill)
        self.start(ETCD_LISTEN_CLIENT_URLS=f"unix://{self.folder}/more")
        self.assertNotIn("is ignored", self.server.log_text())
        expect(200)
        self.assertTrue(self.passes(f"curl -fs --unix-socket {self.folder}/more -H client-api-version:console "
                                    "-d key=web 'http://localhost/status/call/access-keys/add?own-host'"))
        expect(403)
        # It stays while the variables ask for it. Release 0.5.0 gave the default key this name too.
        self.start(**known)
        run("key", "create", "other")
        expect(200)
        self.start()
        expect(403)

        run("key", "rm", "web")
        run("key", "rm", "other")
        self.start(**known)
        self.start()
        expect(200)
        run("key", "create", "web")
        expect(403)

        run("key", "rm", "web")
        self.start()
        expect(200)
        file.write_text("keys: {web: {secret-env: OTHER}}")
        self.start(**SECRETS)
        expect(403)

        run("key", "rm", "web")
        file.write_text("buckets: [box]")
        self.start()
        self.client("minioadmin", "minioadmin").put("box/k").ok()
        (self.folder / "secret").write_text("hush-first\n")
        self.start(ETCD_S3_INITIAL_KEY="first", ETCD_S3_INITIAL_SECRET_FILE=str(self.folder / "secret"))
        wait_for(lambda: self.client("first", "hush-first").get("box/k").status == 200, "the initial key works")
        expect(403)
        run("key", "rm", "first")
        self.start()
        expect(403)

    def test_a_login_does_not_prove_that_the_cluster_is_closed(self):
        port = free_ports(1)[0]
        variables = {"ETCD_LISTEN_CLIENT_URLS": f"http://127.0.0.2:{port}", "ETCDCTL_USER": "root:hush-root"}
        done = run_cairn(*self.words, environment={"TMPDIR": str(self.folder), **variables})
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("declare `closed`", done.stderr)
        self.start()
        (self.folder / "file.yml").write_text(CLOSED)
        done = run_cairn("apply", self.folder / "file.yml", environment=SECRETS | {
            "ETCDCTL_ENDPOINTS": f"unix://{self.folder}/cairn-{self.ports[0]}/client"})
        self.assertEqual(done.returncode, 0, done.stderr)
        self.start(**variables)

    def test_dockers_secrets_are_the_root_key(self):
        private = ["unshare", "--map-root-user", "--mount", "sh", "-ec",
                   'mount -t tmpfs run /run; ln -s "$0" /run/secrets; exec "$@"', str(self.folder / "secrets")]
        if subprocess.run([*private, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("this user may not make a mount namespace")
        self.server = Process("standalone", [*private, str(BINARY), *self.words], self.folder / "log")
        self.addCleanup(self.server.kill)
        # Some tools copy these from MinIO's image. They name files that need not exist.
        self.start(MINIO_ROOT_USER="minioadmin", MINIO_ROOT_PASSWORD="minioadmin", MINIO_ROOT_USER_FILE="access_key",
                   MINIO_SECRET_KEY_FILE="secret_key", MINIO_KMS_SECRET_KEY_FILE="kms_master_key",
                   MINIO_CONFIG_ENV_FILE="config.env")
        self.client("minioadmin", "minioadmin").put("box").ok()
        (self.folder / "secrets").mkdir()
        (self.folder / "secrets/access_key").write_text("operator\n")
        (self.folder / "secrets/secret_key").write_text("hush-docker\n")
        self.start()
        self.client("operator", "hush-docker").get("box").ok()
        self.assertEqual(self.client("minioadmin", "minioadmin").get("box").status, 403)

    def test_minios_file_of_variables_and_its_folders(self):
        for name in ("data/uploads", "data/full/inside", "data/Bad_Name", "certs/CAs", "certs/other.test"):
            (self.folder / name).mkdir(parents=True)
        (self.folder / "certs/other.test/public.crt").touch()
        authority, tls = Authority(self.folder / "authority"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        authority.sign("hook")
        tls.load_cert_chain(authority.path("hook.pem"), authority.path("hook.key"))
        (self.folder / "certs/CAs/company.crt").symlink_to(authority.path("ca.pem"))
        receiver = self.enterContext(Receiver(tls=tls))
        (self.folder / "env").write_text('# its lines win\r\nexport MINIO_ROOT_USER="filed"\r\n\r\n'
                                         "MINIO_BROWSER=Disabled\nMINIO_ROOT_PASSWORD='hush=filed'\nMINIO_OPTS=hush\n")
        self.server = Process("standalone", [str(BINARY), *self.words, "-S", str(self.folder / "certs")],
                              self.folder / "log")
        self.addCleanup(self.server.kill)
        self.start(MINIO_CONFIG_ENV_FILE=f"{self.folder}/env", MINIO_ROOT_USER="admin", MINIO_VOLUMES="/data",
                   MINIO_REGION_NAME="elsewhere", MINIO_KMS_AUTO_ENCRYPTION="off", MINIO_STORAGE_CLASS_STANDARD="EC:0",
                   MINIO_NOTIFY_WEBHOOK_ENABLE_APP=" enabled ", MINIO_NOTIFY_WEBHOOK_ENDPOINT_APP=receiver.url)
        s3 = self.client("filed", "hush=filed")
        self.assertEqual(s3.get("").all("Buckets/Bucket/Name"), ["uploads"])
        subscribe(s3, "uploads", "APP").ok()
        s3.put("uploads/k").ok()
        self.assertEqual([path for _, path in receiver.wait(1)], ["uploads/k"])
        for named in ("data/full", "Bad_Name", "other.test", "without TLS", "MINIO_OPTS, MINIO_REGION_NAME"):
            self.assertIn(named, self.server.log_text())
        self.assertNotRegex(self.server.log_text(), f"hush|127.0.0.1:{self.ports[1]}")

    def test_names_that_minio_takes(self):
        self.start(MINIO_ROOT_USER="a+b@c", MINIO_ROOT_PASSWORD="hush-plus", MINIO_DEFAULT_BUCKETS="box",
                   MINIO_REGION="eu_west", MINIO_SITE_REGION="other", MINIO_DOMAIN="one.test,s3.one.test,my_s3")
        s3 = self.client("a+b@c", "hush-plus")
        s3.region = "eu_west"
        s3.put("box/k", b"text").ok()
        s3.send(s3.presign("GET", "box/k")).ok()
        for host, path in (("box.one.test", "k"), ("box.s3.one.test", "k"), ("box.my_s3", "k"),
                           ("s3.one.test", "box/k")):
            self.assertEqual(s3.get(path, headers={"host": host}).body, b"text", host)

    def test_a_refused_start_writes_nothing(self):
        (self.folder / "data/.minio.sys").mkdir(parents=True)
        for status, words, variables in ((1, "import-s3", {}), (2, "set both", {"MINIO_ROOT_USER": "abc"}),
                                         (2, "download", {"MINIO_DEFAULT_BUCKETS": "abc:open"}),
                                         (2, "does not exist", {"MINIO_ROOT_USER_FILE": "access_key"}),
                                         (2, "closed", {"ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:1"}),
                                         (2, "key rm", {"MINIO_API_ROOT_ACCESS": "off"}),
                                         (2, "one copy", {"MINIO_VOLUMES": "/disk{1...4}"}),
                                         (2, "one copy", {"MINIO_STORAGE_CLASS_STANDARD": "EC:2"}),
                                         (2, "one copy", {"MINIO_DISTRIBUTED_MODE_ENABLED": "yes"}),
                                         (2, "policies", {"MINIO_POLICY_PLUGIN_URL": "http://127.0.0.1:1"}),
                                         (2, "--certs-dir", {"MINIO_SCHEME": "https"}),
                                         (2, "on or off", {"MINIO_BROWSER": "never"}),
                                         (2, "ENV_FILE", {"MINIO_CONFIG_ENV_FILE": f"{self.folder}/missing"}),
                                         (2, "encrypt", {"MINIO_KMS_SECRET_KEY": "a:b"})):
            done = run_cairn(*self.words, environment={"TMPDIR": str(self.folder), **variables})
            self.assertEqual((done.returncode, words in done.stderr), (status, True), done.stderr)
        self.assertEqual([path.name for path in self.folder.rglob("*")], ["data", ".minio.sys"])
        (self.folder / "tls.crt").touch()
        self.assertIn("lacks public.crt", run_cairn(*self.words, f"--certs-dir={self.folder}").stderr)


if __name__ == "__main__":
    unittest.main()
