# `cairn import-zookeeper`.
cairn_library(zookeeper_import SOURCES copier.cc import.cc side.cc DEPS cairn_zookeeper_client)
