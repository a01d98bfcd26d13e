// Joins a Worker to a Sandbox.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/sandbox/sandbox.h"
#include "src/services/jobs/worker/worker.h"

namespace cairn::jobs {

// For WorkerOptions::make_programs. `files` are the real ones. The sandbox outlives the result.
Result<std::unique_ptr<AttemptPrograms>> MakeSandboxedPrograms(const Sandbox& sandbox,
                                                               env::FileSystem& files,
                                                               const AttemptSetup& setup);

}  // namespace cairn::jobs
