# `cairn witness`: the witness with its directory, its first start, health and metrics.
cairn_library(witness_process SOURCES directory.cc process.cc DEPS cairn_witness cairn_server)
