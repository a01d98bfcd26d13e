# etcd's own database: what it holds, and how a member's state becomes one.
cairn_library(etcd_backup
  SOURCES backups.cc bucket_records.cc database.cc records.cc revision_order.cc
  DEPS cairn_alarm cairn_auth cairn_bolt cairn_lease cairn_mvcc cairn_proto cairn_base OpenSSL::Crypto)

cairn_test(etcd_backup_test
  SOURCES database_test.cc records_test.cc revision_order_test.cc
  DEPS cairn_etcd_backup cairn_env_sim)
