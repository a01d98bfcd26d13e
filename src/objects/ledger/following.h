// Following: how the store `files` of a standby takes over the records of another site's backups
// (docs/internals/standby.md#objects-and-files).
//
// The catalog, the lists and their references become the followed site's. Disks and copies stay this
// ledger's own. So an extent arrives without copies, and the refill then brings its bytes.
//
// One *turn* leads from one backup to another, in many entries. The collector goes on meanwhile, so
// a turn first adds all references, and only then removes any.
//
// A backup may lack the blocks of the trash from before its hold. So a turn ends by setting those
// references *aside*: they keep no block any more, and nobody asks for one. If the followed site names
// such a block again, its extent is refilled.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/fields.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/session_table.h"
#include "src/store/command/command.h"

namespace cairn::objects {

// The body is a follow::Command. It came with apply::kSites.
inline constexpr command::Kind kFollowCommand{53};

namespace follow {

inline constexpr std::string_view kRecord = "ledger/following";

// Backups are named by labels, which mean nothing to the ledger.
struct Record {
  std::string applied;  // empty: none, or the turn replaces everything
  std::string target;   // empty: no turn is under way
  uint64_t turn = 0;    // a random number of the member that feeds it
  std::string last_key;
  // Not 0: the turn replaces everything, so followed keys up to this revision must go.
  int64_t old_revision = 0;
  std::optional<std::string> sweep_from;  // none: no such key is left
  bool sealed = false;
  // The trash is set aside up to this position, and so are these slices of the list there.
  uint64_t aside_end = 0;
  uint32_t aside_slices = 0;
};
void Fields(auto& io, Is<Record> auto& v) {
  io(v.applied, v.target, codec::Fixed(v.turn), v.last_key, v.old_revision, v.sweep_from, v.sealed);
  io.Tail(v.aside_end != 0 || v.aside_slices != 0, v.aside_end, v.aside_slices);
}

// Begins a turn, or takes over the same one. Without `from`, it replaces everything. The reply is the
// last key that the turn has already.
struct Begin {
  uint64_t turn = 0;
  std::string from, to;
};
void Fields(auto& io, Is<Begin> auto& v) { io(codec::Fixed(v.turn), v.from, v.to); }

// The next changed keys, in order. Those without a value are deleted.
struct Keys {
  uint64_t turn = 0;
  std::vector<std::pair<std::string, std::optional<std::string>>> changes;
};
void Fields(auto& io, Is<Keys> auto& v) { io(codec::Fixed(v.turn), v.changes); }

// Does some of the removals. Repeat it until the reply is empty: the turn has then ended, and the store
// has these system records. FailedPrecondition: the backup needs trash that an earlier turn has set
// aside, so the next turn must replace everything.
struct Finish {
  uint64_t turn = 0;
  std::map<std::string, std::string> records;
  // These came with format version 7. Without them, nothing is set aside, and the holds come along.
  uint64_t hold = 0;     // the backup's; if the records lack it, their oldest hold counts
  uint64_t cluster = 0;  // that has made the backup
};
void Fields(auto& io, Is<Finish> auto& v) {
  io(codec::Fixed(v.turn), v.records);
  io.Tail(v.cluster != 0, codec::Fixed(v.hold), codec::Fixed(v.cluster));
}

// From now on no command changes the ledger, so all replicas keep the same keys.
struct Seal {
  std::string applied;
};
void Fields(auto& io, Is<Seal> auto& v) { io(v.applied); }

// The first entry after a promotion. The followed site may have given out this many further ids.
struct End {
  uint64_t skipped_ids = 0;
};
void Fields(auto& io, Is<End> auto& v) { io(v.skipped_ids); }

using Command = std::variant<Begin, Keys, Finish, Seal, End>;

std::string Encode(const Command& command);
// Nothing: the store follows nobody.
std::optional<Record> Read(const mvcc::Store& files);
// Whether Keys and Finish take these from a backup. They ignore others.
bool TakesKey(std::string_view key);
bool TakesRecord(std::string_view name);

}  // namespace follow

// As KindApplier::PassesFence. Repairs go on, and so do the backups of a site that hands over.
bool LedgerPassesFence(const mvcc::Store& files, command::Kind kind, std::string_view body);

class Following {
 public:
  Following(mvcc::Store& store, LedgerTxn& txn, ExtentTable& extents, SessionTable& sessions,
            const lease::Lessor& lessor)
      : store_(store), txn_(txn), extents_(extents), sessions_(sessions), lessor_(lessor) {}

  // Aborted: another member has taken over the turn. After DataLoss, the keys before the bad one count.
  Result<std::string> Apply(std::string_view body);

 private:
  struct Found {
    std::string key;
    int64_t revision = 0;
  };

  Result<std::string> Do(const follow::Begin& begin);
  Result<std::string> Do(const follow::Keys& keys);
  Result<std::string> Do(const follow::Finish& finish);
  Result<std::string> Do(const follow::Seal& seal);
  Result<std::string> Do(const follow::End& end);
  Status CheckTurn(uint64_t turn) const;
  Status Put(const std::string& key, std::string_view value);
  Status PutExtent(const std::string& key, std::string_view value);
  Status PutReference(const std::string& key, std::string_view value);
  bool HasSetAside(uint64_t extent);
  void Remove(const std::string& key);
  void ReleaseOwnExtent(const std::string& holding);
  std::vector<Found> FirstKeys(std::string_view from, std::string_view to, size_t count);
  void Sweep();
  bool MaybeDoDeferred();
  bool MaybeSetAside(uint64_t trash_begin, uint64_t end);
  Status TakeRecords(const std::map<std::string, std::string>& records,
                     const pb::LedgerState& state);

  mvcc::Store& store_;
  LedgerTxn& txn_;
  ExtentTable& extents_;
  SessionTable& sessions_;
  const lease::Lessor& lessor_;
  std::optional<follow::Record> record_;
};

}  // namespace cairn::objects
