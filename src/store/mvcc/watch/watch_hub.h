// WatchHub: all watches of a member. It reads the store's changes once for all watches that are up
// to date, and again for those that are behind. It knows nothing of gRPC or HTTP.
// docs/internals/store.md#watches explains it.
//
// The hub has one *position*. A watch is *synced* if it has been given everything up to there. A
// transaction that commits only asks for a turn-end task. That task reads what came after the
// position, encodes each watched change once, and gives each watch its events. Without watches, a
// put costs only a look at a counter.
//
// A watch is *behind* if it starts in the past, or if its stream had no room for an event. It then
// knows the first revision that it has not been given. The hub reads what it missed from the store
// in the same way, in slices beside the loop's other work. Watches at about the same place form a
// *cohort* and share one reading. When a cohort reaches the position, its watches are synced again.
//
// A full stream costs nothing until it has room. Those of its watches that missed something wait,
// and the others stay synced.
//
// Events for many watches cost mostly what it takes to send them: a system call or two for each
// connection. So the hub *rests* afterwards, for as long as that took. Changes that are committed
// meanwhile go out together, and writers get the loop in between.
//
// A receiver may rely on this: each watch is given exactly the changes of its keys from its start
// on, once, and in order of revision. The changes of one revision come in one call. Nothing is
// given before Create has returned.
//
// All calls are on the executor's thread. Receivers are called at the end of a turn, never within a
// call of the hub.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/linear_table.h"
#include "src/store/mvcc/watch/slab.h"
#include "src/store/mvcc/watch/watch_index.h"
#include "src/store/mvcc/watch/watch_pass.h"

namespace cairn::mvcc {

// Names a stream of a hub. After Close, another stream may get the same id.
struct WatchStreamId {
  uint32_t value = kNone;
  friend bool operator==(const WatchStreamId&, const WatchStreamId&) = default;
};

// The id of a progress report for all watches of its stream.
inline constexpr int64_t kAllWatches = -1;

struct WatchSpec {
  // range_end as in KeyRange. An empty key means the least key, "\0".
  KeyRange keys;
  // The first revision to be given, past or future. 0: the one after the store's revision.
  int64_t start_revision = 0;
  int64_t id = 0;  // 0: the least number that this stream has not used yet
  bool no_put = false, no_delete = false;
  bool prev_kv = false;   // with the version before, unless that is compacted
  bool fragment = false;  // passed on to the receiver
  bool progress = false;  // takes part in NotifyProgress
};

// Events of one watch: all that it has missed up to `revision`, or as much of it as was read at
// once.
struct WatchEvents {
  int64_t watch_id;
  int64_t revision;        // with these, the watch has everything up to here
  int64_t first_revision;  // the revision of the first event
  bool fragment;
  std::span<const std::string_view> events;  // each an encoded mvccpb.Event, in order
};

// Which events a watch selects, for callers that read some of them again.
struct WatchFilter {
  std::string key, range_end;  // as KeyRange
  bool no_put = false, no_delete = false, prev_kv = false;
  bool Takes(const Change& change) const;
};

// Where the events of one stream go.
class WatchReceiver {
 public:
  virtual ~WatchReceiver() = default;
  // False: there is no room, and nothing was taken. Nothing more comes until Resume is called.
  // Views are valid only during the call.
  virtual bool OnEvents(const WatchEvents& events) = 0;
  // Everything up to `revision` has been given to that watch, or to kAllWatches. False as above.
  virtual bool OnProgress(int64_t watch_id, int64_t revision) = 0;
  // The watch has ended, because what it needs next is compacted.
  virtual void OnCompacted(int64_t watch_id, int64_t compacted_revision) = 0;
};

struct WatchHubOptions {
  // The longest time for work at the end of one turn, for watches that are synced and for those
  // behind. After `slice_steps` hand-overs the hub pauses in any case. One with many bytes counts
  // as several.
  env::Duration live_slice = std::chrono::microseconds(500);
  env::Duration late_slice = std::chrono::microseconds(200);
  uint32_t slice_steps = 20'000;
  // If the hub is this many revisions behind the store, its slice is `lagging_slice`. This slows
  // writers down, as it must.
  int64_t lagging_revisions = 10'000;
  env::Duration lagging_slice = std::chrono::milliseconds(10);
  // After a hand-over to this many watches, the hub rests for as long as that took, but no longer
  // than `longest_rest`.
  uint32_t many_watches = 64;
  env::Duration longest_rest = std::chrono::milliseconds(10);
  size_t pass_bytes = 32 << 10;  // read from the store at a time
  size_t cohorts = 4;            // that catch up at the same time
  int64_t cohort_span = 4096;    // revisions that a watch may be ahead of the cohort it joins
};

struct WatchStats {
  uint64_t streams = 0;
  uint64_t watches = 0;
  uint64_t behind = 0;  // of the watches
  uint64_t events = 0;  // given to watches since the start
  int64_t position = 0;
};

class WatchHub {
 public:
  // `store` outlives the hub.
  WatchHub(env::Executor& executor, Store& store, const EventFormat& format,
           WatchHubOptions options = {});
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;
  ~WatchHub();

  // `receiver` is not called any more after Close, which it may call itself.
  WatchStreamId Open(WatchReceiver* receiver);
  void Close(WatchStreamId stream);

  // Starts a watch and returns its id. Errors: Reason::kEmptyRange, Reason::kWatchExists.
  Result<int64_t> Create(WatchStreamId stream, const WatchSpec& spec);
  // False: there is no such watch. Nothing more is given to it when this returns.
  bool Cancel(WatchStreamId stream, int64_t id);
  bool Has(WatchStreamId stream, int64_t id) {
    return FindWatch(streams_[stream.value], id) != kNone;
  }
  // In no order.
  std::vector<int64_t> IdsOf(WatchStreamId stream);
  // The watch must exist.
  WatchFilter FilterOf(WatchStreamId stream, int64_t id);
  // For moving a stream to the hub of another member. Calls `visit` for each watch, with the first
  // revision that it has not been given as its start. nullopt: that is not known now, because
  // events are being handed out.
  struct SavedStream {
    int64_t next_id;
    bool progress_wanted;
  };
  std::optional<SavedStream> Save(WatchStreamId stream,
                                  absl::AnyInvocable<void(const WatchSpec&)> visit);
  // Call this at the other hub, after the watches were created there.
  void Restore(WatchStreamId stream, const SavedStream& saved);
  // The receiver has room again.
  void Resume(WatchStreamId stream);

  // Asks for one progress report for all watches of the stream. It comes when all of them are
  // synced. There is none while the stream has no watch, or one that begins in the future.
  void RequestProgress(WatchStreamId stream);
  // Asks for a progress report to each synced watch with WatchSpec::progress that has been given
  // nothing since the last such call.
  void NotifyProgress(WatchStreamId stream);

  // Runs once, when changes could not be read. The disk has failed then, and the hub stops working.
  void SetFailureObserver(absl::AnyInvocable<void(const Status&)> observer) {
    failure_observer_ = std::move(observer);
  }

  // The store's revision, for answers about a watch.
  int64_t revision() const { return store_.revision(); }
  WatchStats stats() const;

 private:
  static constexpr int32_t kLongId = INT32_MIN;  // Watch::id if the real one is in long_ids_
  static constexpr size_t kMostCohorts = 8;      // the most that Watch::cohort can hold
  enum Flag : uint8_t {
    kNoPut = 1,
    kNoDelete = 2,
    kPrevKv = 4,
    kFragment = 8,
    kProgress = 16,
    kQuiet = 32,  // given nothing since the last NotifyProgress
  };
  struct IdAccess {
    WatchHub* hub;
    uint64_t Hash(uint32_t watch) const { return hub->HashOfId(hub->IdOf(watch)); }
    uint32_t& Link(uint32_t watch) const { return hub->watches_[watch].same_bucket; }
  };
  struct Stream {
    WatchReceiver* receiver = nullptr;  // null: closed
    LinearTable<IdAccess> ids;
    int64_t next_id = 0;
    // The highest start revision of a watch. It mostly saves AnswerProgress a walk over all
    // watches.
    int64_t last_start = 0;
    uint32_t behind = 0;  // number of watches that are not synced
    bool full = false;
    bool resuming = false;         // in resuming_
    bool progress_wanted = false;  // in progress_
    bool notifying = false;        // in notifying_
    size_t notify_bucket = 0;      // to look at next
    std::vector<uint32_t> parked;  // some may no longer be parked
  };
  struct Cohort {
    bool active = false;
    int64_t next = 0;               // its members have been given everything below this
    size_t size = 0;                // members
    std::vector<uint32_t> members;  // some may have left
  };
  // What is left of a slice.
  struct Budget {
    env::Time until;
    uint32_t steps;
  };

  IdAccess Ids() { return {this}; }
  int64_t IdOf(uint32_t watch) const;
  void SetId(uint32_t watch, int64_t id);
  uint64_t HashOfId(int64_t id) const;
  uint32_t FindWatch(Stream& stream, int64_t id);
  bool UsableId(Stream& stream, int64_t* id);
  void RemoveWatch(uint32_t watch);
  void LeavePlace(uint32_t watch);
  void Wait(uint32_t watch);
  void MakeSynced(uint32_t watch, int64_t next);
  void Park(uint32_t watch, int64_t next);
  // Moves on a cursor that is at this watch.
  void StepOver(uint32_t watch);

  // ---- A slice of work at the end of a turn (watch_hub.cc), and its parts (watch_delivery.cc).
  void SkipIfNoOneIsSynced();
  void OnCommit();
  void OnCompaction();
  void Hold(std::unique_ptr<ChangesHold> hold);
  void RunTurn();
  bool Spent(Budget& budget) const;
  void Charge(Budget& budget, std::span<const std::string_view> events) const;
  void EndAsCompacted(uint32_t watch, int64_t revision);
  void EndSkippedWatches();
  bool RunLive(Budget& budget);
  bool DeliverLive(Budget& budget);
  void Rest();
  bool RunProgress(Budget& budget);
  bool RunHousekeeping(Budget& budget);
  bool RunLate(Budget& budget);
  bool NotifyStream(WatchStreamId stream, Budget& budget);
  void AnswerProgress(WatchStreamId stream);
  void AskForMore();
  void Fail(const Status& why);

  enum class Gathered : uint8_t { kFailed, kInPart, kAll };
  Gathered Collect(WatchPass& pass, WatchIndex::List list, int64_t from, Budget& budget);
  void Drop(WatchPass& pass);
  bool Deliver(WatchPass& pass, Budget& budget);
  void Give(WatchPass& pass, uint32_t watch, Budget& budget);

  void StartCohorts();
  void Join(uint32_t watch, size_t cohort);
  bool RunCohort(size_t number, Budget& budget);
  bool EndCohort(size_t number, Budget& budget, int64_t compacted);

  env::Executor& executor_;
  Store& store_;
  const WatchHubOptions options_;
  const uint64_t seed_;
  absl::AnyInvocable<void(const Status&)> failure_observer_;
  bool failed_ = false;

  Slab<Watch> watches_;
  // The ids that clients chose and that are too long for Watch::id.
  absl::btree_map<uint32_t, int64_t> long_ids_;
  Slab<Stream> streams_;
  WatchIndex index_;
  int64_t position_ = 0;  // given to the synced watches, or on its way in live_
  WatchPass live_, late_;
  env::Time live_began_;     // when the hub began to read what live_ holds or held last
  uint32_t live_given_ = 0;  // how many watches have been given some of it
  bool resting_ = false;     // until rest_timer_ runs, or before it is set
  env::Timer rest_timer_{executor_};
  // Keeps changes that the synced watches have not been given, and that a compaction has hidden
  // since. Null if there are none.
  std::unique_ptr<ChangesHold> held_;
  uint32_t late_cohort_ = kNone;  // the cohort whose changes late_ holds

  absl::btree_set<std::pair<int64_t, uint32_t>> waiting_;  // by next()
  std::vector<Cohort> cohorts_;
  size_t cohort_turn_ = 0;
  // Whether the next cohort starts at the lowest or at the highest revision that a watch waits for.
  // It alternates, so that no watch waits forever, and those that lack little need not wait for
  // those that lack much.
  bool start_lowest_ = true;

  std::vector<WatchStreamId> closed_;     // their watches are still here
  std::vector<WatchStreamId> resuming_;   // they have room again, and parked watches
  std::vector<WatchStreamId> progress_;   // they wait for a report
  std::vector<WatchStreamId> notifying_;  // they wait for reports to single watches
  uint64_t behind_ = 0;
  uint64_t events_ = 0;

  env::TurnTask turn_;
  bool more_asked_ = false;
  Lifetime lifetime_;
};

}  // namespace cairn::mvcc
