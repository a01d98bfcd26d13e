find_package(yaml-cpp REQUIRED)

# Reads flags and files of settings, for the process and for each service.
cairn_library(settings
  SOURCES common.cc config_file.cc flags.cc plain_text.cc settings_kind.cc values.cc
  DEPS cairn_base cairn_env cairn_membership cairn_tls absl::strings yaml-cpp)
