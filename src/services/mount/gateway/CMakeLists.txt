# The mount port: connections and bytes on the data loops, sessions on their stores' loops.
cairn_library(mount_gateway
  SOURCES coordinator.cc data_loops.cc intake.cc item_names.cc link_traffic.cc mount_audit.cc port.cc reads.cc
    session_link.cc snapshot_reads.cc transfers.cc
  DEPS cairn_frontend cairn_mount_machine cairn_mount_wire cairn_objects_client cairn_member cairn_traffic)
