find_package(ZLIB REQUIRED)
find_library(BZIP2 bz2 REQUIRED)
find_library(LZ4 lz4 REQUIRED)
find_library(SNAPPY snappy REQUIRED)
find_library(ZSTD zstd REQUIRED)
cairn_library(jobs_core
  SOURCES aggregate.cc codec.cc context.cc counters.cc formats.cc input.cc keys.cc lines.cc map.cc map_file.cc
    map_output.cc merge.cc part.cc pipe.cc reduce.cc sampling.cc sorter.cc splits.cc
  DEPS cairn_jobs_spec cairn_env absl::strings ${ZLIB_LIBRARIES} ${BZIP2} ${LZ4} ${SNAPPY} ${ZSTD})
cairn_library(jobs_testing SOURCES testing/function_programs.cc testing/memory_job.cc testing/random_job.cc
  DEPS cairn_jobs_core)

cairn_test(jobs_core_test SOURCES codec_test.cc splits_test.cc task_test.cc vectors_test.cc DEPS cairn_jobs_testing)
