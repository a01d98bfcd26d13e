# The log of the process.
cairn_library(logging
  SOURCES audit_log.cc audit_reader.cc log_file.cc log_line.cc log_names.cc log_output.cc log_sink.cc
    trouble_log.cc
  DEPS cairn_member)

cairn_test(logging_test SOURCES audit_log_test.cc audit_reader_test.cc log_sink_test.cc trouble_log_sim_test.cc
  DEPS cairn_logging cairn_etcd_kind cairn_config cairn_env_posix cairn_env_sim)

# The console's page of the audit log.
cairn_library(console_audit SOURCES console_audit.cc DEPS cairn_config cairn_console cairn_logging)
