cairn_library(env_sim SOURCES disk.cc fiber.cc file_system.cc loops.cc network.cc process.cc world.cc DEPS cairn_env)
cairn_test(env_sim_test SOURCES disk_test.cc fiber_test.cc loops_test.cc network_test.cc world_test.cc DEPS cairn_env_sim)
