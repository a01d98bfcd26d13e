// The first byte of each query to the leader (Replica::AskLeader). Members of different versions
// exchange queries, so a number never gets a second meaning.
#pragma once

#include <cstdint>

namespace cairn::command {

enum class QueryKind : uint8_t {
  // src/store/lease/query.h
  kNothing = 0,    // answered with nothing; tells a new leader that it is confirmed
  kKeepAlive = 1,  // restart the lease's time
  kTimeToLive = 2,
  // src/cluster/leader/comparison_question.h
  kComparison = 3,
};

}  // namespace cairn::command
