# The service, as the process sees it.
cairn_library(sharding_service SOURCES service.cc DEPS cairn_sharding_gateway cairn_sharding_reshard cairn_etcd_service)
