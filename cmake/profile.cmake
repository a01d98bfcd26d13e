# The presets training and package compile through packaging/pgo.py (docs/internals/adding.md#the-build).
set(CAIRN_PROFILE "" CACHE STRING "generate or use a profile; GCC and Ninja only")
if(NOT CAIRN_PROFILE)
  return()
endif()

set(profile ${PROJECT_SOURCE_DIR}/packaging/profile.tar.xz)
set(profile_hash none)
if(CAIRN_PROFILE STREQUAL generate)
  add_link_options(-fprofile-generate)
elseif(EXISTS ${profile})
  file(SHA256 ${profile} profile_hash)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${profile})
endif()
set(CMAKE_CXX_COMPILER_LAUNCHER python3 -B ${PROJECT_SOURCE_DIR}/packaging/pgo.py ${CAIRN_PROFILE} ${profile}
  ${profile_hash})
