# Puts the object store on a member. The simulator runs this too.
cairn_library(objects_node
  SOURCES data_loop.cc loop_group.cc node.cc own_disks.cc removal.cc standalone_node.cc store_kind.cc
  DEPS cairn_objects_catalog cairn_objects_chain cairn_objects_check cairn_objects_client cairn_objects_disk
    cairn_objects_backup cairn_objects_manager cairn_objects_remote cairn_service_store cairn_tls)

cairn_test(objects_node_test SOURCES node_test.cc ../backup/block_calls_test.cc ../remote/remote_test.cc
  loops_test.cc ../backup/refill_plan_test.cc
  DEPS cairn_objects_node cairn_etcd_kind cairn_proto cairn_env_sim)
