// Compaction: the body of Kind::kCompact. Leaders propose it for every kind of store, and etcd's
// clients send the same bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/proto.h"
#include "src/store/command/command.h"

namespace cairn::command {

struct Compaction {
  static constexpr uint32_t kRevisionField = 1, kPhysicalField = 2;

  int64_t revision = 0;
  bool physical = false;  // the files must drop the hidden versions now
};

inline std::string CompactionCommand(int64_t revision) {
  std::string command(1, static_cast<char>(Kind::kCompact));
  ProtoWriter(&command).Int64(Compaction::kRevisionField, revision);
  return command;
}

inline std::optional<Compaction> DecodeCompaction(std::string_view body) {
  Compaction compaction;
  ProtoReader reader(body);
  while (reader.Next()) {
    if (reader.key() == ProtoKey(Compaction::kRevisionField, ProtoType::kVarint)) {
      compaction.revision = reader.int64();
    } else if (reader.key() == ProtoKey(Compaction::kPhysicalField, ProtoType::kVarint)) {
      compaction.physical = reader.boolean();
    }
  }
  return reader.ok() ? std::optional(compaction) : std::nullopt;
}

}  // namespace cairn::command
