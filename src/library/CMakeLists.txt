# What include/cairn declares. cmake/library.cmake makes the installed libraries.
cairn_library(library SOURCES c_common.cc c_core.cc c_node.cc node.cc DEPS cairn_node cairn_env_posix)
if(TARGET cairn_tls)
  cairn_library(library_tls SOURCES with_tls.cc DEPS cairn_library cairn_tls)
endif()

cairn_test(library_test SOURCES library_test.cc DEPS cairn_library_tls)
