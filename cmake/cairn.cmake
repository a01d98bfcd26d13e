# The three kinds of target that the tree is made of.

include(${CMAKE_CURRENT_LIST_DIR}/compile_time.cmake)

add_library(cairn_flags INTERFACE)
target_include_directories(cairn_flags INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
target_compile_options(cairn_flags INTERFACE
  -Wall -Wextra -Wconversion -Wno-sign-conversion -Wshadow -Wnon-virtual-dtor $<$<BOOL:${CAIRN_WERROR}>:-Werror>
  -fno-omit-frame-pointer
  $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict -Wno-maybe-uninitialized -Wno-subobject-linkage>)
# Members on different processors must compute the same. On arm64, char would be unsigned, and the compiler would round
# a * b + c only once.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()
if(CAIRN_EXPENSIVE_CHECKS)
  target_compile_definitions(cairn_flags INTERFACE CAIRN_EXPENSIVE_CHECKS)
endif()
if(CAIRN_MUTATIONS)
  target_compile_definitions(cairn_flags INTERFACE CAIRN_MUTATIONS)
endif()
if(CAIRN_SANITIZE)
  add_compile_options(-fsanitize=${CAIRN_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CAIRN_SANITIZE})
  # With this check, Clang 14 fails on a coroutine: "Cannot represent a difference across sections".
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 15)
    add_compile_options(-fno-sanitize=function)
  endif()
endif()

# cairn_library(wal SOURCES a.cc b.cc DEPS cairn_base cairn_env): the target is cairn_wal.
function(cairn_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  add_library(cairn_${name} STATIC)
  cairn_joined_sources(cairn_${name} ${ARG_SOURCES})
  set_property(GLOBAL APPEND PROPERTY cairn_libraries cairn_${name})
  target_link_libraries(cairn_${name} PUBLIC ${ARG_DEPS} PRIVATE cairn_flags)
  target_include_directories(cairn_${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_compile_features(cairn_${name} PUBLIC cxx_std_20)
endfunction()

# For libraries whose objects also go into a shared library, so that nothing is compiled twice.
function(cairn_position_independent)
  foreach(target ${ARGN})
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON)
    target_compile_options(${target} PRIVATE -fno-semantic-interposition)
  endforeach()
endfunction()

# Lets all of Cairn's targets read the headers in the prefix of `library`, such as /opt/deps/include. Some need them
# and link no library that would name that folder: the precompiled headers, and the users of xxHash, Boost or zstd.
function(cairn_include_prefix_of library)
  include_directories(SYSTEM $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
endfunction()

# Adds each folder below this one. So a service that comes or goes changes no list.
function(cairn_add_subfolders)
  file(GLOB lists CONFIGURE_DEPENDS */CMakeLists.txt)
  foreach(list ${lists})
    get_filename_component(folder ${list} DIRECTORY)
    add_subdirectory(${folder})
  endforeach()
endfunction()

# Links a library that registers itself before main. The program never names it, so the linker would leave it out.
function(cairn_plug_in program library)
  target_link_libraries(${program} PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,${library}>)
  set_target_properties(${library} PROPERTIES CAIRN_PLUGS_INTO ${program})
endfunction()

# For code of which most lines run once in the tests. Optimizing it costs more time than it saves.
function(cairn_optimize_little)
  foreach(target ${ARGN})
    target_compile_options(${target} PRIVATE -Og $<$<CXX_COMPILER_ID:GNU>:--param=asan-instrumentation-with-call-threshold=0>)
  endforeach()
endfunction()

# Lets `./x test --all` run these tests beside the integration tests. They then get only the time that those leave.
function(cairn_background_tests)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS background)
  set_property(TEST ${ARGN} PROPERTY TIMEOUT 3600)
endfunction()

# What `ctest -L unit` runs.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(cairn_units)
endif()

# cairn_test(wal_test SOURCES wal_test.cc DEPS cairn_wal [BACKGROUND] [LABELS long]): one gtest binary, one ctest entry.
# Only `./x test --all` runs tests with the label long. Nothing without CAIRN_TESTS.
function(cairn_test name)
  if(NOT CAIRN_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "BACKGROUND" "TIMEOUT" "SOURCES;DEPS;LABELS;ARGS" ${ARGN})
  add_executable(${name})
  cairn_joined_sources(${name} ${ARG_SOURCES})
  cairn_optimize_little(${name})
  cairn_use_precompiled(${name} tests)
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} cairn_checked GTest::gmock GTest::gtest_main)
  add_dependencies(cairn_units ${name})
  add_test(NAME ${name} COMMAND ${name} ${ARG_ARGS} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 900)
  endif()
  if(CMAKE_CROSSCOMPILING)
    math(EXPR ARG_TIMEOUT "10 * ${ARG_TIMEOUT}")  # under qemu
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "unit;${ARG_LABELS}")
  if(ARG_BACKGROUND)
    cairn_background_tests(${name})
  endif()
endfunction()
