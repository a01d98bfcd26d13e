// Copies: serves kAskCopyCall, and keeps this member's RevisionTimes. Use it on the first group's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/operations/past/copy_calls.h"
#include "src/services/frontend/service.h"

namespace cairn::past {

class Copies {
 public:
  explicit Copies(const frontend::Process& process);
  Copies(const Copies&) = delete;
  Copies& operator=(const Copies&) = delete;
  // Writes the times.
  ~Copies();

  // `viewer` has no value for root. PermissionDenied tells nothing of what exists.
  env::Routine<Result<Permit>> PermitFor(Name name, std::optional<Viewer> viewer);

 private:
  env::Routine<CopyReply> Ask(CopyQuery query);
  env::Routine<CopyReply> AskOwn(CopyQuery query);
  void Sample();
  void Save();

  const env::Env env_;
  member::HostView& host_;
  router::EtcdFrontEnd& clients_;
  const std::string path_;
  RevisionTimes times_;
  NodeId last_helper_;  // is asked first, so that a dead member delays only one call
  bool sampling_ = false, saving_ = false, has_notes_ = false;
  std::unique_ptr<env::Worker> worker_;  // made for the first write
  env::Timer sample_timer_, save_timer_;
};

}  // namespace cairn::past
