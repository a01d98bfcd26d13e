# Released programs include the headers of these folders by older paths, such as src/wal/wal.h. Each such path gets a
# generated header that includes today's. Cairn itself must not use them: tests/layering_test.py.
set(released_paths ${PROJECT_BINARY_DIR}/released_paths)
foreach(folder src/net/transport src/replication/replica src/replication/snapshot src/replication/wal)
  get_filename_component(short_folder ${folder} NAME)
  file(GLOB_RECURSE headers RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/${folder}/*.h)
  foreach(header ${headers})
    get_filename_component(name ${header} NAME)
    foreach(path src/${short_folder}/${name} ${folder}/${name})
      if(NOT path STREQUAL header)
        file(CONFIGURE OUTPUT ${released_paths}/${path} CONTENT "#include \"${header}\"\n")
      endif()
    endforeach()
  endforeach()
endforeach()
# Services that were written for a release include src/services/frontend by its older name.
set(frontend ${PROJECT_SOURCE_DIR}/src/services/frontend)
file(GLOB_RECURSE headers RELATIVE ${frontend} ${frontend}/*.h)
foreach(header ${headers})
  file(CONFIGURE OUTPUT ${released_paths}/src/services/common/${header}
    CONTENT "#include \"src/services/frontend/${header}\"\n")
endforeach()
target_include_directories(cairn_base INTERFACE ${released_paths})
