# docs/internals/testing.md#fuzzing
set(targets archive.cc bbolt.cc certificate.cc config.cc declaration.cc etcd_log.cc http.cc json.cc jwt.cc log.cc
  peer.cc protobuf.cc tables.cc)
set(libraries cairn_alarm cairn_auth cairn_auth_credentials cairn_bolt cairn_boost_json cairn_env_sim cairn_http
  cairn_lease cairn_proto cairn_transport cairn_values cairn_wal PkgConfig::NGHTTP2)
# For fuzz_test, which links whole libraries where cairn-fuzz has cairn_fuzzed_files.
set(whole_libraries cairn_archive cairn_config cairn_declare cairn_etcd_config cairn_etcd_json cairn_etcd_restore)

# The libraries of these parsers need nearly the whole server. So only their files are compiled, and the linker drops
# the functions that no target calls. If it misses a symbol, add that file here. Under AddressSanitizer the linker
# drops no coroutine, so a parser should not share its file with one.
function(cairn_fuzzed_files name)
  list(TRANSFORM ARGN PREPEND ../src/)
  # Every build notices a file that has moved.
  foreach(source ${ARGN})
    if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${source})
      message(FATAL_ERROR "fuzz/CMakeLists.txt names ${source}, which does not exist")
    endif()
  endforeach()
  if(NOT CAIRN_SANITIZE MATCHES fuzzer)
    return()
  endif()
  cairn_library(fuzzed_${name} SOURCES ${ARGN} DEPS cairn_boost_json cairn_objects_proto cairn_proto)
  target_compile_options(cairn_fuzzed_${name} PRIVATE -ffunction-sections -fdata-sections)
  set(fuzzed ${fuzzed} cairn_fuzzed_${name} PARENT_SCOPE)
endfunction()

cairn_fuzzed_files(settings config/config.cc config/flag_table.cc config/log_flags.cc
  config/tls_flags.cc services/etcd/config/etcd_flags.cc services/etcd/config/flag_table.cc
  services/etcd/config/login_flags.cc cluster/member/log_folder.cc cluster/placement/store_map.cc)
cairn_fuzzed_files(archive cluster/archive/file.cc cluster/archive/state.cc)
cairn_fuzzed_files(tls net/tls/ciphers.cc net/tls/host_names.cc net/tls/pem.cc net/tls/self_signed.cc
  net/tls/subject.cc)
cairn_fuzzed_files(config services/frontend/config/common.cc services/frontend/config/config_file.cc
  services/frontend/config/flags.cc services/frontend/config/settings_kind.cc services/frontend/config/yaml_document.cc)
cairn_fuzzed_files(declaration operations/declare/declaration.cc operations/declare/yaml_reader.cc cluster/monitor/words.cc
  operations/users/right.cc)
cairn_fuzzed_files(rules services/s3/config/s3_flags.cc services/s3/gateway/cors.cc services/s3/gateway/lifecycle.cc
  services/s3/gateway/tags.cc services/s3/webhooks/receiver.cc)
cairn_fuzzed_files(json services/etcd/json/json_codec.cc services/etcd/json/json_decoder.cc)
cairn_fuzzed_files(etcd services/etcd/backup/records.cc services/etcd/state/guard.cc services/etcd/state/requests.cc
  services/etcd/restore/etcd_log.cc)
cairn_fuzzed_files(peer cluster/membership/introduction.cc cluster/membership/member.cc cluster/membership/url.cc
  raft/codec.cc raft/conf_change/conf_change.cc raft/entries.cc replication/replica/commands/forward.cc
  replication/replica/log/lost_entry_frames.cc replication/replica/reads/query_frames.cc replication/snapshot/snapshot.cc
  cluster/witness/frames.cc)
cairn_fuzzed_files(applier cluster/apply/applier.cc cluster/apply/common_commands.cc services/frontend/sliced_work.cc
  cluster/apply/site.cc cluster/membership/cluster.cc)

# A service adds its own to all these lists. They stay in one program, which compiles faster.
file(GLOB services CONFIGURE_DEPENDS */targets.cmake)
foreach(service ${services})
  include(${service})
endforeach()

if(CAIRN_SANITIZE MATCHES fuzzer)
  add_executable(cairn-fuzz main.cc ${targets})
  target_link_libraries(cairn-fuzz PRIVATE ${libraries} cairn_flags absl::btree OpenSSL::SSL yaml-cpp)
  target_link_options(cairn-fuzz PRIVATE -fsanitize=fuzzer -fuse-ld=lld -Wl,--gc-sections,--error-limit=0)
  foreach(library ${fuzzed})
    target_link_libraries(cairn-fuzz PRIVATE $<TARGET_OBJECTS:${library}>)
    add_dependencies(cairn-fuzz ${library})
  endforeach()
  # The search should not follow branches in these.
  target_compile_options(cairn_proto PRIVATE -O0 -g0 -fno-sanitize=all)
  foreach(library cairn_alarm cairn_auth cairn_env_sim cairn_lease cairn_mvcc)
    target_compile_options(${library} PRIVATE -fno-sanitize=all)
  endforeach()
else()
  cairn_test(fuzz_test LABELS long SOURCES ${targets} replay_test.cc DEPS ${libraries} ${whole_libraries})
endif()
