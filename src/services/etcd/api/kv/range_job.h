// Answers Range and RangeStream requests that do not fit into one slice. The work continues slice
// by slice, at the pace of the client that reads it. See src/services/etcd/state/range/range_answer.h.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/time.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/held_request.h"
#include "src/services/etcd/api/calls/stream_caller.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/frontend/freshness.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Shared by all of these jobs. The references must outlive them.
struct RangeJobs {
  mvcc::Store& store;
  const ThisMember& member;
  const ReadFailures& failures;
  const Callers& callers;
  env::Duration reader_timeout;  // Limits::reader_timeout
  std::shared_ptr<frontend::SliceQueue> slices;
  // For sorting, waiting requests, and answers that are kept whole.
  std::shared_ptr<IndexBudget> budget;
};

// Answers a Range over more than one key. If the first slice completes the answer, it is sent
// immediately. Otherwise it is sent later, in pieces if it is large. The call must not have ended.
// False: the call must wait for room, and nothing of the answer is kept. See WhenRoom.
bool AnswerRangeInSlices(const RangeJobs& jobs, const RangeRequest& request, http::UnaryCall& call);

// Handles a call of RangeStream. `jobs` must outlive it.
std::unique_ptr<http::StreamHandler> NewRangeStream(frontend::Freshness& freshness,
                                                    const RangeJobs& jobs, StreamCaller caller,
                                                    env::Time deadline, http::StreamCall call);

}  // namespace cairn::etcd
