# The library that `cairn pair` preloads. It runs in other people's programs, so it has neither sanitizers nor the
# runtime of C++.
add_library(cairn_preload MODULE preload.cc)
# It runs inside other programs, which have no counters for a profile.
set_target_properties(cairn_preload PROPERTIES CXX_COMPILER_LAUNCHER "")
set_target_properties(cairn_preload PROPERTIES COMPILE_OPTIONS "" LINK_OPTIONS "" LINKER_LANGUAGE C
  CXX_VISIBILITY_PRESET hidden LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR} DEBUG_POSTFIX "")
target_compile_options(cairn_preload PRIVATE -O2 -fno-exceptions -fno-rtti -U_FORTIFY_SOURCE -U_GLIBCXX_ASSERTIONS)
target_link_options(cairn_preload PRIVATE -s LINKER:--as-needed,--no-undefined)
target_link_libraries(cairn_preload PRIVATE cairn_flags ${CMAKE_DL_LIBS})

set(preload ${CMAKE_CURRENT_BINARY_DIR}/libcairn_preload.so)
add_library(cairn_env_preload_bytes STATIC embedded.cc)
target_link_libraries(cairn_env_preload_bytes PRIVATE cairn_flags)
add_dependencies(cairn_env_preload_bytes cairn_preload)
set_source_files_properties(embedded.cc PROPERTIES OBJECT_DEPENDS ${preload} COMPILE_DEFINITIONS CAIRN_PRELOAD_FILE="${preload}")
# ccache does not know that the object depends on that file.
set_target_properties(cairn_env_preload_bytes PROPERTIES CXX_COMPILER_LAUNCHER "")

cairn_library(env_replay SOURCES replayable.cc replayed_child.cc DEPS cairn_env_child cairn_env_preload_bytes)
cairn_test(env_replay_test SOURCES replay_test.cc DEPS cairn_env_replay OpenSSL::Crypto)
