// The planner's answers to users and the status page.
#pragma once

#include <cstdint>

#include "proto/cairn/jobs.pb.h"
#include "src/objects/catalog/records.h"
#include "src/services/jobs/planner/task_table.h"
#include "src/services/jobs/planner/worker_table.h"

namespace cairn::jobs {

// Without trouble, counters and warnings.
jobspb::JobInfo InfoOf(const jobspb::Job& record, const TaskTable& task_table,
                       const WorkerTable& worker_table);
// It judges the caller. An error comes from the store's files.
Result<jobspb::Answer> AnswerInquiry(const jobspb::Inquiry& inquiry, const TaskTable& task_table,
                                     const WorkerTable& worker_table, mvcc::Store& store,
                                     const auth::Directory* directory);

}  // namespace cairn::jobs
