find_package(RocksDB REQUIRED)

cairn_library(legacy_store
  SOURCES store/conversion.cc store/rocksdb_files.cc store/torn_manifest.cc
  DEPS cairn_mvcc RocksDB::rocksdb-shared)

cairn_library(legacy_start
  SOURCES start/old_members.cc start/old_stores.cc
  DEPS cairn_config cairn_legacy_store cairn_offline cairn_transport)
