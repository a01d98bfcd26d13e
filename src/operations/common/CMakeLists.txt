# How tasks reach the running process, and how their commands reach a cluster.
cairn_library(common_operations
  SOURCES client_port.cc cluster_client.cc running_services.cc volume_history.cc
  DEPS cairn_config cairn_etcd_service cairn_grpc_client cairn_monitor cairn_pages cairn_router)
