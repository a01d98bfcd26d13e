// Questions that members ask the leader about leases (Replica::AskLeader), and its answers.
// docs/reference/formats/wire.md#leases is the specification.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/store/command/query_kind.h"

namespace cairn::lease {

struct Query {
  command::QueryKind kind = command::QueryKind::kNothing;
  int64_t id = 0;
};

struct TimeToLive {
  int64_t granted = 0;    // 0: there is no such lease
  int64_t remaining = 0;  // whole seconds
};

std::string Encode(const Query& query);
// Nothing if the bytes are not a question about leases.
std::optional<Query> DecodeQuery(std::string_view bytes);

std::string EncodeKeepAliveAnswer(int64_t ttl);
// Nothing if the bytes are not such an answer. 0: there is no such lease.
std::optional<int64_t> DecodeKeepAliveAnswer(std::string_view bytes);

std::string Encode(const TimeToLive& answer);
std::optional<TimeToLive> DecodeTimeToLive(std::string_view bytes);

}  // namespace cairn::lease
