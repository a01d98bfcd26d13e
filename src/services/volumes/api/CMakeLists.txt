# Serves the sessions of one volume.
cairn_library(volumes_api SOURCES duties.cc history_ages.cc pending_commits.cc recent_writers.cc session_stream.cc
    volume_api.cc writer_queue.cc
  DEPS cairn_background cairn_volumes_state cairn_etcd_api cairn_frontend cairn_traffic)

# One program for the members' side, because each costs the time of a link.
cairn_test(volumes_api_test
  SOURCES ../format/format_test.cc ../state/formats_test.cc ../state/machine_test.cc history_ages_test.cc
    pending_commits_test.cc recent_writers_test.cc writer_queue_test.cc
  DEPS cairn_volumes_api cairn_env_sim)
