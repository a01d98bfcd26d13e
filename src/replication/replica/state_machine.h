// StateMachine: applies the log's entries. Its state must be a deterministic function of the log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/check.h"
#include "src/base/status.h"
#include "src/raft/types.h"

namespace cairn::replica {

// The system record in which a state machine keeps the group's configuration as of its last entry
// (raft::conf_change::PutConfState). It exists once the configuration differs from the first one.
inline constexpr std::string_view kConfRecord = "conf";

class StateMachine {
 public:
  // The encoded answer for the client, or the definite error with which the command changed
  // nothing. nullopt: the command is not finished yet.
  using Reply = std::optional<Result<std::string>>;

  virtual ~StateMachine() = default;
  // Applies the command of entry `id`, which follows applied(). The reply is empty unless
  // `reply_wanted`.
  //
  // A command that takes longer than a slice of the loop (about 200 us) is unfinished when this
  // returns. Then `command` stays valid, and Continue is called in each turn, before anything else
  // is applied, until it returns the reply. Until then applied() and durable() do not count the
  // entry, and readers see the state without it. So after a crash the entry is either applied
  // completely, or applied again from its start.
  virtual Reply Apply(raft::EntryId id, std::string_view command, bool reply_wanted) = 0;
  virtual Reply Continue() = 0;
  // The same for an entry that changes the configuration to `conf`, which becomes durable with the
  // entry (kConfRecord). `command` may be empty. Always finishes in one call.
  virtual Result<std::string> ApplyConf(raft::EntryId id, const raft::ConfState& conf,
                                        std::string_view command, bool reply_wanted) = 0;
  // The command was appended to the log and will be applied if it is committed. The state machine
  // can already read the data that it will need from the disk.
  virtual void Expect(std::string_view /*command*/) {}
  // The entry holds no command (a no-op).
  virtual void Skip(raft::EntryId id) = 0;
  // The last entry applied in memory, and the last one that a restart would still have.
  virtual raft::EntryId applied() const = 0;
  virtual raft::EntryId durable() const = 0;
  // Advances durable() in the background.
  virtual void Flush() = 0;
  // The approximate size of a snapshot. A member that lacks more of the log than this gets a
  // snapshot.
  virtual uint64_t snapshot_bytes() const { return UINT64_MAX; }
  // Too much is applied that is not durable yet. Nothing more is applied until this is false again,
  // which also slows clients down.
  virtual bool overloaded() const = 0;

  // Asked at the leader: whether the command may share an entry with others. It must be quick to
  // apply, and all members must know batches.
  virtual bool MayBatch(std::string_view /*command*/) const { return false; }
  // Between these two, Apply gets each command of such an entry, all with its id and within one
  // turn. Each is visible once it has its reply. But applied() counts the entry only at the end, and
  // no part of it may become durable before.
  virtual void BeginBatch() { CHECK(false, "this state machine allows no batches"); }
  virtual void EndBatch(raft::EntryId /*id*/) {}
};

}  // namespace cairn::replica
