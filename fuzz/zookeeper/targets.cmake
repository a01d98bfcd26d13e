# Included by ../CMakeLists.txt.
list(APPEND targets zookeeper/config.cc zookeeper/files.cc zookeeper/jute.cc zookeeper/sasl.cc)
list(APPEND libraries cairn_zookeeper_backup)
list(APPEND whole_libraries cairn_zookeeper_api cairn_zookeeper_client cairn_zookeeper_config)

cairn_fuzzed_files(zoo_cfg services/zookeeper/config/flag_table.cc services/zookeeper/config/jaas.cc
  services/zookeeper/config/properties.cc services/zookeeper/config/zoo_cfg.cc
  services/zookeeper/config/zoo_cfg_access.cc services/zookeeper/config/zoo_cfg_keys.cc
  services/zookeeper/config/zoo_cfg_servers.cc services/zookeeper/config/zookeeper_flags.cc)
cairn_fuzzed_files(zookeeper services/zookeeper/api/authentication.cc services/zookeeper/api/inbox.cc
  services/zookeeper/client/calls.cc)
cairn_fuzzed_files(tree services/zookeeper/api/child_lists.cc services/zookeeper/api/long_reads.cc
  services/zookeeper/api/reads.cc services/zookeeper/api/reconfig.cc services/zookeeper/api/watch_table.cc
  services/zookeeper/machine/commands.cc services/zookeeper/machine/ensemble.cc services/zookeeper/machine/machine.cc
  services/zookeeper/machine/requests_job.cc services/zookeeper/machine/sessions.cc
  services/zookeeper/machine/rights.cc services/zookeeper/machine/state.cc)
