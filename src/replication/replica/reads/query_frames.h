// The frames of queries: questions that change nothing in the log and that only a leader can
// answer, such as keeping a lease alive. Format: docs/reference/formats/wire.md#raft-messages,
// "Questions to the leader".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/net/transport/transport.h"

namespace cairn::replica {

// Queries of one process. `incarnation` distinguishes it from the process before a restart.
struct QueryFrame {
  struct Query {
    uint64_t number = 0;
    std::string_view bytes;
  };
  GroupId group;
  uint64_t incarnation = 0;
  std::vector<Query> queries;
};

// The answers to it. An answer is bytes, or an error that is the answer. A leader that cannot
// answer sends nothing.
struct AnswerFrame {
  struct Answer {
    uint64_t number = 0;
    StatusCode code = StatusCode::kOk;
    std::string_view bytes;  // the answer, or the error's message
  };
  GroupId group;
  uint64_t incarnation = 0;
  std::vector<Answer> answers;
};

// Queries, or answers, in one frame; more go in the next.
inline constexpr size_t kMaxQueryFrameBytes = 256 << 10;
// Sends it. Large frames take the bulk channel, so that heartbeats never wait for them.
void SendQueryFrame(transport::Sender& sender, NodeId to, transport::Frame frame);

transport::Frame EncodeQueries(const QueryFrame& frame);
transport::Frame EncodeAnswers(const AnswerFrame& frame);
// The views point into `payload`. InvalidArgument if the bytes are not such a frame.
Result<QueryFrame> DecodeQueries(std::string_view payload);
Result<AnswerFrame> DecodeAnswers(std::string_view payload);

}  // namespace cairn::replica
