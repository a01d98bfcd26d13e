"""The tables of docs/reference/performance.md whose shapes are in shapes.py. A mode (mode.py) lists its own.

A new table also needs its two markers on the page.
"""

from .page import MS, Headline, Row, Table

ETCD = Table("etcd", peer="etcd", rows=[
    Row("**puts a second, sustained**", "put-64x8-sustained", "rate"),
    Row("their p99, ms", "put-64x8-sustained", "p99_us", MS),
    Row("CPU for each, us", "put-64x8-sustained", "cpu_us_per_op"),
    Row("bytes written to the disk for each", "put-64x8-sustained", "written_bytes_per_op"),
    Row("peak memory meanwhile, MB", "put-64x8-sustained", "peak_rss_mb"),
    Row("puts of 1 KiB a second", "put-64x8-1k-counted", "rate"),
    Row("puts a second, 1,000 x 1", "put-1000x1-counted", "rate"),
    Row("compare-and-puts a second", "txn-64x8-counted", "rate"),
    Row("a lone put: median, ms", "put-1x1", "p50_us", MS),
    Row("**linearizable reads a second**", "range-64x8", "rate"),
    Row("their p99, ms", "range-64x8", "p99_us", MS),
    Row("a lone read: median, ms", "range-1x1", "p50_us", MS),
    Row("from `kill -9` of all members until all serve, s", "filled", "restart_s"),
], options={"warmup": 1.0})

WATCHES = Table("watches", peer="etcd", rows=[
    Row("events a second", "watch-1000x1x64", "rate"),
    Row("from a put to its event: median, ms", "watch-1000x1x64", "p50_us", MS),
], options={"warmup": 1.0})

FAILOVER = Table("failover", peer="etcd", rows=[
    Row("time without a write: median, ms", "failover", "gap_ms"),
    Row("the longest of the five, ms", "failover", "worst_gap_ms"),
])

LIBRARY = Table("library", rows=[
    Row("**commands a second, from threads that block**", "library-threads", "rate"),
    Row("their median, ms", "library-threads", "p50_us", MS),
    Row("commands a second, from callbacks", "library-callbacks", "rate"),
    Row("their median, ms", "library-callbacks", "p50_us", MS),
])

ALL = [ETCD, WATCHES, FAILOVER, LIBRARY]

# By the name of their table.
HEADLINES = {"etcd": Headline("keys, beside etcd", "put-64x8-sustained", "etcd"),
             "zookeeper": Headline("nodes, beside ZooKeeper", "set-64x8-sustained", "zookeeper"),
             "s3": Headline("objects, beside MinIO", "put-4k", "minio"),
             "mount": Headline("files, beside MooseFS", "synced-create", "moosefs"),
             "sqlite": Headline("SQLite, beside PostgreSQL", "insert", "postgresql"),
             "jobs": Headline("jobs, beside GNU's tools", "sort", "other", own=("cluster-",))}
