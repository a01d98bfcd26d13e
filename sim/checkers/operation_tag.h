// Operation tag: shows which operation of the history a command in the log belongs to. It is an
// unknown field at the end of the message, so parsers skip it.
#pragma once

#include <cstddef>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "src/store/command/command.h"

namespace cairn::sim {

// Field 1000, fixed64.
inline constexpr std::string_view kOperationField = "\xc1\x3e";

inline void TagOperation(size_t number, std::string* message) {
  message->append(kOperationField);
  message->append(reinterpret_cast<const char*>(&number), sizeof number);
}

// Returns nothing if no client of the run made this command.
inline std::optional<size_t> TaggedOperation(std::string_view command) {
  constexpr size_t kBytes = kOperationField.size() + sizeof(size_t);
  if (command.size() < kBytes) return {};
  // These are not protobuf. Their end, an index and a lease's id, can look like a tag.
  const command::Kind kind{static_cast<uint8_t>(command[0])};
  if (kind == command::Kind::kLeaseExpire || kind == command::Kind::kLeaseCheckpoint) return {};
  const std::string_view field = command.substr(command.size() - kBytes);
  if (!field.starts_with(kOperationField)) return {};
  size_t number = 0;
  std::memcpy(&number, field.data() + kOperationField.size(), sizeof number);
  return number;
}

}  // namespace cairn::sim
