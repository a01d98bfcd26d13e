# `cairn member`, and the verbs of `cairn store` for repairs.
cairn_library(etcd_members SOURCES member_command.cc DEPS cairn_etcd_client cairn_monitor)
