# Leases and locks, as a client of a cluster has them.
cairn_library(primary SOURCES claim.cc lease.cc lock.cc store.cc DEPS cairn_grpc_client cairn_proto absl::str_format)

add_subdirectory(pair)
add_subdirectory(wiring)
