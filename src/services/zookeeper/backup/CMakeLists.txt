# The tree in ZooKeeper's files: snapshots and transaction logs.
find_package(ZLIB REQUIRED)
find_library(SNAPPY snappy REQUIRED)
cairn_library(zookeeper_backup
  SOURCES log_reader.cc replay.cc saved_tree.cc snapshot_reader.cc snapshot_writer.cc transaction.cc tree_digest.cc
    unpacker.cc
  DEPS cairn_zookeeper_tree cairn_env ${ZLIB_LIBRARIES} ${SNAPPY})

cairn_test(zookeeper_backup_test SOURCES saved_tree_test.cc DEPS cairn_zookeeper_backup cairn_env_posix)
