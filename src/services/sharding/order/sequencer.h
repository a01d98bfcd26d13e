// Sequencer: the work of the root's leader. It counts revisions in memory, stamps the root's entries,
// answers the gates, and says what *now* is. It also makes the first shards, trims the feeds, moves
// the horizon, and raises NOSPACE when all shards together exceed the store's quota.
//
// Every copy of the root has one. One that does not lead, or has no revisions yet, answers Refusal::kStale, as a ShardGate does.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/time.h"

namespace cairn::sharding {

class Sequencer {
 public:
  using Done = absl::AnyInvocable<void(Result<std::string>)>;

  virtual ~Sequencer() = default;

  // As Replica::Propose, with a stamp if the command needs one. Such a one has no deadline. After Ok, the root's mvcc::Store has the stamp's revision while `done` runs.
  virtual void Propose(std::string_view command, env::Time deadline, Done done) = 0;
  // The last revision handed out, if this member leads. Else that of the last stamped entry. It may
  // be old, so use it only for headers and reports.
  virtual int64_t revision() const = 0;
};

// For member::NewStore::origin of a root, whose `shards` must be one more than the keys. These must
// rise and not be empty. A root without an origin makes no shards by itself.
std::string OriginOf(std::span<const std::string> split_at);

}  // namespace cairn::sharding
