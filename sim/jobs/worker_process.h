// WorkerProcess: a real worker with a real link to the store. Its programs are the functions of the
// plans, and a tap shows what it tells the store.
#pragma once

#include <functional>
#include <memory>

#include "sim/jobs/submitter.h"
#include "src/objects/remote/remote.h"
#include "src/services/jobs/worker/worker.h"

namespace cairn::sim::batch {

inline constexpr std::string_view kScratchFolder = "/scratch";

class WorkerProcess {
 public:
  struct Tap {
    // It begins to read a split, gets orders, or sends a report.
    std::function<void()> on_step;
    std::function<void(const jobspb::Report&, jobspb::Reply::Verdict)> on_verdict;
    std::function<void(const jobspb::Beat&)> on_beat;
  };

  // It crashes `process` if its disk does not let it start.
  WorkerProcess(env::sim::Process& process, Shared& shared, const objects::RemoteOptions& remote,
                uint32_t slots, uint64_t memory_bytes, Tap tap);
  ~WorkerProcess();

  // As after SIGTERM.
  void Leave();

 private:
  class TappedClient;

  Result<std::unique_ptr<jobs::AttemptPrograms>> MakePrograms(const jobs::AttemptSetup& setup);

  env::sim::Process& process_;
  Shared& shared_;
  std::unique_ptr<objects::Remote> remote_;
  objects::DataNode server_;
  std::unique_ptr<TappedClient> client_;
  std::unique_ptr<jobs::Worker> worker_;
};

}  // namespace cairn::sim::batch
