# The bytes of a pair's log and messages.
cairn_library(pair_records SOURCES memory.cc messages.cc records.cc DEPS cairn_base absl::flat_hash_map)
# One copy of a pair, without its processes. The simulator runs this too.
cairn_library(pair
  SOURCES backup.cc gate.cc log_reader.cc log_writer.cc machine.cc pair.cc passing.cc port.cc primary.cc requests.cc
  DEPS cairn_pair_records cairn_primary cairn_http)
cairn_test(pair_test SOURCES formats_test.cc machine_test.cc memory_test.cc passing_test.cc requests_test.cc
  DEPS cairn_pair cairn_env_sim)
