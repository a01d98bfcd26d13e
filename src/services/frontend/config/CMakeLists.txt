cairn_library(values SOURCES plain_text.cc spelling.cc values.cc DEPS cairn_base absl::strings)
cairn_position_independent(cairn_values)

cairn_library(client_file SOURCES client_file.cc DEPS cairn_env cairn_url cairn_values absl::strings)
cairn_position_independent(cairn_client_file)

# Reads flags and files of settings, for the process and for each service.
cairn_library(settings
  SOURCES address.cc common.cc config_file.cc flags.cc settings_kind.cc yaml_document.cc
  DEPS cairn_values cairn_base cairn_env cairn_membership cairn_tls absl::strings yaml-cpp)

cairn_test(yaml_document_test SOURCES yaml_document_test.cc DEPS cairn_settings)
