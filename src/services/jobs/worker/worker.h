// Worker: runs the tasks of jobs, without the process around it. It takes attempts from the planner
// under its writer's session, and serves its map files to other workers. Use it on the writer's
// loop. Each slot has a thread of its own, and one more thread writes and reads the files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"
#include "src/env/time.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/chain/port.h"
#include "src/objects/client/writer.h"
#include "src/services/jobs/core/task.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/spec/variables.h"

namespace cairn::jobs {

// Describes the programs of an attempt, and lives as long as that. `spec` stays for the whole job.
struct AttemptSetup {
  const Spec& spec;
  TaskIdentity task;
  // Empty, and theirs alone. The task's own files are elsewhere. The worker removes it afterwards.
  std::string folder;
  // Spec::shipped, with the paths of local copies. Other attempts share these, so never change them.
  std::vector<Shipped> shipped;
  const Progress& progress;
  // It exists, and all attempts of the job on this worker share it. It is removed after the last.
  std::string job_folder;
  // Says how much of the disk `folder` now takes, or a path in `job_folder`. After an error, the
  // programs must fail with it.
  std::function<Status(const std::string& path, uint64_t bytes)> charge;
};

class AttemptPrograms : public Programs {
 public:
  // The end of what the attempt's programs have written to stderr. Asked after the task has ended.
  virtual std::string Stderr() const = 0;
  // The last `reporter:status:`. The loop asks for it while the task runs on its thread.
  virtual std::string ReportedStatus() const = 0;

  // After an attempt has succeeded: ends and removes all that its programs have left. False: that is
  // not certain, so they serve no other attempt.
  [[nodiscard]] virtual bool Reset() = 0;
  // After Reset: they now belong to this attempt, which has the same job, folder and limits.
  virtual void Continue(const AttemptSetup& setup) = 0;
};

// Runs on the slot's thread, and may block. The result is destroyed there too. An error fails the
// attempt. It is not called if the task has no Step::Kind::kProgram, or if the slot has kept the
// programs of its last attempt.
using MakePrograms = std::function<Result<std::unique_ptr<AttemptPrograms>>(const AttemptSetup&)>;

struct WorkerOptions {
  std::string name{};    // for the status page
  std::string folder{};  // it is locked; what an earlier worker has left there is removed
  uint32_t slots = 1;
  uint64_t memory_bytes = UINT64_MAX;  // for the TaskMemory of all attempts; not 0
  // For all that is in `folder`. 0: no limit but the disk.
  uint64_t disk_bytes = 0;
  // An attempt fails before it leaves less free space. At most a twentieth of the disk is kept free.
  uint64_t free_bytes = uint64_t{1} << 30;
  MakePrograms make_programs{};
  // Removes a folder in which programs have worked. It must not follow symbolic links, and must cope
  // with any permissions. Any thread calls it. Null: env::RemoveTree, which is for the simulator.
  std::function<Status(const std::string& path)> remove_tree{};

  Buffers buffers{};  // all workers of a cluster must have the same
  // How long a transfer is tried again. Then the attempt fails, or the map file counts as lost.
  env::Duration timeout = env::seconds(10);
  env::Duration retry = env::milliseconds(100);
};

class Worker {
 public:
  // `server` is on `port`, has no disks, and listens. All three outlive the worker. Unavailable:
  // another process has the folder.
  static Result<std::unique_ptr<Worker>> Make(const objects::Writer& writer, objects::Port& port,
                                              objects::DataNode& server, WorkerOptions options);
  // Cancels the attempts, waits for their threads, and empties the folder.
  virtual ~Worker() = default;

  // It takes no task before the first call. `address`: how other workers reach `server`. `near`:
  // objects::Contact::near.
  virtual void SetPlace(env::Address address, std::string near) = 0;
  virtual size_t running() const = 0;  // attempts
  // Cancels the attempts and tells the planner, so that others take over at once. `done` runs when
  // the planner has answered, or has failed to. It may destroy the worker.
  virtual void Leave(env::Task done) = 0;
};

}  // namespace cairn::jobs
