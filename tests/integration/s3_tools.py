"""mc, s5cmd and Terraform's AWS provider, for s3_engines.py. Each begins with its example in the manual."""

import socket
import subprocess

from cluster import PATIENCE_S
from s3_client import MIB
from s3_cluster import aws_environment
from s3_manual import example

# No telemetry, and no search for updates.
QUIET = {"CHECKPOINT_DISABLE": "1", "MC_UPDATE": "off", "MINIO_UPDATE": "off", "TF_IN_AUTOMATION": "1"}


class Tools:
    def __init__(self, cluster, prefix):
        self.cluster, self.prefix, self.s3 = cluster, prefix, cluster.client()
        (cluster.folder / "tree").mkdir(exist_ok=True)
        for name in ("a b", "a+b"):
            (cluster.folder / "tree" / name).write_text(name)
        self.s3.put("photos").ok()

    def example(self, heading):
        return example(heading).replace("http://127.0.0.1:9000", self.cluster.url())

    def shell(self, script, fails=False):
        cluster = self.cluster
        environment = {**aws_environment(cluster.key, cluster.folder), **QUIET, "PATH": f"{self.prefix}/bin:/usr/bin"}
        if cluster.tls:
            environment["SSL_CERT_FILE"] = cluster.authority.path("ca.pem")
        with socket.socket() as closed:  # a request to any other host ends here
            closed.bind(("127.0.0.1", 0))
            environment["HTTP_PROXY"] = environment["HTTPS_PROXY"] = f"http://127.0.0.1:{closed.getsockname()[1]}"
            done = subprocess.run(["sh", "-ec", script], cwd=cluster.folder, env=environment, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=5 * PATIENCE_S, check=False)
        assert (done.returncode != 0) == fails, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def anybody(self, target):
        return self.s3.send(self.s3.unsigned("GET", target)).status

    def mc(self):
        self.shell(self.example("mc") + "mc ready cairn")
        for level, status in (("download", 200), ("upload", 403), ("public", 200), ("private", 403)):
            self.shell(f"mc anonymous set {level} cairn/photos/a")
            assert level in self.shell("mc anonymous get cairn/photos/a"), level
            assert self.anybody("/photos/a%20b") == status, level
        (self.cluster.folder / "large").write_bytes(bytes(20 * MIB))
        for again in (False, True):
            self.shell("mc put --if-not-exists large cairn/photos/large", fails=again)
        self.shell(self.example("mc").splitlines()[0] + " --api S3v2\nmc cp large 'cairn/photos/v 2'")
        assert "v 2" in self.shell("mc ls cairn/photos")

    def s5cmd(self):
        self.shell(self.example("s5cmd") + "s5cmd mv 's3://photos/a b' s3://photos/moved")
        assert (self.s3.read("photos/moved"), self.s3.read("photos/a+b")) == (b"a b", b"a+b")

    def terraform(self):
        (self.cluster.folder / "main.tf").write_text(self.example("Terraform") + RESOURCES)
        self.shell(f"tofu init -plugin-dir={self.prefix}/plugins\ntofu apply -auto-approve -no-color\n"
                   "tofu plan -detailed-exitcode -no-color")
        assert self.s3.get("site", query={"tagging": ""}).all("TagSet/Tag/Value") == ["blue"]
        assert self.anybody("/site/index") == 200
        self.shell("tofu destroy -auto-approve -no-color")
        assert self.s3.head("site").status == 404


RESOURCES = """
terraform {
  required_providers { aws = { source = "registry.terraform.io/hashicorp/aws" } }
}
resource "aws_s3_bucket" "site" {
  bucket = "site"
  tags   = { team = "blue" }
}
resource "aws_s3_bucket_policy" "site" {
  bucket = aws_s3_bucket.site.id
  policy = jsonencode({ Version = "2012-10-17", Statement = [
    { Effect = "Allow", Principal = "*", Action = "s3:GetObject", Resource = "arn:aws:s3:::site/*" }] })
}
resource "aws_s3_bucket_lifecycle_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  rule {
    id     = "old"
    status = "Enabled"
    filter { prefix = "logs/" }
    expiration { days = 3 }
  }
}
resource "aws_s3_object" "index" {
  bucket  = aws_s3_bucket.site.id
  key     = "index"
  content = "hello"
  acl     = "bucket-owner-full-control"
}
"""
