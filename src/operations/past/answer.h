// Answers one PastQuery: it chooses the origin, and reads the name's Tree there. A member runs this for
// commands and for the console. With --repository, the command runs it itself. It blocks.
#pragma once

#include <functional>

#include "src/operations/past/backups.h"
#include "src/operations/past/running.h"

namespace cairn::past {

struct Places {
  const RunningStores* running = nullptr;  // may be null unless the permit has a live group
  // Called only if the answer needs backups, and perhaps several times. Null: there are none.
  std::function<Result<Backups*>()> backups = [] { return nullptr; };
};

// NotFound names the nearest times at which the name exists.
Result<PastReply> AnswerQuery(const Places& places, const PastQuery& query, const Name& name,
                              const Permit& permit);

}  // namespace cairn::past
