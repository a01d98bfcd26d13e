# etcd's codes and texts. The client needs them too.
cairn_library(etcd_errors SOURCES errors.cc DEPS cairn_http cairn_base)

# The services that clients call.
cairn_library(etcd_api
  SOURCES agreement.cc auth_service.cc callers.cc claim_queues.cc cluster_service.cc defragmentation.cc delete_limit.cc
    election_service.cc endpoints.cc fence.cc fragment_reader.cc hash_queue.cc health_service.cc
    held_request.cc inner_call.cc kv_service.cc leader_loss.cc lease_service.cc lock_claims.cc lock_service.cc
    maintenance_service.cc methods.cc metrics.cc propose.cc range_job.cc request_id.cc
    sliced_answer.cc backup_service.cc stream_caller.cc this_member.cc validate.cc waiting_watches.cc
    watch_output.cc watch_responses.cc watch_service.cc
  DEPS cairn_auth_login cairn_etcd_backup cairn_etcd_errors cairn_etcd_state cairn_frontend
    cairn_transport cairn_wal cairn_http cairn_proto)
target_compile_definitions(cairn_etcd_api PUBLIC CAIRN_VERSION="${PROJECT_VERSION}")

cairn_test(etcd_api_test
  SOURCES auth_service_test.cc election_service_test.cc errors_test.cc fence_test.cc freshness_test.cc lease_service_test.cc lock_service_test.cc
    maintenance_test.cc probes_test.cc range_job_test.cc request_id_test.cc services_test.cc backup_service_test.cc validate_test.cc watch_service_test.cc
  DEPS cairn_etcd_api cairn_etcd_json cairn_leader cairn_env_sim cairn_env_posix)
