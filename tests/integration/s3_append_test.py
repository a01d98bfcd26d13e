#!/usr/bin/env python3
"""`cairn objects append`."""

import subprocess
import unittest

from cluster import PATIENCE_S, wait_for
from s3_client import MIB
from s3_cluster import STEADY_MS, S3Cluster
from s3_producers import LOG, append_through_kills, start_producer

PRODUCTION = True


class Append(unittest.TestCase):
    def test_each_line_lands_once_through_kills(self):
        with S3Cluster() as cluster:
            append_through_kills(cluster, producers=4, lines_each=4000, kills=3)

    def test_ordinary_and_bad_input(self):
        def append(data, path=LOG):
            with start_producer(cluster, path=path, stderr=subprocess.PIPE) as producer:
                return producer.communicate(data, PATIENCE_S)[1].decode(), producer.returncode
        with S3Cluster(size=1, election_ms=STEADY_MS) as cluster:
            s3 = cluster.client()
            self.assertIn("NoSuchBucket", append(b"a\n")[0])
            self.assertEqual(append(b"", "logs")[1], 2)
            s3.put("logs").ok()
            self.assertEqual(append(b"\xff\0\r\n\nno end"), ("", 0))
            message, status = append(b"short\n" + b"x" * (16 * MIB) + b"\n")
            self.assertEqual(status, 1)
            self.assertIn("more than 16 MiB; the first 1 lines are appended", message)
            with start_producer(cluster, bufsize=0) as producer:
                producer.stdin.write(b"at once\nhalf")
                wait_for(lambda: s3.read(LOG) == b"\xff\0\r\n\nno end\nshort\nat once\n", "a lone line is appended")


if __name__ == "__main__":
    unittest.main()
