# The part that the Raft core uses needs no package.
set(sources bytes.cc check.cc mutation.cc status.cc)
if(CAIRN_RAFT_ONLY)
  cairn_library(base SOURCES ${sources})
  return()
endif()
cairn_library(base SOURCES ${sources} checksum.cc fixed_words.cc log.cc
  DEPS absl::flat_hash_map absl::any_invocable absl::function_ref)
# These need Boost, so of the installed libraries only those with TLS have them.
if(CAIRN_SERVER OR CAIRN_TLS)
  cairn_library(base_text SOURCES file_kind.cc quoted.cc text.cc)
  cairn_position_independent(cairn_base_text)
  target_link_libraries(cairn_base PUBLIC cairn_base_text)
endif()
cairn_library(allocations SOURCES allocations.cc)

cairn_test(base_test
  SOURCES bytes_test.cc check_test.cc checksum_test.cc duration_histogram_test.cc fields_test.cc
    file_fields_test.cc file_kind_test.cc fixed_words_test.cc log_test.cc memory_pool_test.cc
    ordered_key_test.cc proto_test.cc random_test.cc retry_test.cc status_test.cc types_test.cc wire_test.cc
  DEPS cairn_base)
