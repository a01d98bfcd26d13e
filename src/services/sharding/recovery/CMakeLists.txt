# What `cairn recover` makes of the copies that one member has of a sharded store.
cairn_library(sharding_recovery SOURCES cut.cc seeds.cc DEPS cairn_sharding_reshard)

cairn_test(sharding_recovery_test SOURCES cut_test.cc DEPS cairn_sharding_recovery cairn_env_sim)
