# What the commands of ZooKeeper's store do.
cairn_library(zookeeper_machine
  SOURCES commands.cc ensemble.cc machine.cc requests_job.cc rights.cc sessions.cc state.cc
  DEPS cairn_zookeeper_tree cairn_apply cairn_alarm cairn_auth cairn_lease OpenSSL::Crypto)
