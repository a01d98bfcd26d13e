# What front ends share.
cairn_library(frontend
  SOURCES catch_up.cc freshness.cc metrics_text.cc process_stats.cc quota.cc sliced_work.cc strangers.cc
  DEPS cairn_alarm cairn_mvcc cairn_replica cairn_env cairn_base)

# The interface of a service.
add_subdirectory(config)
cairn_library(service SOURCES command.cc help.cc DEPS cairn_settings cairn_membership)
cairn_library(console SOURCES console.cc DEPS cairn_service_store absl::strings)
cairn_library(retention SOURCES retention.cc DEPS cairn_base)
cairn_library(new_member SOURCES new_member.cc DEPS cairn_datadir cairn_service)
add_subdirectory(client)

cairn_library(boost_json SOURCES boost_json.cc)

cairn_test(command_test SOURCES client_file_test.cc command_test.cc DEPS cairn_client)
cairn_test(frontend_test
  SOURCES sliced_work_test.cc strangers_test.cc
  DEPS cairn_frontend cairn_env_sim)
