// RestoreCall: serves calls::kRestore. It writes a step's bytes to the disks, and then proposes the step.
#pragma once

#include <cstdint>

#include "src/env/loops.h"
#include "src/objects/node/node.h"
#include "src/services/frontend/call_table.h"
#include "src/services/objects/calls.h"

namespace cairn::s3 {

// Use it on the loop of the store `files`. `writes`: the node has a Writer.
class RestoreCall {
 public:
  RestoreCall(objects::Node& node, bool writes, frontend::CallTable& table)
      : node_(node), writes_(writes) {
    table.Add(objects::calls::kRestore, this, &RestoreCall::Serve);
  }
  // Its steps belong to the data loop.
  ~RestoreCall() { node_.Stop(); }

 private:
  using Reply = Result<catalogpb::WriteReply>;

  env::Routine<Reply> Serve(const frontend::Incoming<objects::calls::kRestore>& call);
  // These two run on the data loop.
  env::Routine<> Run(catalogpb::Write write, env::Reply<Reply> back);
  env::Routine<Reply> Write(catalogpb::Write& write);

  objects::Node& node_;
  const bool writes_;
  uint64_t last_number_ = 0;
  size_t open_steps_ = 0;
  env::RoutineSet<uint64_t> steps_;
};

}  // namespace cairn::s3
