# The tree as a file in ZooKeeper's format.
cairn_library(zookeeper_backup SOURCES snapshot_reader.cc snapshot_writer.cc DEPS cairn_zookeeper_tree cairn_env)
