find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)

cairn_library(sim
  SOURCES administrator.cc client.cc cluster.cc coverage.cc group_checks.cc leadership_trial.cc lossy_link.cc
    member_changes.cc nemesis.cc options.cc run.cc stores.cc transactions.cc users.cc users_run.cc watchers.cc
  DEPS cairn_sim_checkers cairn_env_sim cairn_first_start cairn_etcd_wiring cairn_proto fmt::fmt)

# A seed can be replayed, so the sanitizer need not record the whole stack of every allocation.
# Nor need it give back memory that the next seed takes again.
set(sim_environment ASAN_OPTIONS=malloc_context_size=2:allocator_release_to_os_interval_ms=-1)

add_executable(cairn-sim main.cc)
target_link_libraries(cairn-sim PRIVATE cairn_sim cairn_checked CLI11::CLI11)

# The checkers, and the workload of each service (workload.h).
cairn_add_subfolders()

cairn_test(sim_test SOURCES coverage_test.cc lossy_link_test.cc DEPS cairn_sim)

# Every third seed runs twice, because the same seed must give the same run.
add_test(NAME sim_200_seeds COMMAND cairn-sim --seeds 1..200 --quiet --twice-every 3)
set_tests_properties(sim_200_seeds PROPERTIES LABELS sim COST 1000)  # so it starts first

# Users, permissions and tokens.
add_test(NAME sim_60_seeds_with_users COMMAND cairn-sim --users --seeds 1..60 --quiet --twice-every 10)
set_tests_properties(sim_60_seeds_with_users PROPERTIES LABELS sim)

get_property(simulations DIRECTORY PROPERTY TESTS)
set_tests_properties(${simulations} PROPERTIES ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_200_seeds sim_60_seeds_with_users)
