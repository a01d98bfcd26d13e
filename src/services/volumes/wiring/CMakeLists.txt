# Puts volumes on a member. The simulator runs this too.
cairn_library(volumes_wiring SOURCES store_kind.cc DEPS cairn_volumes_api cairn_router)

# The service, as the process sees it.
cairn_library(volumes_service
  SOURCES service.cc
  DEPS cairn_volumes_link cairn_volumes_wiring cairn_etcd_service
    cairn_console)
