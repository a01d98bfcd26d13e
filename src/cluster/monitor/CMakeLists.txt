# The report of the cluster, for `cairn status` and the status page.
cairn_library(monitor
  SOURCES background.cc backups.cc certificates.cc contacts.cc diagnosis.cc evidence.cc history.cc journal.cc json.cc
    logs.cc monitor.cc objects.cc promises.cc risk_log.cc risks.cc room.cc screen.cc service_rows.cc shards.cc site.cc
    store_ports.cc stores.cc survey.cc verdicts.cc words.cc
  DEPS cairn_base cairn_proto cairn_raft_proto cairn_url absl::strings)

cairn_test(monitor_test SOURCES causes_test.cc
    background_test.cc logs_test.cc monitor_test.cc objects_test.cc risks_test.cc service_rows_test.cc stores_test.cc
    verdicts_test.cc
  DEPS cairn_monitor)
