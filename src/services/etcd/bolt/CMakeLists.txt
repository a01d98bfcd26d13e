# The files in which etcd keeps its state.
cairn_library(bolt
  SOURCES format.cc reader.cc writer.cc
  DEPS cairn_base cairn_env)

cairn_test(bolt_test SOURCES reader_test.cc writer_test.cc DEPS cairn_bolt)
