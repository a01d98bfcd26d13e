# Reads flags and files of settings, for the process and for each service.
cairn_library(settings SOURCES plain_text.cc values.cc DEPS cairn_base cairn_env absl::strings)
