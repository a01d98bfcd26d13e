# build/PRESET/cairn-portable: the objects of `cairn`, linked with the archives of all libraries but glibc.
add_executable(cairn-portable EXCLUDE_FROM_ALL $<TARGET_OBJECTS:cairn> $<TARGET_OBJECTS:cairn_old_glibc>)
set_target_properties(cairn-portable PROPERTIES LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
add_dependencies(cairn-portable cairn)

# The archives are named as files. As targets, they would bring their shared libraries along.
set(archives "")
set(seen "")
set(pending cairn)
while(pending)
  list(POP_FRONT pending target)
  if(NOT TARGET ${target} OR target IN_LIST seen)
    continue()
  endif()
  list(APPEND seen ${target})
  get_target_property(type ${target} TYPE)
  if(type STREQUAL STATIC_LIBRARY)
    list(APPEND archives $<TARGET_FILE:${target}>)
  elseif(type STREQUAL SHARED_LIBRARY AND target MATCHES "^absl::(.*)")
    list(APPEND archives -l:libabsl_${CMAKE_MATCH_1}.a)
  endif()
  foreach(property LINK_LIBRARIES INTERFACE_LINK_LIBRARIES CAIRN_UNIT)
    get_property(libraries TARGET ${target} PROPERTY ${property})
    list(APPEND pending ${libraries})
  endforeach()
endwhile()
foreach(name jemalloc_pic rocksdb protobuf yaml-cpp expat ssl crypto crypt snappy lz4 zstd bz2 z)
  list(APPEND archives -l:lib${name}.a)
endforeach()

target_link_libraries(cairn-portable PRIVATE -Wl,--start-group ${archives} -Wl,--end-group)
# The map tells package.py whose licences go with the binary.
target_link_options(cairn-portable PRIVATE -static-libstdc++ -static-libgcc
  LINKER:--gc-sections,-z,relro,-z,now LINKER:-Map=cairn-portable.map)
