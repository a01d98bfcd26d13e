// The transactions in ZooKeeper's logs. docs/reference/formats/backup.md has their layout.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

// What a transaction does to one node. It tells the outcome, so nothing is left to check.
struct NodeChange {
  enum class Kind : uint8_t { kCreate, kDelete, kSetData, kSetAcl };

  Kind kind = Kind::kDelete;
  std::string_view path{};  // begins with a slash
  Data data{};
  std::string_view acl{};
  int64_t owner = 0;  // of a new node; see stored_owner.h
  // The new version or aversion. For a new node: how many children its parent has ever had.
  int32_t version = 0;
};

struct Transaction {
  int64_t zxid = 0;
  int64_t time_ms = 0;
  std::vector<NodeChange> changes{};        // none if it has failed
  std::optional<int64_t> closed_session{};  // its ephemeral nodes go, after the changes
  std::optional<int64_t> digest{};          // of the whole tree after it
};

// `bytes` are a record without its frame, and the views point into them. Nothing if they are no
// transaction that ZooKeeper 3.4 to 3.9 writes.
std::optional<Transaction> ParseTransaction(std::string_view bytes);

}  // namespace cairn::zookeeper
