cairn_library(s3_config SOURCES s3_flags.cc DEPS cairn_objects_config)

cairn_test(s3_config_test SOURCES s3_flags_test.cc DEPS cairn_s3_config cairn_config)
