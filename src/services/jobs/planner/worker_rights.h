// WorkerRights: tells the members what is a worker's own (objects::WorkerQuery).
//
// A new leader learns the attempts from the workers. So each attempt is signed for its worker's token,
// and nobody can claim a task that it was not given.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/services/jobs/planner/planner.h"

namespace cairn::jobs {

// One for each copy of the store.
class WorkerRights {
 public:
  // `bytes` begin with the query's kind.
  void OnQuery(Planner& planner, std::string_view bytes, QueryAnswer answer);

 private:
  objects::pb::Tokens tokens_;
  uint64_t version_ = 0;  // of those
};

}  // namespace cairn::jobs
