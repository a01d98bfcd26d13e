# build/PRESET/PROGRAM-portable: the objects of `program`, linked with the archives of all libraries but glibc. The other
# arguments name the system's libraries.
function(cairn_portable program)
  set(portable ${program}-portable)
  add_executable(${portable} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:${program}> $<TARGET_OBJECTS:cairn_old_glibc>)
  set_target_properties(${portable} PROPERTIES LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  add_dependencies(${portable} ${program})

  # The archives are named as files. As targets, they would bring their shared libraries along.
  set(archives "")
  set(seen "")
  set(pending ${program})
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
  foreach(name ${ARGN})
    list(APPEND archives -l:lib${name}.a)
  endforeach()

  target_link_libraries(${portable} PRIVATE -Wl,--start-group ${archives} -Wl,--end-group)
  # The map tells package.py whose licences go with the binary.
  target_link_options(${portable} PRIVATE -static-libstdc++ -static-libgcc
    LINKER:--gc-sections,-z,relro,-z,now LINKER:-Map=${portable}.map)
endfunction()

cairn_portable(cairn jemalloc_pic protobuf yaml-cpp expat ssl crypto crypt snappy lz4 zstd bz2 z)
if(TARGET cairn-convert)
  cairn_portable(cairn-convert rocksdb snappy lz4 zstd bz2 z)
  add_dependencies(cairn-portable cairn-convert-portable)  # they ship together
endif()
