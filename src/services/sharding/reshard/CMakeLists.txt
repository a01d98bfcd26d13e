# Splitting and merging shards, and gathering them for a backup.
cairn_library(sharding_reshard
  SOURCES chunks.cc copier.cc driver.cc exporter.cc gathered_records.cc gatherer.cc load_meter.cc old_versions.cc
    resharder.cc room.cc sampler.cc saved_leases.cc shape.cc history_reader.cc
  DEPS cairn_background cairn_etcd_restore cairn_service cairn_sharding_order)

cairn_test(sharding_reshard_test
  SOURCES chunks_test.cc resharder_test.cc shape_test.cc write_throttle_test.cc
  DEPS cairn_sharding_reshard cairn_etcd_kind cairn_env_sim)
