# Raft for other programs (docs/using/library.md#building): the targets cairn::*, and what is installed.
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

if(CAIRN_RAFT_ONLY)
  set(modules base raft)
else()
  set(modules base raft env env_posix wal snapshot transport replica node library)
endif()

# Within a build, cairn::raft stands for the libraries of these folders.
list(GET modules -1 top)
add_library(cairn_interface INTERFACE)
target_link_libraries(cairn_interface INTERFACE cairn_${top})
target_include_directories(cairn_interface INTERFACE ${PROJECT_SOURCE_DIR}/include)
add_library(cairn::raft ALIAS cairn_interface)

# ---- The installed libraries ----

# They are made of the same objects as the program, so nothing is compiled twice.
function(cairn_objects_of result)
  set(${result} "")
  foreach(module ${ARGN})
    cairn_position_independent(cairn_${module})
    list(APPEND ${result} $<TARGET_OBJECTS:cairn_${module}>)
    if(NOT CAIRN_SERVER)
      set_target_properties(cairn_${module} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
  endforeach()
  return(PROPAGATE ${result})
endfunction()
cairn_objects_of(objects ${modules})

# A shared library that exports the C interface alone, and has its version.
function(cairn_c_library target file name)
  string(REGEX MATCH "^[0-9]+" major ${c_version})
  add_library(${target} SHARED ${ARGN})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME ${file} EXPORT_NAME ${name} SOVERSION ${major} VERSION ${c_version} LINKER_LANGUAGE CXX)
  target_include_directories(${target} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  target_link_libraries(${target} PRIVATE Threads::Threads)
  target_link_options(${target} PRIVATE LINKER:--version-script=${CMAKE_CURRENT_FUNCTION_LIST_DIR}/cairn-c.map)
  add_library(cairn::${name} ALIAS ${target})
endfunction()

# libcairn.a has everything. It is static because the C++ interface has no stable ABI.
add_library(cairn_static STATIC ${objects})
set_target_properties(cairn_static PROPERTIES OUTPUT_NAME cairn EXPORT_NAME raft LINKER_LANGUAGE CXX)
target_compile_features(cairn_static INTERFACE cxx_std_20)
target_link_libraries(cairn_static INTERFACE -pthread $<$<LINK_LANGUAGE:C>:stdc++> $<$<LINK_LANGUAGE:C>:m>)
set(libraries cairn_static)

if(NOT CAIRN_RAFT_ONLY)
  file(READ ${PROJECT_SOURCE_DIR}/include/cairn/raft.h text)
  string(REGEX MATCH "_MAJOR ([0-9]+)\n#define CAIRN_RAFT_VERSION_MINOR ([0-9]+)" text "${text}")
  set(c_version ${CMAKE_MATCH_1}.${CMAKE_MATCH_2})
  cairn_c_library(cairn_shared cairn-c raft_c ${objects})
  list(APPEND libraries cairn_shared)
endif()

foreach(library ${libraries})
  add_dependencies(${library} cairn_${top})
endforeach()

# libcairn-tls.a adds to libcairn.a. libcairn-c-tls.so has everything, so that nodes and TLS share one logger.
if(TARGET cairn_library_tls)
  add_library(cairn_interface_tls INTERFACE)
  target_link_libraries(cairn_interface_tls INTERFACE cairn_library_tls cairn_interface)
  add_library(cairn::raft_tls ALIAS cairn_interface_tls)
  cairn_objects_of(tls_objects base_text tls library_tls)
  add_library(cairn_static_tls STATIC ${tls_objects})
  set_target_properties(cairn_static_tls PROPERTIES OUTPUT_NAME cairn-tls EXPORT_NAME raft_tls LINKER_LANGUAGE CXX)
  target_link_libraries(cairn_static_tls INTERFACE cairn_static ssl crypto)
  cairn_c_library(cairn_shared_tls cairn-c-tls raft_c_tls ${objects} ${tls_objects})
  target_link_libraries(cairn_shared_tls PRIVATE OpenSSL::SSL)
  foreach(library cairn_static_tls cairn_shared_tls)
    add_dependencies(${library} cairn_library_tls)
    list(APPEND libraries ${library})
  endforeach()
endif()

add_custom_target(cairn_libraries)
add_dependencies(cairn_libraries ${libraries})
if(NOT CAIRN_INSTALL)
  set_target_properties(${libraries} PROPERTIES EXCLUDE_FROM_ALL ON)
  return()
endif()

# ---- cmake --install, all in the component "library" ----

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)
install(TARGETS ${libraries} EXPORT cairn INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})

# Installs a header and those that it includes. src/ becomes cairn/core/, so everything is below cairn/.
function(cairn_install_header header)
  string(REGEX REPLACE "^src/" "cairn/core/" name ${header})
  string(REGEX REPLACE "^include/" "" name ${name})
  get_property(done GLOBAL PROPERTY cairn_installed_headers)
  if(name IN_LIST done)
    return()
  endif()
  set_property(GLOBAL APPEND PROPERTY cairn_installed_headers ${name})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
  file(READ ${PROJECT_SOURCE_DIR}/${header} text)
  string(REGEX MATCHALL "#include \"src/[^\"]+" included "${text}")
  string(REPLACE "#include \"src/" "#include \"cairn/core/" text "${text}")
  file(WRITE ${PROJECT_BINARY_DIR}/library/${name} "${text}")
  get_filename_component(folder ${name} DIRECTORY)
  install(FILES ${PROJECT_BINARY_DIR}/library/${name} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/${folder})
  list(TRANSFORM included REPLACE "#include \"" "")
  foreach(next ${included})
    cairn_install_header(${next})
  endforeach()
endfunction()

# Its paths are relative to the file, so `cmake --install --prefix` works.
function(cairn_install_pkg_config name version description libs)
  file(RELATIVE_PATH to_headers ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  configure_file(${PROJECT_SOURCE_DIR}/cmake/cairn.pc.in library/${name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/library/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endfunction()

cairn_install_header(include/cairn/core.h)
cairn_install_pkg_config(cairn ${PROJECT_VERSION} "Raft for C++20 and C, static" "-lcairn -pthread -lstdc++ -lm")
if(NOT CAIRN_RAFT_ONLY)
  cairn_install_header(include/cairn/node.h)
  cairn_install_header(include/cairn/raft.h)
  cairn_install_pkg_config(cairn-c ${c_version} "Raft for C, shared" -lcairn-c)
endif()
if(TARGET cairn_library_tls)
  cairn_install_header(include/cairn/tls.h)
  cairn_install_header(include/cairn/raft_tls.h)
  cairn_install_pkg_config(cairn-tls ${PROJECT_VERSION} "Raft with TLS for C++20 and C, static"
    "-lcairn-tls -lcairn -lssl -lcrypto -pthread -lstdc++ -lm")
  cairn_install_pkg_config(cairn-c-tls ${c_version} "Raft with TLS for C, shared" -lcairn-c-tls)
endif()

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/cairn)
install(EXPORT cairn NAMESPACE cairn:: FILE cairnConfig.cmake DESTINATION ${package})
write_basic_package_version_file(library/cairnConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/library/cairnConfigVersion.cmake DESTINATION ${package})
