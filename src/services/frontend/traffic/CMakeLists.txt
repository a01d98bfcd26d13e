# What every service uses to count its requests, and to hold its users to their limits.
cairn_library(traffic SOURCES allowances.cc meter.cc pass.cc watches.cc DEPS cairn_env cairn_base absl::flat_hash_map)
cairn_test(traffic_test SOURCES allowances_test.cc pass_test.cc watches_test.cc DEPS cairn_traffic cairn_env_sim)
