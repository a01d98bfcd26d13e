# The state machine: what etcd's commands do, as a function of the log alone.
cairn_library(etcd_state
  SOURCES alarm_applier.cc answer.cc machine.cc auth_applier.cc expected_keys.cc guard.cc guard_applier.cc
    kv_applier.cc late_txn.cc lease_applier.cc membership_applier.cc midway_scan.cc once_applier.cc
    range_answer.cc range_by_key.cc range_sorted.cc request_expiry.cc request_records.cc requests.cc txn.cc txn_answer.cc
    txn_decision.cc txn_run.cc watch_event.cc
  DEPS cairn_apply cairn_alarm cairn_auth cairn_lease cairn_membership cairn_version cairn_placement cairn_replica cairn_mvcc cairn_proto cairn_base)

# What the tests and the simulator compare it with.
cairn_library(etcd_model SOURCES model.cc DEPS cairn_proto cairn_base)

cairn_test(etcd_state_test BACKGROUND
  SOURCES alarm_applier_test.cc applier_test.cc auth_applier_test.cc expected_keys_test.cc failed_store_test.cc
    guard_applier_test.cc guard_test.cc lease_applier_test.cc once_applier_test.cc
    range_answer_test.cc requests_test.cc txn_answer_test.cc version_applier_test.cc
    watch_event_test.cc
  DEPS cairn_etcd_state cairn_etcd_model cairn_env_sim)
