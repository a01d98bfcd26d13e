# The three kinds of target that the tree is made of.

add_library(cairn_flags INTERFACE)
target_include_directories(cairn_flags INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
# Within another project a warning that its compiler alone gives must not stop its build.
target_compile_options(cairn_flags INTERFACE
  -Wall -Wextra -Wconversion -Wno-sign-conversion -Wshadow -Wnon-virtual-dtor $<$<BOOL:${PROJECT_IS_TOP_LEVEL}>:-Werror>
  -fno-omit-frame-pointer
  $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict -Wno-maybe-uninitialized>)
if(CAIRN_EXPENSIVE_CHECKS)
  target_compile_definitions(cairn_flags INTERFACE CAIRN_EXPENSIVE_CHECKS)
endif()
if(CAIRN_MUTATIONS)
  target_compile_definitions(cairn_flags INTERFACE CAIRN_MUTATIONS)
endif()
if(CAIRN_SANITIZE)
  add_compile_options(-fsanitize=${CAIRN_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CAIRN_SANITIZE})
endif()

# cairn_library(wal SOURCES a.cc b.cc DEPS cairn_base cairn_env): the target is cairn_wal.
function(cairn_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  add_library(cairn_${name} STATIC ${ARG_SOURCES})
  target_link_libraries(cairn_${name} PUBLIC ${ARG_DEPS} PRIVATE cairn_flags)
  target_include_directories(cairn_${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_compile_features(cairn_${name} PUBLIC cxx_std_20)
endfunction()

# What `ctest -L unit` runs.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(cairn_units)
endif()

# cairn_test(wal_test SOURCES wal_test.cc DEPS cairn_wal [LABELS slow]): one gtest binary, one ctest entry. Nothing within another project.
function(cairn_test name)
  if(NOT PROJECT_IS_TOP_LEVEL OR NOT CAIRN_SERVER)
    return()
  endif()
  cmake_parse_arguments(ARG "" "TIMEOUT" "SOURCES;DEPS;LABELS;ARGS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} cairn_flags GTest::gmock GTest::gtest_main)
  add_dependencies(cairn_units ${name})
  add_test(NAME ${name} COMMAND ${name} ${ARG_ARGS} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "unit;${ARG_LABELS}")
endfunction()
