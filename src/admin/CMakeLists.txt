# What `cairn status`, `cairn store` and the status page ask.
cairn_library(admin
  SOURCES status_access.cc status_service.cc status_source.cc stores_service.cc
  DEPS cairn_etcd_wiring cairn_monitor cairn_offline)
