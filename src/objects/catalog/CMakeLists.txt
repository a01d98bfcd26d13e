# Buckets, objects, uploads and access keys: the state machine of the store `files`, and its reads.
cairn_library(objects_catalog
  SOURCES bodies.cc deferred_work.cc commands.cc preconditions.cc keys.cc lifecycle.cc listing.cc lists.cc machine.cc reads.cc
    locks.cc records.cc policy.cc removed_users.cc restore.cc rights.cc temporary_keys.cc versions.cc writes.cc
    event_changes.cc event_reads.cc events.cc
  DEPS cairn_objects_ledger cairn_objects_proto cairn_apply cairn_alarm cairn_auth cairn_lease cairn_mvcc absl::str_format)
cairn_test(objects_catalog_test SOURCES keys_test.cc lists_test.cc locks_test.cc machine_test.cc restore_test.cc
    events_test.cc lifecycle_test.cc rights_test.cc temporary_keys_test.cc
  DEPS cairn_objects_catalog cairn_env_sim)
