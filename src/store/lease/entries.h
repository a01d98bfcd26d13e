// Log entries about leases that the leader proposes on its own.
// docs/reference/formats/records.md#commands, "Leases", is the specification.
//
// Both kinds name the term in which they were decided. An entry of any other term changes nothing.
// A leader decides by its own clock, and the next leader has since promised more time to clients.
//
// Both kinds also name the entry up to which the leader had applied the log when it decided. The
// decision covers only leases that existed then. If an id was free and has been granted again
// since, the new lease has its own time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"

namespace cairn::lease {

enum class EntryKind : uint8_t { kExpire, kCheckpoint };

// These leases have expired.
struct Expire {
  Term term;
  LogIndex decided_at;
  std::vector<int64_t> ids;
};

// These leases had this much time left.
struct Checkpoint {
  struct Item {
    int64_t id = 0;
    int64_t remaining = 0;  // seconds; 0: the whole TTL
  };
  Term term;
  LogIndex decided_at;
  std::vector<Item> items;
};

std::string Encode(const Expire& expire);
std::string Encode(const Checkpoint& checkpoint);
// Decoding returns nothing for malformed bytes.
std::optional<Expire> DecodeExpire(std::string_view body);
std::optional<Checkpoint> DecodeCheckpoint(std::string_view body);

}  // namespace cairn::lease
