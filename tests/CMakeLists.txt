# Tests of the repository itself, and tests with real processes. The latter always use the release
# build.
set(CAIRN_BINARY ${PROJECT_SOURCE_DIR}/build/release/cairn CACHE FILEPATH "What the integration tests run")
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# A program that links this runs with the expensive checks, also in the release build.
add_library(cairn_checked OBJECT expensive_checks.cc)
target_link_libraries(cairn_checked PUBLIC cairn_flags)
# It links six times faster. Programs that ship or measure keep the usual linker.
find_program(MOLD ld.mold)
if(MOLD AND NOT CMAKE_CROSSCOMPILING)
  target_link_options(cairn_checked INTERFACE -fuse-ld=mold)
endif()

foreach(name data_port_table layering system_use file_length docs_lines docs_links library_page mutations_page profile
    duties gaps lives old_forms progress raft_rules release)
  add_test(NAME ${name}_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(${name}_test PROPERTIES TIMEOUT 60 LABELS tree)
endforeach()
# It starts many processes, which is slow on a busy machine.
set_tests_properties(release_test PROPERTIES TIMEOUT 300)
add_test(NAME declared_pages_test COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/declared_pages.py --check)
set_tests_properties(declared_pages_test PROPERTIES TIMEOUT 60 LABELS tree)

# The Raft core as a library (docs/using/library.md).
add_executable(raft_example ${PROJECT_SOURCE_DIR}/examples/raft/replicated_map.cc)
target_link_libraries(raft_example PRIVATE cairn::raft cairn_checked)
cairn_optimize_little(raft_example)
add_dependencies(cairn_units raft_example)
add_test(NAME raft_example COMMAND raft_example)
set_tests_properties(raft_example PROPERTIES TIMEOUT 60 LABELS unit)
cairn_test(raft_example_log_test SOURCES raft_example_log_test.cc DEPS cairn::raft)
# The same as a separate project that finds no installed package. integration/library_test.py
# tries the other ways to get the library.
add_test(NAME integration_raft_library
  COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${PROJECT_SOURCE_DIR}/examples/raft ${CMAKE_CURRENT_BINARY_DIR}/raft_library
    --build-generator ${CMAKE_GENERATOR} --build-makeprogram ${CMAKE_MAKE_PROGRAM} --build-noclean
    --build-options -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
      -DCMAKE_FIND_USE_CMAKE_SYSTEM_PATH=OFF -DCMAKE_FIND_USE_SYSTEM_ENVIRONMENT_PATH=OFF
    --test-command replicated_map)
set_tests_properties(integration_raft_library PROPERTIES TIMEOUT 600 LABELS "integration;long")

# Programs written for released headers: one that uses the names in docs/using/library.md, and the example
# of each release.
function(cairn_released_program name source)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${ARGN} cairn_checked)
  cairn_optimize_little(${name})
  add_dependencies(cairn_units ${name})
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES TIMEOUT 60 LABELS "unit;long")
endfunction()
cairn_released_program(library_names compatibility/library_names.cc cairn_replica)
file(GLOB examples CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/compatibility compatibility/*/replicated_map.cc)
foreach(example ${examples})
  get_filename_component(release ${example} DIRECTORY)
  cairn_released_program(raft_example_${release} compatibility/${example} cairn::raft)
endforeach()

add_subdirectory(model)
add_subdirectory(power_cut)
add_subdirectory(soak)

# Debian's Python clients only work with Debian's Python, even if the path contains another one.
find_program(DEBIAN_PYTHON python3 HINTS /usr/bin)
file(GLOB scripts CONFIGURE_DEPENDS integration/*_test.py)
list(TRANSFORM scripts REPLACE ".*/(.*)_test.py" "\\1" OUTPUT_VARIABLE names)
foreach(name ${names})
  add_test(NAME integration_${name} COMMAND ${DEBIAN_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/integration/${name}_test.py)
  set_tests_properties(integration_${name} PROPERTIES
    TIMEOUT 1800 LABELS integration
    ENVIRONMENT "CAIRN_BINARY=${CAIRN_BINARY};PYTHONDONTWRITEBYTECODE=1")
  if(NOT name MATCHES "^(crash|services)$")
    set_property(TEST integration_${name} APPEND PROPERTY LABELS long)
  endif()
endforeach()
