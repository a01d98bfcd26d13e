// RestoreCall: serves calls::kRestore. It writes a step's bytes to the disks, and then proposes the step.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/objects/node/node.h"
#include "src/services/common/service.h"

namespace cairn::s3 {

// Use it on the main loop. `writes`: the node has a Writer.
class RestoreCall {
 public:
  RestoreCall(env::Executor& main, objects::Node& node, bool writes)
      : main_(main), node_(node), writes_(writes) {}
  // Its steps belong to the data loop.
  ~RestoreCall() { node_.Stop(); }

  frontend::RootCall AsRootCall();

 private:
  Status Begin(std::string_view request, const frontend::RootCall::Answer& answer);
  // These two run on the data loop.
  env::Routine<> Run(uint64_t number, catalogpb::Write write);
  env::Routine<Result<catalogpb::WriteReply>> Write(catalogpb::Write& write);

  env::Executor& main_;
  objects::Node& node_;
  const bool writes_;
  uint64_t last_number_ = 0;
  std::map<uint64_t, frontend::RootCall::Answer> answers_;
  env::RoutineSet<uint64_t> steps_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3
