// The flags of `cairn worker`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/services/jobs/sandbox/sandbox.h"
#include "src/services/objects/external_client.h"

namespace cairn::jobs {

// A number that is 0, or a text that is empty, was not given.
struct WorkerFlags {
  bool check = false;
  std::string token;  // its file; given unless `check` is set
  std::string scratch;
  uint32_t slots = 0;
  uint64_t max_memory = 0;
  uint64_t max_disk = 0;
  env::seconds lost_after{0};
  objects::ExternalClientFlags port;
  SandboxOptions sandbox;
};

std::vector<frontend::FlagGroup> WorkerFlagGroups();
// InvalidArgument has one line that says what to do.
Result<WorkerFlags> ReadWorkerFlags(env::FileSystem& files, const frontend::Invocation& call);

}  // namespace cairn::jobs
