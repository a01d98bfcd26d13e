# Not a cairn_library, which would get the precompiled header.
add_library(cairn_block_checksum STATIC block_checksum.cc)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  target_compile_options(cairn_block_checksum PRIVATE -mavx2)
endif()
cairn_library(objects_disk
  SOURCES blocks.cc copy_file.cc disk.cc folder.cc fragment_blocks.cc listing.cc reader.cc reed_solomon.cc
  DEPS cairn_block_checksum cairn_env ${CMAKE_DL_LIBS})
cairn_test(objects_disk_test SOURCES blocks_test.cc disk_test.cc fragment_blocks_test.cc stripe_layout_test.cc
  DEPS cairn_objects_disk cairn_env_sim)
