# What a member does for the sessions of one volume.
cairn_library(volumes_api SOURCES duties.cc session_stream.cc volume_api.cc writer_queue.cc
  DEPS cairn_volumes_state cairn_etcd_api cairn_frontend)
