find_path(SQLITE_INCLUDE sqlite3ext.h REQUIRED)
set(failed_check __wrap__ZN5cairn4base11CheckFailedEPKciS2_RKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE)
cairn_library(volumes_sqlite
  SOURCES database.cc entry_points.cc host.cc journal.cc link_place.cc local_file.cc participant.cc password_file.cc
    scratch.cc shared_memory.cc vfs.cc waiting_session.cc
  DEPS cairn_volumes_session cairn_volumes_link cairn_env_guest cairn_live_file cairn_tls)
cairn_position_independent(cairn_volumes_sqlite)
target_compile_options(cairn_volumes_sqlite PRIVATE -O2)  # our dlsym needs a tail call
target_include_directories(cairn_volumes_sqlite SYSTEM PRIVATE ${SQLITE_INCLUDE})
target_compile_definitions(cairn_volumes_sqlite PRIVATE CAIRN_FAILED_CHECK="${failed_check}")

# libcairn-sqlite.so, beside the program. It has its own hidden copy of every library but glibc, because the program
# that loads it may have others: Node exports OpenSSL. Files are named, as targets would bring shared ones.
add_library(cairn-sqlite MODULE $<TARGET_OBJECTS:cairn_volumes_sqlite> $<TARGET_OBJECTS:cairn_old_glibc>)
set_target_properties(cairn-sqlite PROPERTIES LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
add_dependencies(cairn-sqlite cairn_volumes_sqlite)
set(archives "")
foreach(name volumes_session volumes_link volumes_format live_file client_file url values http_client tls env_guest
    env_posix env base_text base)
  list(APPEND archives $<TARGET_FILE:cairn_${name}>)
endforeach()
# A system without archives gets the shared libraries. Not every release has or needs the last ones.
set(needed ssl crypto absl_strings)
foreach(name ${needed} absl_strings_internal absl_raw_logging_internal absl_throw_delegate absl_int128 absl_string_view
    jitterentropy zstd z)
  set(names lib${name}.a)
  if(name IN_LIST needed)
    list(APPEND names ${name} REQUIRED)
  endif()
  find_library(CAIRN_ARCHIVE_${name} NAMES ${names})
  if(CAIRN_ARCHIVE_${name})
    list(APPEND archives ${CAIRN_ARCHIVE_${name}})
  endif()
endforeach()
if(CAIRN_ARCHIVE_crypto MATCHES "\\.a$")
  target_compile_definitions(cairn_volumes_sqlite PRIVATE CAIRN_OWN_OPENSSL)
endif()
target_link_libraries(cairn-sqlite PRIVATE -Wl,--start-group ${archives} -Wl,--end-group ${CMAKE_DL_LIBS})
string(REPLACE __wrap_ --wrap= wrap ${failed_check})
# It must never be unloaded: SQLite and fork keep calling it. The map tells package.py whose licences go with it.
target_link_options(cairn-sqlite PRIVATE -static-libstdc++ -static-libgcc
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map,${wrap},--gc-sections,--as-needed
  LINKER:-z,nodelete,-z,relro,-z,now,-z,noexecstack,-Map=${PROJECT_BINARY_DIR}/cairn-sqlite.map)
if(NOT CAIRN_SANITIZE)
  target_link_options(cairn-sqlite PRIVATE LINKER:-z,defs)
endif()
# No ordinary program could load a library with sanitizers.
if(CAIRN_SANITIZE OR NOT PROJECT_IS_TOP_LEVEL)
  set_target_properties(cairn-sqlite cairn_volumes_sqlite PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
configure_file(cairn-sqlite.cjs ${PROJECT_BINARY_DIR}/cairn-sqlite.cjs COPYONLY)
