#!/usr/bin/env python3
"""Encryption at rest, as docs/operating/encryption.md describes it."""

import contextlib
import json
import os
import random
import secrets
import shutil
import subprocess
import unittest

import mounts
from cluster import BINARY, PATIENCE_S, free_ports, run_cairn, wait_for
from data_nodes import DataNode, GrowingCluster
from jobs_workers import JobsCluster
from mounts import MountCluster
from s3_client import BROKEN, MIB, etag_of
from s3_cluster import STEADY_MS

PRODUCTION = True
HINDRANCE = mounts.isolate()
HEADER = "x-amz-server-side-encryption"
AES = {HEADER: "AES256"}
SECRET, OLD = b"Zq7SecretWx4Marker", b"Jv3PlainKy8Before"
SIZES = (0, 30, 1024, 1025, 4088, 70_000, MIB + 7)
DEFAULT = (b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>%s"
           b"</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")


def marked(size, marker=SECRET):
    """Different lines, each with the marker."""
    numbers = random.Random(size)
    return b"".join(marker + numbers.randbytes(50).hex().encode() + b"\n" for _ in range(size // 100 + 1))[:size]


def write(path, *pieces, at=0):
    """Syncs each piece, so that small ones go into the log."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as file:
        file.seek(at)
        for piece in pieces:
            file.write(piece)
            os.fsync(file.fileno())


class Site(JobsCluster, GrowingCluster, MountCluster):
    """Each member has a `key_file` of its own. `master` is the first key."""

    def __init__(self, size=1, workers=0, encrypted=True):
        super().__init__(size, workers, worker_flags=["--lost-after=60s"],  # a stall must not restart a task
                         **({"election_ms": STEADY_MS} if size > 1 else {}))
        self.master = secrets.token_hex(32)
        for member in self.members:
            member.key_file = self.folder / f"{member.name}.key"
            member.key_flag = f"--master-key-file={member.key_file}"
            member.key_file.write_text(self.master)
            if encrypted:
                member.extra.append(member.key_flag)

    def found(self, marker, top=None):
        """How often it is in each file of any machine."""
        counts = {}
        for folder, folders, names in os.walk(top or self.folder):
            folders[:] = set(folders) - {mount.path.name for mount in self.mounts}
            for path in (self.folder / folder / name for name in names):
                with contextlib.suppress(FileNotFoundError):
                    if path.is_file() and (count := path.read_bytes().count(marker)):
                        counts[path] = count
        return counts

    def add_gateway(self):
        node = DataNode("g1", self.folder, (), [])
        node.s3 = f"127.0.0.1:{free_ports(1)[0]}"
        node.extra += [f"--listen-s3-urls={self.url(node)}", *self.authority.server_flags("member", "--s3-")[:2]]
        self.nodes.append(node)
        self.must("node", "add", node.name, "--for=gateway", f"--token={node.token}")
        node.start()
        wait_for(lambda: self.serves(node), "the gateway serves", explain=self.logs)
        return self.client(node)

    def start_again(self, *members):
        self.restart(*members)
        self.wait_whole()

    def wait_lacking(self, *members):
        names = [member.name for member in members]
        self.wait_objects(lambda objects: objects["lacking_key"] == names, f"{names} lack the key")


class EncryptionTest(unittest.TestCase):
    def expect_encrypted(self, answer, encrypted=True):
        self.assertEqual(answer.ok().headers[HEADER], "AES256" if encrypted else None, answer)
        return answer

    def expect_object(self, s3, path, body, encrypted=True):
        self.assertTrue(self.expect_encrypted(s3.get(path), encrypted).body == body, path)

    def expect_refused(self, s3, path, reason):
        """A gateway that has just started may have another reason at first."""
        def says_why():
            with contextlib.suppress(*BROKEN):
                answers = s3.get(path), s3.put(path, SECRET)
                self.assertEqual([answer.status for answer in answers], [503, 503], answers)
                return all(reason in answer.body for answer in answers)
        wait_for(says_why, f"it says {reason}", explain=lambda: str(s3.get(path)))

    def expect_files(self, mount, files):
        for name, body in files.items():
            self.assertTrue((mount / name).read_bytes() == body, name)

    def fill_bucket(self, s3):
        bodies = {f"bucket/{size}": marked(size) for size in SIZES}
        for path, body in list(bodies.items()):
            self.assertEqual(self.expect_encrypted(s3.put(path, body)).headers["etag"], etag_of(body))
            self.expect_encrypted(s3.copy(path, f"{path}.copy", AES))
            self.expect_encrypted(s3.put(path, SECRET, headers={"x-amz-write-offset-bytes": str(len(body))}))
            s3.put(path, SECRET, headers={"x-cairn-append": "true"}).ok()
            bodies.update({path: body + 2 * SECRET, f"{path}.copy": body})
        path, first = "bucket/parts", marked(5 * MIB)
        upload = self.expect_encrypted(s3.request("POST", path, query={"uploads": ""}, headers=AES)).one("UploadId")
        self.expect_encrypted(s3.put_part(path, upload, 1, first))
        self.expect_encrypted(s3.copy("bucket/70000", path, {"x-amz-copy-source-range": "bytes=4081-9000"},
                                      query={"uploadId": upload, "partNumber": 2}))
        second = bodies["bucket/70000"][4081:9001]
        self.expect_encrypted(s3.complete(path, upload, [(1, etag_of(first)), (2, etag_of(second))]))
        return {**bodies, path: first + second}

    def test_no_machine_has_a_marker_of_an_object_and_a_member_without_the_key_only_refuses(self):
        with Site(size=3) as site:
            s3 = site.client()
            s3.put("bucket").ok()
            bodies = self.fill_bucket(s3)
            keyless = site.members[2]
            other = site.client(keyless)
            self.assertEqual(other.get("bucket/parts", headers={"range": "bytes=4087-8200"}).body,
                             bodies["bucket/parts"][4087:8201])

            keyless.terminate()
            # The open extents have its disk, so these bytes are sent again under another key.
            bodies["bucket/resent"] = marked(MIB)
            wait_for(lambda: s3.put("bucket/resent", bodies["bucket/resent"]).status == 200, "a put succeeds")
            keyless.key_file.write_text(secrets.token_hex(32))
            shutil.rmtree(keyless.disk)
            keyless.start()
            site.wait_lacking(keyless)
            site.wait_status(f"The master key \\w+ is missing on {keyless.name}")
            self.assertFalse(site.serves(keyless))
            self.expect_refused(other, "bucket/30", b"has only other keys")
            site.wait_copies()
            outside = site.add_gateway()
            self.expect_object(outside, "bucket/parts", bodies["bucket/parts"])
            bodies["bucket/outside"] = SECRET
            self.expect_encrypted(outside.put("bucket/outside", SECRET, headers=AES))
            keyless.key_file.write_text(site.master)
            site.wait_serving()
            for path, body in bodies.items():
                self.expect_object(other, path, body)

            new = secrets.token_hex(32)
            for member in site.members[:2]:
                member.key_file.write_text(f"{site.master}\n{new}\n")
            wait_for(lambda: "differs on m1 and m2" in run_cairn(
                "objects", "rotate-key", f"--endpoints={keyless.endpoint()}", "--command-timeout=1s").stderr,
                "the rotation is refused")
            keyless.key_file.write_text(f"{site.master}\n{new}\n")
            site.wait_shown("the master key is", "objects", "rotate-key")
            self.expect_encrypted(outside.put("bucket/later", marked(MIB)))
            self.expect_object(other, "bucket/later", marked(MIB))
            self.assertEqual(site.found(SECRET), {})
            self.assertEqual(set(site.found(site.master.encode())), {member.key_file for member in site.members})
            self.assertEqual(site.found(bytes.fromhex(site.master)), {})

    def test_a_worker_has_no_marker_while_a_task_runs_nor_after_one_has_failed(self):
        with Site(workers=1) as site:
            s3 = site.client()
            s3.put("bucket").ok()
            lines = {"large": marked(200_000) + b"\n", "small": SECRET + b"\n"}
            for name, body in lines.items():
                s3.put(f"bucket/in/{name}", body).ok()
            run = ("run", "-input", "s3://bucket/in", "-output")
            reducer = "sh -c 'touch waits; until test -e go; do sleep 0.05; done; cat'"
            with subprocess.Popen([BINARY, "job", *run, "s3://bucket/sorted", "-mapper", "cat", "-reducer", reducer],
                                  env=site.job_environment(), stderr=subprocess.DEVNULL) as job, \
                    contextlib.ExitStack() as stack:
                stack.callback(job.kill)
                folder = wait_for(lambda: next((folder for folder, _, names in os.walk(site.workers[0].scratch)
                                                if "waits" in names), None), "the reducer runs", explain=site.logs)
                self.assertEqual(site.found(SECRET), {})
                write(f"{folder}/go")
                self.assertEqual(job.wait(PATIENCE_S), 0)
            output = self.expect_encrypted(s3.get("bucket/sorted/part-00000")).body
            self.assertTrue(output.split() == sorted(b"".join(lines.values()).split()))

            small = ("run", "-input", "s3://bucket/in/small", "-numReduceTasks", "0", "-output")
            self.assertEqual(site.job(*small, "s3://bucket/tiny", "-mapper", "cat").returncode, 0)
            self.assertEqual(self.expect_encrypted(s3.get("bucket/tiny/part-00000")).body.split(), [SECRET])
            for mapper in ("sh -c 'cat >&2; exit 7'", "cat"):
                failed = site.job(*run, "s3://bucket/failed", "-mapper", mapper, "-reducer", "aggregate",
                                  "-D", "mapreduce.map.maxattempts=1", "-D", "mapreduce.reduce.maxattempts=1")
                told = site.job("log", failed.stderr.split("`cairn job log ")[-1].split("`")[0])
                self.assertIn(SECRET.decode(), told.stdout, failed.stderr + told.stderr)
            self.assertEqual(site.found(SECRET), {})

    def test_parity_is_made_without_the_key(self):
        site = Site()
        member, body = site.members[0], marked(MIB) * 65  # it fills an extent
        disks = [site.folder / f"disk{number}" for number in range(6)]
        member.extra += [f"--disk={disk}" for disk in disks]
        with site:
            site.client().put("bucket").ok()
            site.must("objects", "coding", "auto", "--copies-first")
            site.client().put("bucket/large", body).ok()
            self.expect_object(site.client(), "bucket/large", body)
            member.key_file.write_text(secrets.token_hex(32))
            site.restart(member)
            site.wait_lacking(member)
            site.must("objects", "coding", "4+2", "--after=0s")
            site.wait_objects(lambda objects: objects["coded_extents"], "an extent is coded")
            member.kill()
            shutil.rmtree(disks[0])
            member.key_file.write_text(site.master)
            member.start()
            site.wait_serving()
            self.expect_object(site.client(), "bucket/large", body)
            self.assertEqual(site.found(SECRET), {})

    @unittest.skipIf(HINDRANCE, HINDRANCE)
    def test_no_marker_of_a_file_is_in_the_log_nor_in_clones_and_restores(self):
        with Site(encrypted=False) as site:
            member = site.members[0]
            site.fs("create", "home")
            mount = site.mount("home")
            write(mount / "mixed", OLD)
            member.extra.append(member.key_flag)
            site.start_again(member)
            files = {str(size): marked(size) for size in SIZES}
            for name, body in files.items():
                write(mount / name, body)
            write(mount / "mixed", SECRET, SECRET, at=len(OLD))
            write(mount / "lines", *marked(5000).splitlines(keepends=True))
            write(mount / "lines", SECRET, at=33)
            write(mount / "seam", SECRET * 3, at=MIB - 25)
            files.update(mixed=OLD + 2 * SECRET, seam=bytes(MIB - 25) + SECRET * 3,
                         lines=marked(5000)[:33] + SECRET + marked(5000)[33 + len(SECRET):])
            site.fs("clone", "home", "clone")
            site.must("backup", str(site.folder / "saved"))
            restore = ("create", "restored", f"--from={site.folder}/saved", "--from-fs=home")
            self.assertIn("--master-key-file is not given", site.must("fs", *restore, status=1))
            site.fs(*restore, member.key_flag)
            for name in ("home", "clone", "restored"):
                self.expect_files(site.mount(name), files)
                site.fs("fsck", name)
            self.assertEqual(site.found(SECRET), {})
            self.assertTrue(site.found(OLD))

    def test_older_objects_are_called_encrypted_only_after_a_copy_or_a_restore(self):
        with Site(encrypted=False) as site, Site() as fresh:
            s3, member, setting = site.client(), site.members[0], {"encryption": ""}
            s3.put("bucket").ok()
            bodies = {f"bucket/{size}": marked(size, OLD) for size in SIZES}
            for path, body in bodies.items():
                s3.put(path, body).ok()
            s3.put("bucket/30", marked(2 * MIB, OLD), headers={"x-amz-write-offset-bytes": "30"}).ok()
            bodies["bucket/30"] += marked(2 * MIB, OLD)
            upload = s3.begin("bucket/parts")
            s3.put_part("bucket/parts", upload, 1, OLD).ok()
            self.assertEqual(s3.put("bucket/no", SECRET, headers=AES).status, 501)
            self.assertEqual(s3.put("bucket", DEFAULT % b"AES256", query=setting).status, 501)
            place = f"--repository={site.folder}/backups"
            site.must("backup", place)
            fresh.must("bucket", "create", "bucket", place)
            for path, body in bodies.items():
                self.expect_object(fresh.client(), path, body)
            self.assertEqual(fresh.found(OLD), {})

            member.extra.append(member.key_flag)
            site.start_again(member)
            plain = site.found(OLD, member.disk)
            self.assertTrue(plain)
            self.expect_encrypted(s3.complete("bucket/parts", upload, [(1, etag_of(OLD))]), False)
            for path, body in list(bodies.items())[1:]:
                s3.put(path, SECRET, headers={"x-amz-write-offset-bytes": str(len(body)), **AES}).ok()
                self.expect_object(s3, path, body + SECRET, encrypted=False)
                self.expect_encrypted(s3.copy(path, path, AES))
                self.expect_object(s3, path, body + SECRET)
            self.assertLessEqual(set(site.found(OLD, member.disk)), set(plain))
            self.assertEqual(site.found(SECRET), {})

            self.assertEqual(s3.put("bucket", DEFAULT % b"aws:kms", query=setting).status, 501)
            s3.put("bucket", DEFAULT % b"AES256", query=setting).ok()
            self.assertIn(b">AES256<", s3.get("bucket", query=setting).body)
            s3.delete("bucket", query=setting).ok()
            self.assertEqual(s3.get("bucket", query=setting).status, 404)
            for headers, status in (({HEADER: "aws:kms"}, 501), ({HEADER: "rot13"}, 400),
                                    ({f"{HEADER}-customer-algorithm": "AES256"}, 501)):
                self.assertEqual(s3.put("bucket/no", SECRET, headers=headers).status, status, headers)

    def test_a_rotation_rescues_an_overwritten_file_and_refuses_a_misplaced_key(self):
        with Site() as site:
            s3, member, new = site.client(), site.members[0], secrets.token_hex(32)
            s3.put("bucket").ok()
            s3.put("bucket/k", marked(70_000)).ok()
            place = f"--repository={site.folder}/backups"
            site.must("backup", place)
            member.key_file.write_text(f"{secrets.token_hex(32)}\n{new}\n")
            site.wait_status(r"do\s+not\s+restart")
            site.must("backup", place)
            self.assertIn("make a new backup", site.must("objects", "rotate-key"))
            site.must("backup", place)
            # Perhaps nobody can decrypt the second backup, so it must not displace the first.
            self.assertEqual(run_cairn("repository", "prune", place, "--keep=last=2", "--yes").returncode, 0)
            self.assertEqual(len(json.loads(run_cairn("repository", "ls", place, "--json").stdout)["backups"]), 3)
            site.start_again(member)
            self.expect_object(s3, "bucket/k", marked(70_000))
            self.assertIn("already", site.must("objects", "rotate-key"))
            member.key_file.write_text(f"{secrets.token_hex(32)}\n{new}\n")
            wait_for(lambda: "move it to the end. If it is a retired one" in run_cairn(
                "objects", "rotate-key", f"--endpoints={member.endpoint()}", "--command-timeout=1s").stderr,
                "the rotation is refused")

    def test_a_file_that_is_overwritten_right_after_a_rotation_stops_nothing(self):
        """The member learns of a rotation up to two seconds later, when its file no longer has the key."""
        site = Site()
        site.members[0].extra.append("--data-loops=4")
        with site:
            s3, member = site.client(), site.members[0]
            s3.put("bucket").ok()
            member.key_file.write_text(f"{site.master}\n{secrets.token_hex(32)}\n")
            site.wait_shown("the master key is now", "objects", "rotate-key")
            member.key_file.write_text(secrets.token_hex(32))
            site.wait_lacking(member)
            s3.put("bucket/k", marked(70_000)).ok()
            self.assertIn("make a new backup", site.must("objects", "rotate-key"))
            site.start_again(member)
            self.expect_object(s3, "bucket/k", marked(70_000))

    def test_a_crash_in_a_rotation_loses_nothing_and_a_backup_needs_the_key_of_its_time(self):
        with Site() as site, Site(encrypted=False) as plain:
            s3, member, new = site.client(), site.members[0], secrets.token_hex(32)
            s3.put("bucket").ok()
            s3.put("bucket", DEFAULT % b"AES256", query={"encryption": ""}).ok()
            body = marked(70_000)
            s3.put("bucket/first", body).ok()
            place = f"--repository={site.folder}/backups"
            site.must("backup", place)

            member.key_file.write_text(f"{site.master}\n{new}\n")
            with subprocess.Popen([BINARY, "objects", "rotate-key", f"--endpoints={member.endpoint()}",
                                   *site.etcdctl_flags],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as rotation:
                site.start_again(member)
                rotation.kill()
            site.wait_shown("the master key is", "objects", "rotate-key")
            s3.put("bucket/second", body).ok()
            member.key_file.write_text(new)
            site.start_again(member)
            for path in ("bucket/first", "bucket/second"):
                self.expect_object(s3, path, body)
            restore = ("bucket", "create", "bucket", place, member.key_flag)
            self.assertIn("has only other keys", plain.must(*restore, status=1))

            member.kill()
            member.key_file.write_text("a passphrase")
            self.assertIn("line 1 is not a key", run_cairn("server", *member.flags()).stderr)
            member.key_file.unlink()
            self.assertIn("cannot be used", run_cairn("server", *member.flags()).stderr)
            shutil.rmtree(member.data_dir)
            shutil.rmtree(member.disk)
            own = [flag for flag in member.flags() if flag.startswith(("--name", "--data-dir", "--initial-"))]
            self.assertIn("need the master key", run_cairn("restore", place, *own).stdout)
            member.extra.remove(member.key_flag)
            member.start()
            wait_for(lambda: not (member.data_dir / "member/refill").exists(), "the bytes are back", explain=site.logs)
            site.wait_lacking(member)
            self.expect_refused(s3, "bucket/first", b"--master-key-file is not given")
            member.key_file.write_text(f"{site.master}\n{new}\n")
            member.extra.append(member.key_flag)
            site.start_again(member)
            self.expect_object(s3, "bucket/first", body)
            self.assertEqual(site.found(SECRET), {})

            self.assertIn("would store them plain", plain.must(*restore, status=1))
            plain.must(*restore, "--allow-plain")
            self.expect_object(plain.client(), "bucket/first", body, encrypted=False)
            self.assertEqual(plain.client().get("bucket", query={"encryption": ""}).status, 404)


if __name__ == "__main__":
    unittest.main()
