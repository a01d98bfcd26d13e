# What the state machines of all kinds of store share. src/etcd/state has the tests, because they need commands.
cairn_library(apply SOURCES applier.cc DEPS cairn_membership cairn_replica cairn_mvcc cairn_base)
