# The services that clients call.
cairn_library(etcd_api
  SOURCES auth_service.cc cluster_service.cc leader_loss.cc lease_service.cc this_member.cc
    calls/callers.cc calls/fence.cc calls/held_request.cc calls/methods.cc calls/propose.cc calls/request_id.cc
    calls/sliced_answer.cc calls/stream_caller.cc health/endpoints.cc health/health_service.cc health/metrics.cc
    kv/delete_limit.cc kv/kv_service.cc kv/range_job.cc kv/validate.cc locks/claim_queues.cc locks/election_service.cc
    locks/inner_call.cc locks/lock_claims.cc locks/lock_service.cc maintenance/backup_service.cc
    maintenance/defragmentation.cc maintenance/hash_queue.cc maintenance/maintenance_service.cc
    watch/fragment_reader.cc watch/waiting_watches.cc watch/watch_output.cc watch/watch_responses.cc
    watch/watch_service.cc
  DEPS cairn_auth_login cairn_etcd_backup cairn_etcd_errors cairn_etcd_state cairn_frontend
    cairn_call_audit cairn_transport cairn_wal cairn_http cairn_proto)
target_compile_definitions(cairn_etcd_api PUBLIC CAIRN_VERSION="${PROJECT_VERSION}")

cairn_test(etcd_api_test
  SOURCES auth_service_test.cc lease_service_test.cc services_test.cc calls/fence_test.cc
    calls/request_id_test.cc health/probes_test.cc kv/freshness_test.cc kv/range_job_test.cc kv/validate_test.cc
    locks/election_service_test.cc locks/lock_service_test.cc maintenance/backup_service_test.cc
    maintenance/maintenance_test.cc watch/watch_service_test.cc
  DEPS cairn_etcd_api cairn_etcd_json cairn_leader cairn_env_sim cairn_env_posix)
