# The members' end of proto/cairn/blocks.proto. Its test is part of objects_node_test.
cairn_library(objects_backup
  SOURCES block_calls.cc block_mover.cc block_reads.cc lacking.cc old_trash.cc refill.cc refill_plan.cc
  DEPS cairn_objects_catalog cairn_objects_chain cairn_objects_manager cairn_blocks_proto)
