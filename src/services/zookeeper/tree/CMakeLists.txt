# The nodes, and the rules by which they change.
cairn_library(zookeeper_tree
  SOURCES acl.cc draft.cc path.cc quota.cc reader.cc record_txn.cc records.cc tree.cc
  DEPS cairn_mvcc cairn_base absl::flat_hash_map)
