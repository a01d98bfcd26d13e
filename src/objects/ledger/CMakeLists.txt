# Where the bytes of objects are, and who needs them.
cairn_library(objects_ledger
  SOURCES absence.cc extent_table.cc ledger.cc list_table.cc losses.cc node_table.cc nodes.cc placement.cc records.cc
    segment_table.cc session_table.cc stripes.cc tokens.cc key_table.cc
    new_extent.cc following.cc
  DEPS cairn_objects_cipher cairn_objects_proto cairn_apply cairn_lease cairn_mvcc cairn_base)

cairn_test(objects_ledger_test SOURCES following_test.cc ledger_test.cc DEPS cairn_objects_ledger cairn_env_sim)
