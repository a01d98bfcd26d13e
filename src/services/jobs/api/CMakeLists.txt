# /_cairn/jobs on S3's gateway.
cairn_library(jobs_api
  SOURCES answers.cc api.cc object_tree.cc submitter.cc
  DEPS cairn_jobs_core cairn_jobs_records cairn_s3_gateway)
