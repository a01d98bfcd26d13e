# Raft for other programs (docs/using/library-build.md): the targets cairn::raft and cairn::raft_c, and what is installed.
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
set(objects "")
foreach(module ${modules})
  cairn_position_independent(cairn_${module})
  list(APPEND objects $<TARGET_OBJECTS:cairn_${module}>)
  if(NOT CAIRN_SERVER)
    set_target_properties(cairn_${module} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endforeach()

# libcairn.a has everything. It is static because the C++ interface has no stable ABI.
add_library(cairn_static STATIC ${objects})
set_target_properties(cairn_static PROPERTIES OUTPUT_NAME cairn EXPORT_NAME raft LINKER_LANGUAGE CXX)
target_compile_features(cairn_static INTERFACE cxx_std_20)
target_link_libraries(cairn_static INTERFACE -pthread $<$<LINK_LANGUAGE:C>:stdc++> $<$<LINK_LANGUAGE:C>:m>)
set(libraries cairn_static)

# libcairn-c.so exports the C interface alone, and has its version.
if(NOT CAIRN_RAFT_ONLY)
  file(READ ${PROJECT_SOURCE_DIR}/include/cairn/raft.h text)
  string(REGEX MATCH "_MAJOR ([0-9]+)\n#define CAIRN_RAFT_VERSION_MINOR ([0-9]+)" text "${text}")
  set(c_version ${CMAKE_MATCH_1}.${CMAKE_MATCH_2})
  add_library(cairn_shared SHARED ${objects})
  set_target_properties(cairn_shared PROPERTIES
    OUTPUT_NAME cairn-c EXPORT_NAME raft_c SOVERSION ${CMAKE_MATCH_1} VERSION ${c_version} LINKER_LANGUAGE CXX)
  target_include_directories(cairn_shared INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  target_link_libraries(cairn_shared PRIVATE Threads::Threads)
  target_link_options(cairn_shared PRIVATE LINKER:--version-script=${CMAKE_CURRENT_LIST_DIR}/cairn-c.map)
  add_library(cairn::raft_c ALIAS cairn_shared)
  list(APPEND libraries cairn_shared)
endif()

foreach(library ${libraries})
  add_dependencies(${library} cairn_${top})
endforeach()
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

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/cairn)
install(EXPORT cairn NAMESPACE cairn:: FILE cairnConfig.cmake DESTINATION ${package})
write_basic_package_version_file(library/cairnConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/library/cairnConfigVersion.cmake DESTINATION ${package})
