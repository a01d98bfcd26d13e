# Keeps a client file current. libcairn-sqlite.so has it too.
cairn_library(live_file SOURCES inquiry.cc live_file.cc unsaved_files.cc
  DEPS cairn_client_file cairn_env_guest cairn_http_client cairn_tls)
cairn_position_independent(cairn_live_file)

cairn_test(live_file_test SOURCES live_file_test.cc DEPS cairn_live_file)
