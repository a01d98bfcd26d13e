# docs/internals/fuzzing.md
set(targets archive.cc bbolt.cc certificate.cc config.cc etcd_log.cc http.cc json.cc jute.cc jwt.cc log.cc peer.cc
  protobuf.cc sasl.cc zookeeper_files.cc)
set(libraries cairn_alarm cairn_auth_credentials cairn_bolt cairn_boost_json cairn_env_sim cairn_http cairn_lease
  cairn_proto cairn_transport cairn_wal cairn_zookeeper_backup)

if(NOT CAIRN_SANITIZE MATCHES fuzzer)
  cairn_test(fuzz_test SOURCES ${targets} replay_test.cc
    DEPS ${libraries} cairn_archive cairn_conversion cairn_etcd_json cairn_zookeeper_api cairn_zookeeper_client)
  return()
endif()

add_executable(cairn-fuzz main.cc ${targets})
target_link_libraries(cairn-fuzz PRIVATE ${libraries} cairn_flags absl::btree OpenSSL::SSL yaml-cpp)
target_link_options(cairn-fuzz PRIVATE -fsanitize=fuzzer -fuse-ld=lld -Wl,--gc-sections)
# The search should not follow branches in these.
target_compile_options(cairn_proto PRIVATE -O0 -g0 -fno-sanitize=all)
foreach(library cairn_alarm cairn_env_sim cairn_lease cairn_mvcc)
  target_compile_options(${library} PRIVATE -fno-sanitize=all)
endforeach()

# The libraries of these parsers need nearly the whole server. So only their files are compiled, and the linker drops
# the functions that no target calls. If it misses a symbol, add that file here.
function(cairn_fuzzed_files name)
  list(TRANSFORM ARGN PREPEND ../src/)
  cairn_library(fuzzed_${name} SOURCES ${ARGN} DEPS cairn_proto)
  target_compile_options(cairn_fuzzed_${name} PRIVATE -ffunction-sections -fdata-sections)
  target_link_libraries(cairn-fuzz PRIVATE $<TARGET_OBJECTS:cairn_fuzzed_${name}>)
  add_dependencies(cairn-fuzz cairn_fuzzed_${name})
endfunction()

cairn_fuzzed_files(settings config/config.cc config/flag_table.cc config/flags.cc config/log_flags.cc
  config/login_flags.cc config/tls_flags.cc config/zookeeper_flags.cc member/log_folder.cc placement/store_map.cc)
cairn_fuzzed_files(archive archive/file.cc archive/state.cc)
cairn_fuzzed_files(tls tls/ciphers.cc tls/host_names.cc tls/pem.cc tls/self_signed.cc tls/subject.cc)
cairn_fuzzed_files(config config/config_file.cc config/jaas.cc config/plain_text.cc config/properties.cc
  config/settings_kind.cc config/values.cc config/zoo_cfg.cc config/zoo_cfg_access.cc config/zoo_cfg_keys.cc
  config/zoo_cfg_servers.cc)
cairn_fuzzed_files(json etcd/json/json_codec.cc etcd/json/json_decoder.cc)
cairn_fuzzed_files(etcd etcd/backup/records.cc etcd/state/guard.cc etcd/state/requests.cc server/etcd_log.cc)
cairn_fuzzed_files(peer membership/introduction.cc membership/member.cc membership/url.cc raft/codec.cc
  raft/conf_change/conf_change.cc raft/entries.cc replica/forward.cc replica/lost_entry_frames.cc
  replica/query_frames.cc snapshot/snapshot.cc witness/frames.cc)
cairn_fuzzed_files(zookeeper zookeeper/api/authentication.cc zookeeper/api/inbox.cc zookeeper/client/calls.cc)
cairn_fuzzed_files(tree zookeeper/api/child_lists.cc zookeeper/api/long_reads.cc zookeeper/api/reads.cc
  zookeeper/api/reconfig.cc zookeeper/api/watch_table.cc zookeeper/machine/commands.cc zookeeper/machine/ensemble.cc
  zookeeper/machine/machine.cc zookeeper/machine/requests_job.cc zookeeper/machine/sessions.cc
  zookeeper/machine/state.cc)
cairn_fuzzed_files(applier apply/applier.cc apply/common_commands.cc frontend/sliced_work.cc membership/cluster.cc)
