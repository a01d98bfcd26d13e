#include "src/services/etcd/api/locks/claim_queues.h"

#include <absl/container/btree_map.h>

#include <functional>
#include <utility>
#include <vector>

#include "proto/etcd/kv.pb.h"
#include "src/base/check.h"

namespace cairn::etcd {
namespace {

// For a key, in addition to its bytes: its places in two tables.
constexpr size_t kKeyBytes = 96;
// One step of reading the keys.
constexpr size_t kStepKeys = 200;
constexpr size_t kStepBytes = 64 << 10;

// The end of the range of all keys that begin with `prefix`, whose last byte is '/'.
std::string EndOf(std::string prefix) {
  ++prefix.back();
  return prefix;
}

}  // namespace

class ClaimQueues::Queue final : private mvcc::WatchReceiver, private frontend::SlicedWork {
 public:
  Queue(ClaimQueues& owner, const std::string& prefix)
      : frontend::SlicedWork(owner.slices_),
        owner_(owner),
        prefix_(prefix),
        end_(EndOf(prefix)),
        share_(owner.budget_),
        settle_(owner.slices_->executor(), [this] { Settle(); }) {}
  ~Queue() override { StopWatching(); }

  void Load() {
    loads_ = true;
    Begin();
  }

  void Add(Place* place) {
    place->at_ = waiting_.emplace(place->revision_, place);
    place->waits_ = true;
    place->round_ = round_;
    if (!loads_ && place->revision_ <= revision_ && !Has(*place)) {
      gone_.emplace_back(place->revision_, place->key_);
    }
    settle_.Request();
  }
  void Remove(Place* place) {
    waiting_.erase(place->at_);
    place->waits_ = false;
    if (waiting_.empty()) settle_.Request();
  }

 private:
  bool Has(const Place& place) const {
    const auto key = keys_.find(place.key_);
    return key != keys_.end() && key->second == place.revision_;
  }
  void Insert(std::string_view key, int64_t created) {
    const auto [at, is_new] = keys_.try_emplace(std::string(key), created);
    if (!is_new) return;
    ++created_[created];
    bytes_ += kKeyBytes + key.size();
  }
  void Erase(std::string_view key) {
    const auto found = keys_.find(key);
    if (found == keys_.end()) return;
    const auto created = created_.find(found->second);
    if (--created->second == 0) created_.erase(created);
    if (waiting_.contains(found->second)) gone_.emplace_back(found->second, found->first);
    bytes_ -= kKeyBytes + key.size();
    keys_.erase(found);
  }
  Status Charge() {
    if (share_.Take(bytes_)) return OkStatus();
    return {StatusCode::kResourceExhausted,
            "etcdserver: too many keys begin with the name of this lock or election"};
  }

  // ---- Reading the keys

  bool RunSlice() override {
    if (!loads_ || !failure_.ok()) return false;
    TimeSlice slice(owner_.slices_->executor(), frontend::SliceQueue::kSlice);
    if (scan_ == nullptr) {
      auto scan = owner_.store_.Scan({.keys = {prefix_, end_}, .keys_only = true});
      if (!scan.ok()) return Fail(owner_.failures_.Report(scan.status()));
      scan_ = *std::move(scan);
      scan_->AvoidWaiting();
    }
    do {
      const Result<bool> more = scan_->Step(
          kStepKeys, kStepBytes, [this](const auto& kv) { Insert(kv.key, kv.create_revision); });
      if (!more.ok()) return Fail(owner_.failures_.Report(more.status()));
      if (Status status = Charge(); !status.ok()) return Fail(std::move(status));
      if (!*more) {
        OnLoaded();
        return false;
      }
    } while (!slice.Over() && !scan_->cold());
    return !scan_->ReadAhead([this] { Continue(); });
  }
  bool Fail(Status why) {
    scan_.reset();
    loads_ = false;
    failure_ = std::move(why);
    settle_.Request();
    return false;
  }
  void OnLoaded() {
    revision_ = scan_->revision();
    scan_.reset();
    loads_ = false;
    for (const auto& [revision, place] : waiting_) {
      if (revision <= revision_ && !Has(*place)) gone_.emplace_back(revision, place->key_);
    }
    settle_.Request();
  }

  // ---- Watching them

  void Watch() {
    stream_ = owner_.watch_hub_.Open(this);
    const Result<int64_t> watch = owner_.watch_hub_.Create(
        stream_, {.keys = {prefix_, end_}, .start_revision = revision_ + 1});
    CHECK(watch.ok(), watch.status().ToString());
  }
  void StopWatching() {
    if (stream_ != mvcc::WatchStreamId()) owner_.watch_hub_.Close(stream_);
    stream_ = {};
  }
  bool OnEvents(const mvcc::WatchEvents& events) override {
    for (const std::string_view bytes : events.events) {
      mvccpb::Event event;
      CHECK(event.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())), "our own event");
      if (event.type() == mvccpb::Event::DELETE) {
        Erase(event.kv().key());
      } else {
        Insert(event.kv().key(), event.kv().create_revision());
      }
    }
    revision_ = events.revision;
    if (Status status = Charge(); !status.ok()) failure_ = std::move(status);
    settle_.Request();
    return true;
  }
  bool OnProgress(int64_t, int64_t) override { return true; }
  // The changes that the queue has missed cannot be read any more, so it reads all keys again.
  void OnCompacted(int64_t, int64_t) override {
    StopWatching();
    keys_.clear();
    created_.clear();
    bytes_ = 0;
    loads_ = true;
    Continue();
  }

  // ---- Telling the contenders

  // Runs at the end of a turn. It may end with the destruction of this queue.
  void Settle() {
    if (!failure_.ok()) {
      while (!waiting_.empty()) Tell(*waiting_.begin()->second, failure_);
    } else if (!loads_) {
      for (const auto& [revision, key] : std::exchange(gone_, {})) TellGone(revision, key);
      TellFirst();
      if (!waiting_.empty() && stream_ == mvcc::WatchStreamId()) Watch();
    }
    ++round_;
    if (waiting_.empty()) owner_.queues_.erase(owner_.queues_.find(prefix_));
  }
  void TellGone(int64_t revision, const std::string& key) {
    // The same lease may wait twice for the same lock.
    std::vector<Place*> gone;
    const auto [begin, end] = waiting_.equal_range(revision);
    for (auto at = begin; at != end; ++at) {
      if (at->second->key_ == key) gone.push_back(at->second);
    }
    for (Place* const place : gone) Tell(*place, Turn::kKeyGone);
  }
  void TellFirst() {
    // Keys of one transaction have the same age, and none of them waits for another.
    while (!waiting_.empty() && !created_.empty() &&
           waiting_.begin()->first <= created_.begin()->first) {
      Place& first = *waiting_.begin()->second;
      Tell(first, first.round_ == round_ ? Turn::kAtOnce : Turn::kAfterWaiting);
    }
  }
  void Tell(Place& place, const Result<Turn>& turn) {
    waiting_.erase(place.at_);
    place.waits_ = false;
    // It may destroy the place, and itself with it.
    Done done = std::move(place.done_);
    done(turn, revision_);
  }

  ClaimQueues& owner_;
  const std::string prefix_, end_;

  // The keys at `revision_`, with the revisions at which they were created, and how many were
  // created at each.
  absl::btree_map<std::string, int64_t, std::less<>> keys_;
  absl::btree_map<int64_t, uint32_t> created_;
  int64_t revision_ = 0;
  size_t bytes_ = 0;
  BudgetShare share_;

  std::multimap<int64_t, Place*> waiting_;             // by the age of their keys
  std::vector<std::pair<int64_t, std::string>> gone_;  // keys of contenders, not told yet
  uint64_t round_ = 0;                                 // counts the calls of Settle
  Status failure_;

  bool loads_ = false;
  std::unique_ptr<mvcc::RangeScan> scan_;
  mvcc::WatchStreamId stream_;
  env::TurnTask settle_;
};

ClaimQueues::Place::Place(std::weak_ptr<Queue> queue, std::string key, int64_t revision, Done done)
    : queue_(std::move(queue)), key_(std::move(key)), revision_(revision), done_(std::move(done)) {}

ClaimQueues::Place::~Place() {
  if (!waits_) return;
  if (const auto queue = queue_.lock()) queue->Remove(this);
}

ClaimQueues::ClaimQueues(mvcc::Store& store, mvcc::WatchHub& watch_hub,
                         const ReadFailures& failures, std::shared_ptr<frontend::SliceQueue> slices,
                         std::shared_ptr<IndexBudget> budget)
    : store_(store),
      watch_hub_(watch_hub),
      failures_(failures),
      slices_(std::move(slices)),
      budget_(std::move(budget)) {}

ClaimQueues::~ClaimQueues() = default;

std::unique_ptr<ClaimQueues::Place> ClaimQueues::Join(const std::string& prefix, std::string key,
                                                      int64_t revision, Done done) {
  std::shared_ptr<Queue>& queue = queues_[prefix];
  const bool is_new = queue == nullptr;
  if (is_new) queue = std::make_shared<Queue>(*this, prefix);
  auto place = std::make_unique<Place>(queue, std::move(key), revision, std::move(done));
  if (is_new) queue->Load();
  queue->Add(place.get());
  return place;
}

}  // namespace cairn::etcd
