# What front ends share.
cairn_library(frontend
  SOURCES catch_up.cc freshness.cc metrics_text.cc process_stats.cc quota.cc sliced_work.cc strangers.cc
  DEPS cairn_alarm cairn_mvcc cairn_replica cairn_env cairn_base)

# etcd's codes and texts, which the client port has for all services. The client needs them too.
cairn_library(etcd_errors SOURCES etcd/errors.cc DEPS cairn_http cairn_base)
add_subdirectory(traffic)
cairn_library(call_audit SOURCES call_audit.cc call_meter.cc
  DEPS cairn_etcd_errors cairn_frontend cairn_http cairn_proto cairn_traffic)

# The interface of a service.
add_subdirectory(config)
cairn_library(service SOURCES command.cc help.cc DEPS cairn_settings cairn_membership)
cairn_library(retention SOURCES retention.cc DEPS cairn_base)
cairn_library(new_member SOURCES new_member.cc DEPS cairn_datadir cairn_service)
add_subdirectory(login)
add_subdirectory(client)

cairn_library(boost_json SOURCES boost_json.cc)

cairn_test(command_test SOURCES client_file_test.cc command_test.cc DEPS cairn_client)
cairn_test(frontend_test
  SOURCES call_table_test.cc etcd/errors_test.cc metrics_text_test.cc sliced_work_test.cc strangers_test.cc
  DEPS cairn_etcd_errors cairn_frontend cairn_env_sim)
