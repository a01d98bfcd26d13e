#!/usr/bin/env python3
"""Runs the manual's examples for engines of tables, plain and over TLS. A member is killed during each.
It also tries mc, s5cmd and Terraform's AWS provider, and an import from MinIO. It compares events and users'
permissions with MinIO's.

The first run installs the engines from conda-forge into build/engines, with micromamba. That takes about 4 GB.
"""

import argparse
import concurrent.futures
import shutil
import subprocess
import sys

from cluster import PATIENCE_S, ROOT
from s3_cluster import S3Cluster, aws_environment
from s3_deaths import Deaths
from s3_manual import example
from s3_minio import import_from_minio
from s3_minio_events import compare_events
from s3_minio_users import compare_users
from s3_tools import Tools

# pyiceberg needs an older Python than deltalake.
PACKAGES = {"tables": ["pyarrow", "polars", "dask-core", "pandas", "s3fs>=2025", "deltalake"],
            "iceberg": ["python=3.13", "pyiceberg", "pyarrow", "sqlalchemy"],
            "minio": ["minio-server"],
            "tools": ["minio-client", "s5cmd", "opentofu", "terraform-provider-aws"]}
# By their headings in the manual. Each example prints the sum of 1, 2 and 3.
ENGINES = {"pyarrow": "tables", "Polars": "tables", "Dask": "tables", "Delta Lake": "tables", "Iceberg": "iceberg"}
TOOLS = {"mc": Tools.mc, "s5cmd": Tools.s5cmd, "Terraform": Tools.terraform}
RACERS, COMMITS = 4, 5
# These follow the lines of the example that come before its first write.
RACER = """
for n in range({first}, {first} + {count}):
    write_deltalake("s3://tables/delta", pa.table({{"n": [n]}}), mode="append", storage_options=options)
"""
READER = """
print(*DeltaTable("s3://tables/delta", storage_options=options).to_pyarrow_table()["n"].to_pylist())
"""


def folder_of(name):
    """Installs the environment if need be."""
    folder = ROOT / "build/engines" / name
    stamp, wanted = folder / "installed", " ".join(PACKAGES[name])
    if not stamp.exists() or stamp.read_text() != wanted:
        if shutil.which("micromamba") is None:
            sys.exit("micromamba is missing. The engines are not in Debian, so they come from conda-forge")
        print(f"installing {wanted}")
        subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", folder, "--override-channels",
                        "--channel", "conda-forge", *PACKAGES[name]], check=True)
        stamp.write_text(wanted)
    return folder


def run(cluster, engine, script):
    """Returns the words that the script prints."""
    environment = aws_environment(cluster.key, cluster.folder)
    if cluster.tls:
        script = script.replace("http://", "https://")
        environment["SSL_CERT_FILE"] = environment["AWS_CA_BUNDLE"] = cluster.authority.path("ca.pem")
    python = folder_of(ENGINES[engine]) / "bin/python"
    done = subprocess.run([python, "-c", script], cwd=cluster.folder, env=environment,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == 0, f"{engine} has failed:\n{script}\n{done.stdout}{done.stderr}"
    return done.stdout.split()


def race(cluster, addresses, first):
    """Returns the rows that the racers have added, from `first` on."""
    def script(address, rest):
        return example("Delta Lake", address).split("\nwrite_deltalake")[0] + rest

    def write(racer):
        rest = RACER.format(first=first + racer * COMMITS, count=COMMITS)
        run(cluster, "Delta Lake", script(addresses[racer % len(addresses)], rest))
    with concurrent.futures.ThreadPoolExecutor(RACERS) as pool:
        list(pool.map(write, range(RACERS)))
    rows = map(int, run(cluster, "Delta Lake", script(addresses[0], READER)))
    return sorted(row - first for row in rows if row >= first)


def races(cluster):
    wanted = list(range(RACERS * COMMITS))
    rows = race(cluster, [member.s3 for member in cluster.members], 1000)
    assert rows == wanted, f"the table has the rows {rows}"
    print(f"  {RACERS} racing writers of Delta Lake on all gateways: each of {len(wanted)} commits is there once")
    with Deaths(cluster, after_bytes=100_000).next() as address:
        rows = race(cluster, [address], 2000)
    # A writer whose answer is lost takes its own commit for a rival's, and commits again.
    assert sorted(set(rows)) == wanted, f"the table has the rows {rows}"
    print(f"  the same while a member dies: no commit is lost, and {len(rows) - len(wanted)} are there twice")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=[*ENGINES, *TOOLS, "MinIO"])
    parser.add_argument("--install", action="store_true", help="install the engines, and run nothing")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    engines, tools = ([name for name in names if options.only in (None, name)] for names in (ENGINES, TOOLS))
    for name in engines + tools:
        folder_of(ENGINES.get(name, "tools"))
    if options.only in (None, "MinIO"):
        program, mc = folder_of("minio") / "bin/minio", folder_of("tools") / "bin/mc"
        if not options.install:
            import_from_minio(program)
            compare_events(program, mc)
            compare_users(program, mc)
    for tls in () if options.install or not engines + tools else (False, True):
        print("over TLS" if tls else "plain")
        with S3Cluster(tls=tls) as cluster:
            cluster.client().put("tables").ok()
            for tool in tools:
                TOOLS[tool](Tools(cluster, folder_of("tools")))
                print(f"  {tool} works")
            deaths = Deaths(cluster, after_bytes=2000)
            for engine in engines:
                with deaths.next() as address:
                    printed = run(cluster, engine, example(engine, address))
                assert printed == ["6"], f"{engine} has printed {printed}"
                print(f"  {engine} works")
            if "Delta Lake" in engines:
                races(cluster)


if __name__ == "__main__":
    main()
