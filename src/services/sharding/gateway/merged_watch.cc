#include "src/services/sharding/gateway/merged_watch.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {
namespace {

// Take stops at the end of the revision that passes this size.
constexpr size_t kTakenEventBytes = 32 << 10;
// A shard pauses while this much of its whole revisions waits here.
constexpr size_t kHeldEventBytes = 128 << 10;

}  // namespace

class MergedWatch::Inner final : public Stream::Receiver {
 public:
  Inner(MergedWatch& watch, GroupId group, int64_t given)
      : shard(group), complete(given), watch_(watch) {}

  struct Event {
    int64_t revision;
    std::string bytes;
  };
  static size_t Cost(const Event& event) { return event.bytes.size() + sizeof(Event); }
  int64_t First() const { return taken < events.size() ? events[taken].revision : INT64_MAX; }
  void Regulate() { stream->Hold(bytes >= kHeldEventBytes && First() <= complete); }

  const GroupId shard;
  std::unique_ptr<Stream> stream;
  std::vector<Event> events;
  size_t taken = 0;   // of those
  size_t bytes = 0;   // of the others
  int64_t complete;   // it has sent everything up to here
  int64_t asked = 0;  // it has been asked to get this far

 private:
  void OnMessage(std::string_view message) override {
    const auto alive = watch_.shared_from_this();
    watch_.OnNews(*this, message);
  }
  void OnEnd(const Status& status) override {
    const auto alive = watch_.shared_from_this();
    watch_.OnFailure(status.ok() ? Status(StatusCode::kUnavailable, "the watch has ended")
                                 : status);
  }

  MergedWatch& watch_;
};

MergedWatch::MergedWatch(Context& context, Spec spec, etcd::BudgetShare& share, Observer observer)
    : Work(context),
      spec_(std::move(spec)),
      share_(share),
      observer_(std::move(observer)),
      next_(spec_.start) {}

MergedWatch::~MergedWatch() = default;

void MergedWatch::Open(etcd::CallerPtr caller) {
  caller_ = std::move(caller);
  AskNow();
}

void MergedWatch::Park() {
  parked_ = true;
  inner_.clear();
  opening_ = 0;
  share_.Release(std::exchange(waiting_bytes_, 0));
}

void MergedWatch::Resume() {
  if (std::exchange(parked_, false) && failure_.ok() && compacted_ == 0) AskNow();
}

void MergedWatch::AskNow() {
  if (std::exchange(asking_, true)) return;
  context().store.AskNow(Time() + 2 * context().limits.election_timeout,
                         Then<&MergedWatch::OnNow>(this));
}

void MergedWatch::OnNow(const Result<Now>& now) {
  asking_ = false;
  if (parked_) return;
  if (!now.ok()) return OnFailure(now.status());
  if (inner_.empty()) return OpenInner(*now);
  std::string message;
  for (const std::unique_ptr<Inner>& inner : inner_) {
    const int64_t item = now->ItemOf(inner->shard);
    // A shard that has been replaced ends its watches by itself.
    if (inner->complete >= now->revision || inner->asked > inner->complete) continue;
    inner->asked = now->revision;
    if (item == 0) continue;
    message.clear();
    codec::Append(&message, now->revision, item);
    inner->stream->Send(message);
  }
  Chase();
}

void MergedWatch::OpenInner(const Now& now) {
  if (next_ == 0 || (begun_ != 0 && MUTATION("shard-watch-resumes-at-now")))
    next_ = now.revision + 1;
  if (opened_at_ == 0) opened_at_ = now.revision;
  // The shards still say whether the caller may ask. The watch ends when all have begun.
  if (const int64_t end = mvcc::EndOfSkipForWatch(now.skips, next_))
    compacted_ = std::max(end, now.compacted);
  const mvcc::KeyRange keys{spec_.key, spec_.range_end};
  for (const Shard& shard : now.list->Owners(keys)) {
    std::string request;
    AppendReadHead(now.ItemOf(shard.group), /*judged=*/false, caller_.get(), &request);
    const mvcc::KeyRange own = shard.bounds.Clip(keys).value_or(keys);
    codec::Append(&request, own.key, own.range_end, next_, codec::Fixed(spec_.flags));
    Inner& inner = *inner_.emplace_back(
        std::make_unique<Inner>(*this, shard.group, std::min(next_ - 1, now.revision)));
    inner.stream = context().calls.Open({shard.group, kWatchStream, Place::kCopy}, request,
                                        Time() + 2 * context().limits.election_timeout, &inner);
  }
  opening_ = inner_.size();
}

void MergedWatch::OnNews(Inner& inner, std::string_view message) {
  WireReader reader(message);
  const WatchNews news{reader.U8()};
  const auto revision = static_cast<int64_t>(reader.Varint());
  if (news == WatchNews::kBegun) {
    if (--opening_ > 0) return;
    begun_ = opened_at_;
    tries_ = 0;
    stuck_since_ = env::Time::Never();
  } else if (news == WatchNews::kCompacted) {
    compacted_ = std::max(compacted_, revision);
    // Another shard may still refuse the caller.
    if (opening_ > 0) return;
  } else {
    while (!reader.rest().empty()) {
      const std::string_view bytes = reader.String();
      const int64_t changed = NumberField(BytesField(bytes, 2), 3);
      if (changed < next_) continue;
      const size_t cost =
          Inner::Cost(inner.events.emplace_back(Inner::Event{changed, std::string(bytes)}));
      inner.bytes += cost;
      waiting_bytes_ += cost;
      share_.Add(cost);
      wanted_ = std::max(wanted_, changed);
    }
    inner.complete = std::max(inner.complete, revision);
    inner.Regulate();
  }
  if (compacted_ != 0 && opening_ == 0) Park();
  Chase();
  observer_();
}

// Events that could be given are lost with the rest, and read again.
void MergedWatch::OnFailure(const Status& why) {
  Park();
  if (!MayPass(why) && why.reason() != Reason::kTooManyRequests) {
    failure_ = why;
    return observer_();
  }
  compacted_ = 0;
  parked_ = false;
  // A sealed shard has lost no leader, however long its replacement takes.
  stuck_since_ = IsMoved(why) ? env::Time::Never() : std::min(stuck_since_, Time());
  if (!std::exchange(asking_, true)) {
    context().executor.Schedule(Time() + context().PauseAfter(tries_++), Guard([this] {
                                  asking_ = false;
                                  if (!parked_) AskNow();
                                }));
  }
  observer_();
}

int64_t MergedWatch::Complete() const {
  int64_t lowest = INT64_MAX, highest = 0;
  for (const std::unique_ptr<Inner>& inner : inner_) {
    lowest = std::min(lowest, inner->complete);
    highest = std::max(highest, inner->complete);
  }
  return MUTATION("shard-watch-passes-quiet-shard") ? highest : lowest;
}

void MergedWatch::Chase() {
  const auto lags = [this](const std::unique_ptr<Inner>& inner) {
    return inner->complete < wanted_ && inner->asked <= inner->complete;
  };
  if (live() && std::ranges::any_of(inner_, lags)) AskNow();
}

void MergedWatch::CloseUpTo(int64_t revision) {
  wanted_ = std::max(wanted_, revision);
  Chase();
}

int64_t MergedWatch::Take(int64_t most, std::vector<std::string>* events) {
  if (!live()) return 0;
  int64_t reached = std::min(Complete(), most);
  for (size_t bytes = 0;;) {
    int64_t revision = INT64_MAX;
    for (const std::unique_ptr<Inner>& inner : inner_)
      revision = std::min(revision, inner->First());
    if (revision > reached) break;
    for (const std::unique_ptr<Inner>& inner : inner_) {
      for (; inner->First() == revision; ++inner->taken) {
        const size_t cost = Inner::Cost(inner->events[inner->taken]);
        events->push_back(std::move(inner->events[inner->taken].bytes));
        bytes += cost;
        inner->bytes -= cost;
        waiting_bytes_ -= cost;
        share_.Release(cost);
      }
    }
    if (bytes >= kTakenEventBytes) reached = revision;
  }
  for (const std::unique_ptr<Inner>& inner : inner_) {
    if (2 * inner->taken >= inner->events.size()) {
      const auto taken = static_cast<ptrdiff_t>(std::exchange(inner->taken, 0));
      inner->events.erase(inner->events.begin(), inner->events.begin() + taken);
    }
    inner->Regulate();
  }
  next_ = std::max(next_, reached + 1);
  return reached;
}

}  // namespace cairn::sharding
