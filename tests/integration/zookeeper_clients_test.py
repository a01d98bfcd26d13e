#!/usr/bin/env python3
"""ZooKeeper's clients and tools, unchanged, against a member that reads a zoo.cfg."""

import json
import os
import pathlib
import socket
import subprocess
import unittest
import urllib.request

import needs
from cluster import PATIENCE_S, ROOT, Cluster, Lines, free_ports, wait_for

ZKCLI = "/usr/share/zookeeper/bin/zkCli.sh"
C_CLIENT = "/usr/lib/zookeeper/bin/cli_mt"
JARS = [f"/usr/share/java/{name}.jar"
        for name in ("curator-recipes", "curator-framework", "curator-client", "guava", "zookeeper", "slf4j-nop")]
needs.program("zookeeper", ZKCLI)
needs.program("zookeeper-bin", C_CLIENT)
needs.program("default-jdk-headless", "javac")
needs.file("libcurator-recipes-java", JARS[0])

HERE = pathlib.Path(__file__).resolve().parent
ENVIRONMENT = {"PATH": os.environ["PATH"], "NODE_PATH": str(ROOT / "build/node/node_modules"),
               "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}


class Clients(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port, cls.admin_port = free_ports(2)
        cls.address = f"127.0.0.1:{cls.port}"
        cluster = Cluster(size=1)
        zoo_cfg = cluster.folder / "zoo.cfg"
        zoo_cfg.write_text(f"""# The keys of ZooKeeper's sample, and some more.
            tickTime=30000
            initLimit=10
            syncLimit=5
            dataDir={cluster.folder}/zookeeper
            clientPortAddress=127.0.0.1
            clientPort={cls.port}
            server.1=127.0.0.1:2888:3888;{cls.address}
            admin.serverAddress=127.0.0.1
            admin.serverPort={cls.admin_port}
            4lw.commands.whitelist=mntr, ruok
            znode.container.checkIntervalMs=100""")
        cluster.members[0].extra = [f"--zookeeper-config-file={zoo_cfg}", "--zookeeper-server-id=1"]
        cls.enterClassContext(cluster)
        wait_for(lambda: "Mode: " in cls.word("srvr"), "the member serves", explain=cluster.logs)

    @classmethod
    def word(cls, letters):
        with socket.create_connection(("127.0.0.1", cls.port), PATIENCE_S) as connection:
            connection.sendall(f"{letters}\n".encode())
            with connection.makefile() as answer:
                return answer.read()

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}{path}", timeout=PATIENCE_S) as answer:
            return json.load(answer)

    def output(self, *command, text_in=""):
        done = subprocess.run(command, input=text_in, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=ENVIRONMENT, timeout=PATIENCE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_zkcli(self):
        script = {
            "create /cli hello": "Created /cli",
            "create -s -e /cli/n": "Created /cli/n0000000000",
            "set -s -v 0 /cli again": "dataVersion = 1",
            "ls /cli": "[n0000000000]",
            "getEphemerals /": "[/cli/n0000000000]",
            "delete /cli": "Node not empty: /cli",
            "addauth digest ann:secret\nwhoami": "digest: ann",
            "setAcl /cli auth::cdrwa\ngetAcl /cli": "'digest,'ann:",
            "setquota -n 10 /cli\nlistquota /cli": "Output stat for /cli count=2,bytes=5",
            "delquota /cli\ndeleteall /cli\nget /cli": "Node does not exist: /cli",
            "config": "version=",
        }
        told = self.output(ZKCLI, "-server", self.address, text_in="\n".join([*script, "quit\n"]))
        for expected in script.values():
            self.assertIn(expected, told)

    def test_c_client(self):
        with Lines([C_CLIENT, "-h", self.address], ENVIRONMENT) as shell:
            shell.wait_for_line("Got a new session id")
            for command, expected in [("create /c", "name = /c"), ("create +es /c/n", "name = /c/n0000000000"),
                                      ("set /c hello", "version=1"), ("get /c", "value_len = 5"),
                                      ("ls /c", "\tn0000000000"), ("delete /c/n0000000000", "CHILD_EVENT")]:
                shell.say(command)
                shell.wait_for_line(expected)

    def test_curator(self):
        told = self.output("java", "-cp", ":".join(JARS), HERE / "java/zookeeper/CuratorRecipes.java", self.address)
        self.assertIn("all recipes work", told)

    def test_node(self):
        self.assertIn("the client works", self.output("node", HERE / "node/zookeeper_test.js", self.address))

    def test_words_and_admin_pages(self):
        self.assertEqual(self.word("ruok"), "imok")
        self.assertIn("\nzk_server_state\tstandalone\n", self.word("mntr"))
        self.assertIn("not in the whitelist", self.word("dump"))
        names = set(self.page("/commands")["commands"]) - {"snapshot", "restore", "shed_connections"}
        pages = {name: self.page(f"/commands/{name}") for name in names}
        self.assertEqual({page["error"] for page in pages.values()}, {None})
        self.assertEqual(pages["configuration"]["min_session_timeout"], 60000)
        self.assertGreaterEqual(pages["server_stats"]["node_count"], 4)


if __name__ == "__main__":
    unittest.main(verbosity=2)
