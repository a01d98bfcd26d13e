// The questions to the root's leader, and its answers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"

namespace cairn::sharding {

// No gate asks for more revisions at once.
inline constexpr uint32_t kMostTicketRevisions = 1 << 16;

// The state of a shard, as its leader tells it.
struct ShardReport {
  int64_t item = 0;  // the last one applied
  int64_t oldest_part = 0;
  uint64_t bytes = 0;
};

struct TicketQuestion {
  GroupId shard;
  // 0: the gate only listens. It is answered when there are items for it, or after a while.
  uint32_t count = 0;
  int64_t after = 0;  // the last item that the gate has proposed
  ShardReport report;
  std::vector<int64_t> leases;  // sorted
};
std::string Encode(const TicketQuestion& question);
std::optional<TicketQuestion> DecodeTicketQuestion(std::string_view bytes);

struct Ticket {
  // The first of the revisions. 0: none, because the gate listens or still lacks too many items.
  int64_t first = 0;
  // As in Stamp.
  int64_t item = 0;
  LogIndex root_index;
  std::vector<int64_t> leases;
  std::vector<std::string_view> items;  // commands for the shard's log
};
std::string Encode(const Ticket& ticket);
std::optional<Ticket> DecodeTicket(std::string_view bytes);

// The question for now is the version of the asker's list, as a varint.
struct NowAnswer {
  int64_t revision = 0;
  int64_t users_changed = 0;
  int64_t compacted = 0;
  std::string_view list;  // empty: the asker has it
  std::vector<int64_t> items;
};
std::string Encode(const NowAnswer& answer);
std::optional<NowAnswer> DecodeNowAnswer(std::string_view bytes);

std::string EncodeNumber(int64_t number);

}  // namespace cairn::sharding
