# `cairn settings`, and how a member follows them.
cairn_library(settings_service
  SOURCES settings_command.cc settings_report.cc settings_service.cc
  DEPS cairn_config cairn_grpc_client cairn_monitor cairn_router)

cairn_test(settings_report_test SOURCES settings_report_test.cc DEPS cairn_settings_service)
