// Keeper: a client that stores objects, deletes some, and now and then reads one back.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/checkers/violations.h"
#include "sim/objects/caller.h"
#include "sim/options.h"

namespace cairn::sim::fleet {

// Destroy it only with its process.
class Keeper {
 public:
  Keeper(env::sim::Process& process, const RunOptions& options, Violations& violations);

  void Stop() { working_ = false; }
  // After Stop, on its process. It repeats each read until that succeeds.
  void ReadAll();
  bool idle() const { return idle_; }
  size_t kept() const { return kept_.size(); }

 private:
  struct Object {
    std::string key;
    std::string bytes;
  };

  void Next();
  void Call(const char* method, const Object& object, bucket::Caller::Answered answered);

  env::sim::Process& process_;
  const RunOptions& options_;
  Violations& violations_;
  bucket::Caller caller_;
  std::vector<Object> kept_;  // acknowledged, and not deleted
  uint64_t puts_ = 0;
  size_t unread_ = 0;
  bool working_ = true, idle_ = false;
};

}  // namespace cairn::sim::fleet
