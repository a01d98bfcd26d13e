# The state machine: what etcd's commands do, as a function of the log alone.
cairn_library(etcd_state
  SOURCES answer.cc expected_keys.cc guard.cc machine.cc request_expiry.cc request_records.cc requests.cc
    watch_event.cc appliers/alarm_applier.cc appliers/auth_applier.cc appliers/guard_applier.cc appliers/kv_applier.cc
    appliers/lease_applier.cc appliers/membership_applier.cc appliers/once_applier.cc range/range_answer.cc
    range/range_by_key.cc range/range_sorted.cc txn/late_txn.cc txn/midway_scan.cc txn/txn.cc txn/txn_answer.cc
    txn/txn_decision.cc txn/txn_run.cc
  DEPS cairn_apply cairn_alarm cairn_auth cairn_lease cairn_membership cairn_version cairn_placement cairn_replica cairn_mvcc cairn_proto cairn_base)

# What the tests and the simulator compare it with.
cairn_library(etcd_model SOURCES model.cc DEPS cairn_proto cairn_base)

cairn_test(etcd_state_test BACKGROUND
  SOURCES applier_test.cc expected_keys_test.cc failed_store_test.cc guard_test.cc requests_test.cc
    watch_event_test.cc appliers/alarm_applier_test.cc appliers/auth_applier_test.cc appliers/guard_applier_test.cc
    appliers/lease_applier_test.cc appliers/once_applier_test.cc appliers/version_applier_test.cc
    range/range_answer_test.cc txn/txn_answer_test.cc
  DEPS cairn_etcd_state cairn_etcd_model cairn_env_sim)
