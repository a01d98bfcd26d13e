# The member's end of `cairn objects check`. The simulator runs it under faults, and s3_growth_test.py on real damage.
cairn_library(objects_check
  SOURCES checks.cc orphan_check.cc owner_check.cc
  DEPS cairn_objects_catalog cairn_objects_manager cairn_disks_proto)

cairn_test(objects_check_test SOURCES orphan_check_test.cc DEPS cairn_objects_check cairn_env_sim)
