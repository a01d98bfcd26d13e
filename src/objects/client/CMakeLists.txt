# How the data loop uses the store `files`.
cairn_library(objects_client
  SOURCES batching_client.cc client.cc damage_reports.cc inspections.cc keyring.cc liveness.cc long_write.cc
    range_reader.cc session.cc store_proxy.cc
  DEPS cairn_majority_clock cairn_objects_catalog cairn_replica cairn_version)
cairn_test(objects_client_test SOURCES client_test.cc session_test.cc DEPS cairn_objects_client cairn_env_sim)
