# Runs the calls of the console's pages, and has those that belong to no service.
cairn_library(console_server
  SOURCES audit.cc console.cc credentials.cc
  DEPS cairn_config cairn_console cairn_etcd_json cairn_etcd_service cairn_logging cairn_s3_service)
