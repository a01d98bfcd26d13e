# The state machine of a volume: what its commands do, as a function of the log alone.
cairn_library(volumes_state SOURCES commands.cc history.cc machine.cc records.cc
  DEPS cairn_volumes_format cairn_etcd_state)
