// Small pieces of the formats, for the sources of this folder.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/wire.h"
#include "src/store/command/command.h"

namespace cairn::sharding::coding {

// A command without its body yet.
inline std::string Begin(command::Kind kind) { return {static_cast<char>(kind)}; }
// `command` must not be empty.
inline command::Kind KindOf(std::string_view command) {
  return command::Kind{static_cast<uint8_t>(command[0])};
}

// Revisions and ids of leases.
inline void PutNumber(WireWriter& to, int64_t number) { to.Varint(static_cast<uint64_t>(number)); }
inline int64_t GetNumber(WireReader& from) { return static_cast<int64_t>(from.Varint()); }

inline void PutNumbers(WireWriter& to, std::span<const int64_t> numbers) {
  to.Varint(numbers.size());
  for (const int64_t number : numbers) PutNumber(to, number);
}
inline std::vector<int64_t> GetNumbers(WireReader& from) {
  std::vector<int64_t> numbers;
  for (uint64_t left = from.Varint(); left > 0 && from.ok(); --left) {
    numbers.push_back(GetNumber(from));
  }
  return numbers;
}

// The key of a record, so that records sort by their numbers.
inline std::string NumberedKey(std::string_view prefix, uint64_t number) {
  std::string key(prefix);
  WireWriter(&key).U64(__builtin_bswap64(number));
  return key;
}

inline Status Damaged(std::string_view record) {
  return {StatusCode::kDataLoss, "the record of " + std::string(record) + " cannot be read"};
}

}  // namespace cairn::sharding::coding
