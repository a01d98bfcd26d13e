// Random small jobs, and the plain reference that says what their output must be. The library
// cairn_jobs_testing has these and FunctionPrograms, and needs no GoogleTest.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/services/jobs/core/task.h"
#include "src/services/jobs/core/testing/function_programs.h"

namespace cairn::jobs {

struct RandomJob {
  // For MakeSpec. The paths of the input and the output are the caller's to add.
  std::map<std::string, std::string> properties;
  // Names without a folder, and contents. There are 1 to 3 files, and at most about 12 splits.
  std::map<std::string, std::string> files;
  // The mapper, combiner and reducer. A mapper that is a program counts its lines in the counter
  // "lines" of the group "test".
  ProgramFunction programs;
  Buffers buffers;  // tiny, so that tasks spill and merge in several passes
};

RandomJob MakeRandomJob(Random& random);

struct JobOutput {
  std::map<std::string, std::string> parts;  // by name; without _SUCCESS
  int64_t input_records = 0;                 // the value of counter::kMapInput
};

// `spec` is made of the job's properties.
JobOutput ReferenceOutput(const Spec& spec, const RandomJob& job);

}  // namespace cairn::jobs
