# The map of stores, and the rules for where their copies go.
cairn_library(placement
  SOURCES map_commands.cc map_records.cc planner.cc store_map.cc
  DEPS cairn_membership cairn_version cairn_mvcc cairn_base)

cairn_test(placement_test SOURCES placement_test.cc DEPS cairn_placement cairn_env_sim)
