// The planner's answers to users and the status page.
#pragma once

#include <cstdint>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/planner/board.h"
#include "src/services/jobs/planner/crew.h"

namespace cairn::jobs {

// Without trouble, counters and warnings.
jobspb::JobInfo InfoOf(const jobspb::Job& record, const Board& board, const Crew& crew);
// It judges the caller. An error comes from the store's files.
Result<jobspb::Answer> AnswerInquiry(const jobspb::Inquiry& inquiry, const Board& board,
                                     const Crew& crew, mvcc::Store& store);

}  // namespace cairn::jobs
