find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)

# Each state machine has its invariants beside it. They are compiled only here, so that servers do not pay for them.
set(machines cluster/placement objects/catalog objects/ledger services/etcd/state services/jobs/records
  services/mount/cleaner services/primary/pair services/sharding/state services/volumes/state
  services/zookeeper/machine)
list(TRANSFORM machines REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/src/\\1/invariants.cc")
cairn_library(sim_invariants
  SOURCES ${PROJECT_SOURCE_DIR}/src/store/mvcc/audit.cc ${machines} invariants.cc
  DEPS cairn_env_sim cairn_jobs_records cairn_member cairn_mount_cleaner cairn_objects_catalog cairn_pair_records
    cairn_sharding_state cairn_volumes_state cairn_zookeeper_machine absl::strings)

cairn_library(sim
  SOURCES administrator.cc client.cc cluster.cc coverage.cc group_checks.cc leadership_trial.cc lossy_link.cc
    member_changes.cc nemesis.cc options.cc run.cc simulation.cc stores.cc transactions.cc users.cc users_run.cc
    watchers.cc
  DEPS cairn_sim_checkers cairn_sim_invariants cairn_env_sim cairn_first_start cairn_router cairn_proto fmt::fmt)

# cairn_seeds(NAME FIRST MORE OPTION...): `./x test` runs the FIRST seeds, and `./x test --all` MORE after them.
# Each simulator gets the same CPU time, about 4 and 35 seconds on a fast machine.
function(cairn_seeds name first more)
  math(EXPR next "${first} + 1")
  math(EXPR last "${first} + ${more}")
  # Some seeds run twice, because the same seed must give the same run.
  add_test(NAME sim_${name}_seeds COMMAND cairn-sim ${ARGN} --seeds 1..${first} --quiet --twice-every 3)
  add_test(NAME sim_${name}_more_seeds COMMAND cairn-sim ${ARGN} --seeds ${next}..${last} --quiet --twice-every 10)
  # A seed can be replayed, so the sanitizer need not record the whole stack of every allocation.
  # Nor need it give back memory that the next seed takes again.
  set_tests_properties(sim_${name}_seeds sim_${name}_more_seeds PROPERTIES LABELS sim
    ENVIRONMENT ASAN_OPTIONS=malloc_context_size=2:allocator_release_to_os_interval_ms=-1)
  set_property(TEST sim_${name}_more_seeds APPEND PROPERTY LABELS long)
  cairn_background_tests(sim_${name}_seeds sim_${name}_more_seeds)
endfunction()

# cairn_pinned_seed(NAME SEED PROBE OPTION...): a seed with a situation that the others seldom meet. It fails unless it
# reaches the probe with the text PROBE. Another compiler may give a seed another run, so only that of CI has these tests.
function(cairn_pinned_seed name seed probe)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION MATCHES "^12\\."
      AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    add_test(NAME sim_${name} COMMAND cairn-sim ${ARGN} --seed ${seed} --reach ${probe} --quiet)
    set_tests_properties(sim_${name} PROPERTIES LABELS sim)
  endif()
endfunction()

# Seeds in a test of its own would get no fresh ones beside them, and could lose their situation unnoticed.
file(GLOB lists */CMakeLists.txt)
foreach(list ${lists})
  file(STRINGS ${list} own_tests REGEX "^ *add_test")
  if(own_tests)
    message(FATAL_ERROR "${list} calls add_test. Use cairn_seeds or cairn_pinned_seed.")
  endif()
endforeach()

add_executable(cairn-sim main.cc)
target_link_libraries(cairn-sim PRIVATE cairn_sim cairn_checked CLI11::CLI11)
cairn_optimize_little(cairn-sim)

# The checkers, and the workload of each service (workload.h).
cairn_add_subfolders()

cairn_test(sim_test SOURCES cluster_test.cc coverage_test.cc excuses_test.cc invariants_test.cc lossy_link_test.cc
  DEPS cairn_sim)

# From 200 seeds on, a run also checks that every fault came about (coverage.h).
cairn_seeds(keys 19 200)
cairn_seeds(keys_lanes 4 16 --group-loops 4)
# Users, permissions and tokens.
cairn_seeds(users 36 330 --users)
cairn_seeds(users_lanes 2 10 --users --group-loops 4)
