// The commands in the logs of a root and its shards (docs/reference/formats/records.md#shards).
// Here a *command* always includes its first byte, so it can go to Replica::Propose as it is.
//
// A command that needs a revision is *stamped*: the leader puts the revision and its term in front.
//
// clang-format off
//   group  stamped                                    as they are
//   root   etcd's revoke, expire, users, alarm and    etcd's lease grant and checkpoint;
//          compact; commit (parts.h); horizon;        reserve; trim
//          create; retire; all of a replacement
//   shard  etcd's put, delete and transaction;        items (feed.h); release (parts.h); import.h;
//          prepare (parts.h)                          an alarm that stops only this shard
// clang-format on
//
// etcd's commands are those of etcd::EncodeCommand, with user, fence and request id. The root has no
// keys, so it cannot judge a fence. Both groups also take etcd::ForgetRequestsCommand as it is.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/services/sharding/state/shards.h"
#include "src/store/command/command.h"

namespace cairn::sharding {

// The numbers 81 to 95 are free.
inline constexpr command::Kind kStamped{65};
inline constexpr command::Kind kItem{66};
inline constexpr command::Kind kPrepare{67};
inline constexpr command::Kind kRelease{68};
inline constexpr command::Kind kImport{69};
inline constexpr command::Kind kImportRequests{70};
inline constexpr command::Kind kReserve{71};
inline constexpr command::Kind kTrim{72};
inline constexpr command::Kind kCommit{73};
inline constexpr command::Kind kHorizon{74};
inline constexpr command::Kind kCreate{75};
inline constexpr command::Kind kReplace{76};
inline constexpr command::Kind kReplaceStep{77};
inline constexpr command::Kind kRetire{78};
inline constexpr command::Kind kConvert{79};  // conversion.h
inline constexpr command::Kind kEndLeases{80};

// ---- Refusals

// Errors that Cairn handles itself. The command has changed nothing.
enum class Refusal : uint8_t {
  kNone,  // another error, which is for the client
  // The stamp is of another term, its revision has passed, or an item before it is missing. The
  // leader, if it still is one, may stamp the command again.
  kStale,
  // A stored part is in the way. The command waits at the gate until a part ends.
  kBlocked,
  // The transaction must release its parts and try again, with its old age. A shard says so when
  // the part of an older transaction is in the way, and the root when it refuses a commit.
  kYield,
  // The shard does not own the keys, is sealed, or is not open yet. The gateway reads the list again.
  kMoved,
};
// The status survives any encoding that keeps its code, reason and message.
Status Refuse(Refusal refusal);
Refusal RefusalOf(const Status& status);

// ---- Stamps

struct Stamp {
  Term term;  // in which the leader drew the revision, or asked for it
  int64_t revision = 0;
  // The rest is only for shards, and comes with the ticket.
  int64_t item = 0;  // the revision of the last item in the shard's feed below `revision`
  // The last entry that the root had applied when it *drew* the ticket, not when it answered.
  LogIndex root_index = {};
  // Those of the command's leases (LeasesOf) that the root has. Ask about all of them: a shard may
  // still know a lease whose id has since ended and been granted again.
  std::vector<int64_t> leases = {};
};
// Replaces *to with the stamped command.
void EncodeStamped(const Stamp& stamp, std::string_view command, std::string* to);
struct Stamped {
  Stamp stamp;
  std::string_view command;  // not empty
};
std::optional<Stamped> DecodeStamped(std::string_view body);

// Appends the leases that the puts of a shard's command name, on all branches.
void LeasesOf(std::string_view command, std::vector<int64_t>* to);
// The leases that a revoke or an expiry names. Other commands name none.
std::vector<int64_t> LeasesToEnd(std::string_view command);
// Whether the root takes this command only with a stamp.
bool RootNeedsStamp(std::string_view command);

// ---- The root's own commands

// The revisions that a leader may hand out in `term`, from its memory.
struct Block {
  int64_t first = 0, last = 0;
};
void Fields(auto& io, Is<Block> auto& v) { io(v.first, v.last); }
// Refusal::kStale in another term. The reply is a Block.
std::string ReserveCommand(Term term, int64_t count);

// Lets the root forget the items up to these, which the shards have applied.
struct Position {
  GroupId group;
  int64_t item = 0;
};
void Fields(auto& io, Is<Position> auto& v) { io(v.group, v.item); }
std::string TrimCommand(std::span<const Position> positions);

// Shards drop the parts that were prepared below `revision`, and the root refuses their commits.
// Changes of users, alarms and compactions do the same with their own revision.
std::string HorizonCommand(int64_t revision);

// Wraps a revoke or an expiry whose leases only these shards have learnt. The others get no item,
// unless one of these is sealed or replaced.
std::string EndLeasesCommand(std::span<const GroupId> shards, std::string_view command);

// Gives a new store its shards, which together own all keys. Does nothing if it has shards. Their
// first item opens them, with their bounds and the root's users, alarms and compacted revision.
//
// For a restore, the groups may begin with a seed. A shard's has its keys and their leases. The
// root's has all leases and users, the compacted revision, and a revision not below any shard's.
std::string CreateCommand(std::span<const Shard> shards);

// ---- Replacing shards

// The root's record of it. Several may run at once, for different shards.
struct Replacement {
  enum class Step : uint8_t {
    kImporting,
    // One item has sealed all of `from`. It drops their parts, and the root refuses every later
    // commit that names one of them. So a seal waits for nothing. The feeds of `to` begin here.
    kSealed,
    // These two erase the record.
    kSwitched,   // `to` take the place of `from` in the list
    kAbandoned,  // `from` get the items after the seal, and the first one opens them again
  };
  std::vector<Shard> from;  // adjacent in the list
  std::vector<Shard> to;    // new groups, which own the same keys
  Step step = Step::kImporting;
  int64_t sealed = 0;  // the seal's revision

  GroupId id() const { return to.front().group; }
};
void Fields(auto& io, Is<Replacement> auto& v) { io(v.from, v.to, codec::Fixed(v.step), v.sealed); }
// Makes the record. FailedPrecondition: one of `from` is not in the list or is being replaced, or one
// of `to` is not above RootMachine::last_group.
std::string ReplaceCommand(std::span<const Shard> from, std::span<const Shard> to);
// kImporting leads to kSealed, and kSealed to kSwitched. Both also lead to kAbandoned. Anything else
// is FailedPrecondition. Switch only when each of `to` has imported the versions up to `sealed`,
// and all request ids.
std::string StepCommand(GroupId id, Replacement::Step step);
// Raises RootMachine::last_group.
std::string RetireCommand(GroupId group);

}  // namespace cairn::sharding
