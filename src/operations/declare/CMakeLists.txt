# What `cairn apply` and `cairn standalone` read, and how they bring a cluster to it.
cairn_library(declare
  SOURCES apply.cc chains.cc declaration.cc facts.cc minio_variables.cc plan.cc plan_contents.cc plan_objects.cc
    plan_stores.cc plan_users.cc yaml_reader.cc
    apply_command.cc
  DEPS cairn_boost_json cairn_users cairn_placement cairn_s3_service cairn_settings
    cairn_common_operations cairn_mount_service)
cairn_test(declare_test SOURCES chains_test.cc declaration_test.cc plan_test.cc DEPS cairn_declare)
