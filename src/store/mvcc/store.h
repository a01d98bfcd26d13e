// Store: the multi-version map under the state machine. Recent versions are in memory, older ones
// in sorted files, and one durable point covers everything. docs/internals/store.md explains it.
// memory.h and sorted_files.h are the two halves; txn.h makes the changes.
//
// Writes come from the log, one transaction for each command, on the executor's thread. They only
// change memory, because the log has already made them durable. A full window is sealed, and a
// worker writes it to the files in one atomic step. The same step writes the durable point: the id
// of the last entry applied, and the system records of that moment. A restart begins there and
// replays the log. A CHECK ensures that no entry is applied twice.
//
// Revisions are etcd's: an empty store is at revision 1, and the first transaction that writes
// makes revision 2.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <any>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/raft/types.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::mvcc {

class MemoryBudget;
class SortedFiles;
struct ChangeMark;

// main: the transaction; sub: the change within it, from 0.
struct Revision {
  int64_t main = 0;
  int64_t sub = 0;
  friend auto operator<=>(const Revision&, const Revision&) = default;
};

// One version of one key. The views are valid only during the visit.
struct KeyValue {
  std::string_view key;
  std::string_view value;  // empty when keys_only
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t version = 0;  // 1 for the first put after (re)creation
  int64_t lease = 0;
};

// A range of keys. If range_end is empty, it is the single key `key`. If range_end is "\0", it is
// every key from `key` on. Otherwise it is [key, range_end).
struct KeyRange {
  std::string_view key;
  std::string_view range_end;
};

struct RangeSpec {
  KeyRange keys;
  int64_t revision = 0;  // 0: the current one
  int64_t limit = 0;     // limits the keys visited, not `count`; 0: no limit
  bool keys_only = false;
  bool count_only = false;
  // Bounds on the revisions of the keys visited; 0: no bound. `count` ignores them, as in etcd.
  int64_t min_mod_revision = 0, max_mod_revision = 0;
  int64_t min_create_revision = 0, max_create_revision = 0;
};

struct RangeSummary {
  int64_t count = 0;  // keys in the range at that revision
  bool more = false;  // the limit cut the visit short
};

using Visitor = absl::FunctionRef<void(const KeyValue&)>;

// A change of one key. For a deletion, only kv.key and kv.mod_revision are set.
struct Change {
  KeyValue kv;
  bool deleted = false;
  Revision revision;
};
using ChangeVisitor = absl::FunctionRef<void(const Change&)>;
using KeyFilter = absl::FunctionRef<bool(std::string_view key)>;
inline bool AnyKey(std::string_view) { return true; }
using RecordVisitor = absl::FunctionRef<void(std::string_view key, std::string_view value)>;

class WriteTxn;

// Runs within Put and DeleteRange, after the change, if a key's newest version has another lease
// than the one before. 0 means no lease. It may set records in the transaction, but must not change
// keys. `key` is valid only during the call.
class LeaseObserver {
 public:
  virtual ~LeaseObserver() = default;
  virtual void OnLeaseChange(WriteTxn& txn, std::string_view key, int64_t from, int64_t to) = 0;
};

// The observers of a store. All are called on the store's thread.
struct StoreObservers {
  // Null: nobody. The owner of the leases sets it before the first entry.
  LeaseObserver* lease = nullptr;
  // Called in Commit of each transaction that moved the revision; revision() is the new one.
  // These observers only note that there is work, and call only const functions of the store.
  ObserverList<> commit;
  // Called in WriteTxn::Compact just before the compacted revision moves. This is the last moment
  // to hold what will be hidden.
  ObserverList<> compaction;
  // Called after each flush, when durable() has moved. Also called with the error that stopped
  // flushing: the disk has failed then, and the owner stops.
  ObserverList<const Status&> flush;
  // Called when removed_revision() has moved.
  ObserverList<> removal;
};

// Reads a range at one revision, in pieces. The loop may apply entries between two pieces.
// Compactions do not affect a scan that has begun: the files keep what it needs for as long as it
// lives. So destroy it soon, and before the store.
class RangeScan {
 public:
  virtual ~RangeScan() = default;
  // Continues the visit, in key order. It looks at about `max_keys` keys, and at 64 at least. This
  // includes keys that do not exist at the revision or do not pass the bounds. It returns early
  // once it has visited `max_bytes` of keys and values. A piece may visit nothing if other work had
  // to be done first.
  //
  // Returns true if there is more to do. Keys beyond the spec's limit are counted in the same way.
  // 200 keys take about 200 us. Returns DataLoss or Internal if the files cannot be read.
  virtual Result<bool> Step(size_t max_keys, size_t max_bytes, Visitor visit) = 0;
  // Covers the keys seen so far, and the whole range once Step has returned false.
  virtual const RangeSummary& summary() const = 0;
  virtual int64_t revision() const = 0;
  // Starts again with another spec at the same revision, for instance to read after counting. The
  // spec's own revision is ignored.
  virtual void Restart(const RangeSpec& spec) = 0;

  // From now on, a step ends early where it would have to wait for the disk, and the scan is cold().
  // Its owner then calls ReadAhead. If it takes the next step instead, that one waits.
  virtual void AvoidWaiting() = 0;
  virtual bool cold() const = 0;
  // False: the scan is not cold. Otherwise a worker reads its next keys, and steps do nothing
  // meanwhile. `done` runs in a later turn, unless the scan is destroyed, restarted or asked again.
  virtual bool ReadAhead(env::Task done) = 0;
};

// Lets its owner read all changes after a revision, and what they replaced, even if they are
// compacted meanwhile. As with a scan, the files keep all of that. So destroy it soon, and before
// the store.
class ChangesHold {
 public:
  virtual ~ChangesHold() = default;
  virtual int64_t revision() const = 0;
};

// A hash over the whole store at one revision, made in pieces as a RangeScan is. It covers that
// revision and the compacted revision at the scan's start, all versions between them, and each
// key's newest version at the latter. Members with the same two revisions get the same hash,
// whatever each has already removed from its files.
class HashScan {
 public:
  virtual ~HashScan() = default;
  // Returns true if there is more to do. Bounds and errors are as for RangeScan, but each version
  // counts.
  virtual Result<bool> Step(size_t max_versions, size_t max_bytes) = 0;
  // Before the first step: it covers only a part. That begins at the key `from`, and ends behind the
  // key with which it has that many versions. Each KiB counts as a further version.
  virtual void Limit(std::string from, uint64_t versions) = 0;
  // These two are valid once Step has returned false. The next part begins at rest(). Empty: there
  // is none.
  virtual uint64_t hash() const = 0;
  virtual const std::string& rest() const = 0;
  virtual int64_t revision() const = 0;
  virtual int64_t compacted_revision() const = 0;
};

// The changes of one entry. They share one main revision, taken when the first change is made,
// unless BeginRevision divides them.
//
// Changes are made in place and cannot be undone, because a committed entry is always applied
// completely. If a call returns an error, the files could not be read. The store is then between
// two states. Later changes return the same error, and the owner must stop without Commit.
//
// A long entry (DeleteSome) stays open over several turns of the loop. Until its Commit, all other
// readers see the store as it was before. Only System shows changes immediately, so an entry that
// sets such records must finish in one turn.
//
// Flush and Checkpoint wait for Commit, so a sealed window holds only complete entries. Whenever
// the process crashes, the files hold all of the entry or nothing:
//
// - Before the flush of its window has ended: nothing. The entry is replayed from the log.
//
// - After that flush: all of it, and a durable point that includes it. The log is replayed from the
//   next entry on.
//
// A flush that was in progress when the entry began contains only earlier entries.
class WriteTxn {
 public:
  // Sees the changes made so far in this transaction. Errors are as for Store::Range.
  virtual Result<RangeSummary> Range(const RangeSpec& spec, Visitor visit) = 0;
  // As Store::CheckRevision, with this transaction's revision as the current one.
  virtual Status CheckRevision(int64_t revision) const = 0;

  // Makes a new version of the key.
  virtual Status Put(std::string_view key, std::string_view value, int64_t lease) = 0;
  // The same for a key that certainly does not exist. This saves a search in the files.
  virtual Status Add(std::string_view key, std::string_view value, int64_t lease) = 0;
  // Deletes every key in the range in one call, and returns their number. This takes about a
  // microsecond for each key.
  virtual Result<int64_t> DeleteRange(KeyRange keys) = 0;
  // The same in pieces. Looks at the first `max_keys` keys of the range (at least 64) and deletes
  // those that exist. If `rest` is set, the rest of the range begins there. A piece may delete
  // nothing.
  struct Deleted {
    int64_t count = 0;
    std::optional<std::string> rest = {};
  };
  virtual Result<Deleted> DeleteSome(KeyRange keys, size_t max_keys) = 0;
  // For the owner of the leases, when leases have ended. Deletes those of the keys, in this order,
  // that exist and are held by these leases. This neither asks the files nor tells the
  // LeaseObserver. In batches of 32 or more, it takes a third of a microsecond for each key.
  struct HeldKey {
    std::string_view key;
    int64_t lease = 0;
  };
  virtual Status DeleteHeld(std::span<const HeldKey> keys) = 0;

  // The next change takes a main revision of its own. All of them become visible at Commit.
  virtual void BeginRevision() = 0;
  // Leaves a gap: revision() rises to `revision`, unless it is there already. The next change takes
  // the one after it.
  virtual void SkipTo(int64_t revision) = 0;
  // Adds a version of another store, with its metadata and its main revision. That is above
  // revision(), or is the one of this transaction's last change. A deleted key need not exist.
  virtual Status Import(const Change& change) = 0;
  // The store's revision if the transaction were committed now.
  virtual int64_t revision() const = 0;

  // Records beside the keys, covered by the same durable point. The store holds them in memory, and
  // each seal copies the changed ones on the loop's thread. So there should be only a few small
  // ones, such as members and alarms.
  virtual void SetSystem(std::string_view key, std::string_view value) = 0;
  virtual void EraseSystem(std::string_view key) = 0;
  // Any number of records, which their owner keeps in its own memory. The store only writes them to
  // the window, where they count towards its size, and from there to the files. If a key is set
  // several times, the last value counts. These keys are separate from those of SetSystem.
  virtual void SetRecord(std::string_view key, std::string_view value) = 0;
  // The same for a key that certainly has no record. If the record is erased before the next flush,
  // it is never written to the files.
  virtual void AddRecord(std::string_view key, std::string_view value) = 0;
  virtual void EraseRecord(std::string_view key) = 0;

  // Moves the compacted revision. From now on, reads and changes below it are refused, and what it
  // hides is removed from the files in the background. Returns OutOfRange, with the texts of Range,
  // if `revision` is not above the compacted revision or is above the store's. Then nothing
  // changes.
  virtual Status Compact(int64_t revision) = 0;
  // After Compact: removes everything that the compaction hides, as Store::RemoveHidden does, but
  // without an immediate flush. A restart forgets this request.
  virtual void RemoveHidden() = 0;

  // Ends the transaction. From then on, its command counts as applied. Call it exactly once.
  virtual void Commit() = 0;

  // A hint: these few keys are read next. It loads their memory into the processor's cache in
  // parallel. It never asks the files.
  virtual void Prefetch(std::span<const std::string> keys) = 0;

 protected:
  ~WriteTxn() = default;
};

struct StoreOptions {
  // A window is sealed and flushed when it reaches a random size between half of this and all of
  // it.
  size_t window_bytes = 32 << 20;
  // The store is overloaded() when two things are true. More than this many windows wait to be
  // flushed, and all windows together take more memory than this many full ones plus one. Begin()
  // still works then.
  size_t max_sealed_windows = 2;
  // For the newest metadata of recently used keys. Each takes KeyTable::Cost, which is 96 bytes for
  // a key of 16 bytes.
  size_t key_table_bytes = 96 << 20;
  // For copies of those keys' values, which reads of single keys use.
  size_t value_cache_bytes = 160 << 20;
  // How many flushes after a start copy their values into that cache. These values come from the
  // replayed log, so the warm-up has not found them in the files.
  size_t cached_first_windows = 0;
  size_t count_piece_keys = 512;  // see KeyCounts
  // Rebuilds the family `latest` in the background if the files do not say that it is right. Set
  // this to false if the files are only read. The store then does not use such a family.
  bool rebuilds_latest = true;
};

struct StoreStats {
  int64_t revision = 1;
  int64_t compacted_revision = 0;
  int64_t keys = 0;  // live keys now; exact once the family `latest` is right
  uint64_t window_bytes = 0, sealed_bytes = 0;
  uint64_t files_bytes = 0;  // on disk
  uint64_t foreseen = 0;     // keys whose metadata was read before they were changed
  uint64_t flushes = 0;
  env::Duration last_flush{0};
  // How long the last flush may have blocked the loop or clients' writes.
  env::Duration last_flush_wait{0};
};

class Store {
 public:
  // Loads the durable point from `files`. Returns DataLoss if the files are damaged. With a `budget`,
  // which is that of its loop and outlives it, the store shares the memory of `options` with others.
  static Result<std::unique_ptr<Store>> Open(env::Executor& executor,
                                             std::unique_ptr<SortedFiles> files,
                                             StoreOptions options, MemoryBudget* budget = nullptr);
  virtual ~Store() = default;

  virtual StoreObservers& observers() = 0;
  virtual StoreStats stats() const = 0;

  // ---- Writing

  // The last entry applied in memory, and the last one in the files.
  virtual raft::EntryId applied() const = 0;
  virtual raft::EntryId durable() const = 0;
  // Begins the transaction of the entry after applied(). There is one at a time, valid until its
  // Commit. The store owns the object and reuses it for the next entry, so a put allocates nothing
  // for it.
  virtual WriteTxn& Begin(raft::EntryId entry) = 0;
  // The entry changes nothing here (a no-op, a refused command).
  virtual void Skip(raft::EntryId entry) = 0;
  // For an entry with several commands. Between these two, each command calls Begin or Skip with
  // the entry's id, and readers see each Commit. But applied() and flushes wait for the end, so the
  // files hold all of the entry or nothing.
  virtual void BeginBatch() = 0;
  virtual void EndBatch(raft::EntryId entry) = 0;

  // Too much data waits to be flushed, so clients' writes should wait.
  virtual bool overloaded() const = 0;
  // With half a window more, the store would be overloaded. So work that can wait should wait now.
  virtual bool nearly_overloaded() const = 0;
  // A window waits for the flush of another one. More data would not be written any sooner.
  virtual bool flushes_behind() const = 0;

  // An entry that changes this key, or depends on it, will soon be applied. So the store reads in
  // the background what the files know of the key (lookahead.h).
  virtual void Expect(std::string_view key) = 0;
  // Whether Expect is useful: some live keys are only in the files.
  virtual bool expects() const = 0;
  // Keys that RangeNow, or entries, will ask for, in that order. The store then loads their memory
  // just before it is needed (upcoming_keys.h).
  virtual void AnnounceRead(std::string_view key) = 0;
  virtual void AnnounceWrite(std::string_view key) = 0;

  // ---- Reading

  virtual int64_t revision() const = 0;
  // Reads and changes below it are refused. 0: nothing has been compacted.
  virtual int64_t compacted_revision() const = 0;
  // Returns Ok if a range at `revision` (0: the current one) can be answered, otherwise the error
  // that Range would return. This depends only on the log, so it is the same on all members. All
  // other errors of Range come from the files.
  virtual Status CheckRevision(int64_t revision) const = 0;

  // Visits in key order. Errors: Reason::kFutureRevision, Reason::kCompacted.
  virtual Result<RangeSummary> Range(const RangeSpec& spec, Visitor visit) = 0;
  // Like Range for one key, but never waits for the disk. Returns no value, and visits nothing, if
  // it would have to wait. That is always the case for an old version in the files.
  virtual Result<std::optional<RangeSummary>> RangeNow(const RangeSpec& spec, Visitor visit) = 0;
  // Reads the key's newest version from the files on another thread, so that a later Range rarely
  // has to wait. `done` runs in a later turn, with or without success, unless the store is
  // destroyed first. It may destroy the store. Returns false if too many reads wait already. `done`
  // then does not run.
  virtual bool Fetch(std::string_view key, env::Task done) = 0;
  // Like Range, but in pieces. It returns the errors of Range here and not later, because
  // compactions do not affect a scan that has begun.
  virtual Result<std::unique_ptr<RangeScan>> Scan(const RangeSpec& spec) = 0;
  // `revision` 0 means the current one. Errors are as for Range.
  virtual Result<std::unique_ptr<HashScan>> ScanHash(int64_t revision) = 0;
  // A hash over all that ScanHash covers at the current revision, and over all records. It is equal
  // on all members with the same applied(). For tests and simulation, because it reads everything
  // in one call.
  virtual Result<uint64_t> Hash() = 0;

  // ---- Changes in their order

  // Visits the changes from `from` up to revision `last`, until it has seen about `about_bytes`. It
  // passes at least one if there is any. Returns the change with which the next call continues.
  // After the last change, that is the start of the revision after `last`, or after the store's.
  // The start of a revision has sub 0.
  //
  // Watchers use this whether they are up to date or catch up. Changes in memory cost one search
  // and the visits. In the files, each change costs a point read. So a change counts as its key and
  // value plus 64 bytes if it was in memory, or plus 1024 bytes if it was in the files.
  // `about_bytes` therefore also limits the time. To save the point read, changes in the files are
  // skipped unless their key is `wanted`. Changes in memory are all visited.
  //
  // Returns Reason::kCompacted if `from` is below the compacted revision. The changes of the
  // compacted revision itself still exist. With a hold, all changes after the hold's revision can
  // be read, even if they are compacted.
  virtual Result<Revision> Changes(Revision from, int64_t last, size_t about_bytes,
                                   ChangeVisitor visit, const ChangesHold* hold = nullptr,
                                   KeyFilter wanted = AnyKey) = 0;
  // Visits the version of `key` that a change at `revision` replaced. Returns false if there was
  // none, or if it has been compacted. (This member may still have a compacted version, but others
  // may not.) For recent changes, which are in memory, this costs little more than a hash lookup.
  // Otherwise it costs about one point read in the files. `hold` is as for Changes.
  virtual Result<bool> Before(std::string_view key, int64_t revision, Visitor visit,
                              const ChangesHold* hold = nullptr) = 0;
  // `revision` must be readable: not below the compacted revision, or not below that of another
  // hold.
  virtual std::unique_ptr<ChangesHold> HoldChanges(int64_t revision) = 0;

  // ---- Records beside the keys

  virtual std::optional<std::string> System(std::string_view key) const = 0;
  virtual void VisitSystem(std::string_view prefix, RecordVisitor visit) const = 0;
  // The state machine may leave here what it has parsed of these records. Readers on the store's
  // thread then need not parse them again.
  const std::any& parsed() const { return parsed_; }
  void set_parsed(std::any parsed) { parsed_ = std::move(parsed); }
  // Reads from the files the records (SetRecord) whose keys begin with `prefix`, and visits them in
  // order. Their owner calls it after Open and before the first entry. Later a CHECK fails.
  virtual Status VisitRecords(std::string_view prefix, RecordVisitor visit) = 0;

  // ---- The files

  // Seals the window, if it holds anything, and flushes it. If a transaction is open, this happens
  // at its Commit.
  virtual void Flush() = 0;
  // Makes a second set of files in `folder`, which must not exist; its parent must. It holds at
  // least everything applied by now. Flushes first. `done` gets the last entry in the new set and
  // its record `system_key` (SetSystem), or an error.
  struct CheckpointInfo {
    raft::EntryId applied;
    std::optional<std::string> system;
  };
  using CheckpointDone = absl::AnyInvocable<void(Result<CheckpointInfo>)>;
  virtual void Checkpoint(std::string folder, std::string system_key, CheckpointDone done) = 0;
  // A backup has the state that `mark` names. From the next flush on, the files note which entries
  // change, as long as that is cheaper than reading them all (files/change_journal.h).
  virtual void AddMark(const ChangeMark& mark) = 0;
  // True: this store has been in that state. It says nothing of what the files have noted.
  virtual bool HasMark(uint64_t id) const = 0;

  // Merges all files in the background, to remove everything that compactions hide. Without this
  // call, each merge drops what it meets, and an idle store keeps only a little that is not worth a
  // merge. What scans need at their revisions always stays.
  virtual void RemoveHidden() = 0;
  // The files no longer hold anything that a compaction at this revision hides. It only moves when
  // all files have been merged, and is 0 after a restart.
  virtual int64_t removed_revision() const = 0;

  // Checks the family `latest` against the stored versions. It begins at the
  // key `from`, and runs on the worker that flushes. `done` gets the key from which to continue, or
  // no value at the end.
  //
  // The error is Aborted if they differ. This store then never flushes again, and the next one that
  // opens the files rebuilds what was wrong. A family that is being rebuilt is not compared.
  using LatestCompared = absl::AnyInvocable<void(Result<std::optional<std::string>> rest)>;
  virtual void CompareLatest(std::string from, size_t about_bytes, LatestCompared done) = 0;
  // True if the family `latest` was rebuilt because it might have been wrong.
  // So the records of leases may name keys that the leases do not hold, and lack others.
  virtual bool was_rebuilt() const = 0;

  // For an owner that reads each key before it writes it. Flushed values then stay in the cache,
  // and a transaction does not search the files for a key while all live keys are in memory.
  virtual void ExpectReadsBeforeWrites() = 0;

  // The disk has no room for the windows (SortedFiles::RoomBytes). So clients should add nothing,
  // and only read, delete and compact. Cheap.
  virtual bool DiskIsNearlyFull() = 0;

 private:
  std::any parsed_;
};

}  // namespace cairn::mvcc
