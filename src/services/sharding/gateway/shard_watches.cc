#include "src/services/sharding/gateway/shard_watches.h"

#include <algorithm>
#include <memory>
#include <string>

#include "src/base/lifetime.h"
#include "src/base/mutation.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {
namespace {

// A watch pauses while its gateway has not read this much. Its messages have about the same size.
constexpr size_t kWatchUnreadBytes = 256 << 10;
constexpr size_t kWatchesReviewedAtOnce = 2000;

}  // namespace

class ShardWatches::InnerWatch final : public StreamServer, private mvcc::WatchReceiver {
 public:
  InnerWatch(ShardWatches& owner, const Request& request, Stream& stream)
      : owner_(&owner), number_(++owner.last_), stream_(stream), hub_(parts().group.watch_hub()) {
    owner.watches_.emplace(number_, this);
    WireReader reader(request.body);
    int64_t start = 0;
    uint8_t flags = 0;
    codec::Read(reader, head_, key_, range_end_, start, codec::Fixed(flags));
    parts().Await(head_, request.deadline,
                  lifetime_.Guard([this, start, flags](const Status& ready) {
                    if (owner_ == nullptr) return;
                    if (const Status begun = ready.ok() ? Begin(start, flags) : ready; !begun.ok())
                      End(begun);
                  }));
  }
  ~InnerWatch() override { Leave(); }

  // A gateway opens a watch anew after the last revision that it has heard of. So it must hear of
  // each compaction, and of the end.
  void Review() {
    if (begun() && Judge()) hub_.RequestProgress(id_);
  }
  void End(const Status& why) {
    Leave();
    stream_.Finish(why);
  }
  void Leave() {
    if (owner_ == nullptr) return;
    if (begun()) hub_.Close(id_);
    std::exchange(owner_, nullptr)->watches_.erase(number_);
  }

 private:
  ShardParts& parts() const { return owner_->parts_; }
  bool begun() const { return id_ != mvcc::WatchStreamId(); }

  Status Begin(int64_t start, uint8_t flags) {
    if (start <= 0) return command::Malformed();
    if (!owner_->Serves()) return Refuse(Refusal::kMoved);
    if (Status may = parts().MayRead(head_, {key_, range_end_}); !may.ok()) return may;
    judged_ = parts().directory.generation();
    id_ = hub_.Open(this);
    // The hub reports no progress to a watch that begins in its future.
    const Result<int64_t> made =
        hub_.Create(id_, {.keys = {key_, range_end_},
                          .start_revision = std::min(start, parts().store.revision() + 1),
                          .no_put = (flags & kWatchNoPut) != 0,
                          .no_delete = (flags & kWatchNoDelete) != 0,
                          .prev_kv = (flags & kWatchPrevKv) != 0});
    if (!made.ok()) return made.status();
    Tell(WatchNews::kBegun, 0);
    // Otherwise the gateway might not learn how far a quiet shard is before the next compaction.
    if (start <= parts().store.revision()) hub_.RequestProgress(id_);
    return OkStatus();
  }
  // Each event comes after this, so none shows what the user may not see. False: the watch has ended.
  bool Judge() {
    const uint64_t generation = parts().directory.generation();
    if (std::exchange(judged_, generation) == generation || MUTATION("watch-after-revocation"))
      return true;
    const Status may = parts().MayRead(head_, {key_, range_end_});
    if (!may.ok()) End(may);
    return may.ok();
  }
  void Tell(WatchNews news, int64_t revision, std::span<const std::string_view> events = {}) {
    stream_.Send(codec::Encode(codec::Fixed(news), revision, codec::Rest(events)));
  }

  // ---- From the gateway

  // It asks for all events up to a Now.
  void OnMessage(std::string_view message) override {
    if (owner_ == nullptr || !begun()) return;
    WireReader reader(message);
    const auto now = static_cast<int64_t>(reader.Varint());
    const auto item = static_cast<int64_t>(reader.Varint());
    const env::Time deadline = parts().executor.Now() + parts().limits.request_timeout;
    parts().copy.Close(item, deadline, lifetime_.Guard([this, now](const Status& closed) {
      if (owner_ == nullptr) return;
      if (closed.ok()) closed_ = std::max(closed_, now);
      if (!closed.ok()) failure_ = closed;
      hub_.RequestProgress(id_);
    }));
  }
  void OnDrained() override {
    if (owner_ != nullptr && begun()) hub_.Resume(id_);
  }
  void OnEnd(const Status&) override { Leave(); }

  // ---- From the hub

  bool OnEvents(const mvcc::WatchEvents& events) override {
    if (!Judge()) return true;
    if (stream_.unread_bytes() >= kWatchUnreadBytes) return false;
    for (std::span<const std::string_view> rest = events.events; !rest.empty();) {
      size_t taken = 0;
      for (size_t bytes = 0; taken < rest.size() && bytes < kWatchUnreadBytes; ++taken)
        bytes += rest[taken].size();
      Tell(WatchNews::kEvents, taken == rest.size() ? events.revision : 0, rest.first(taken));
      rest = rest.subspan(taken);
    }
    return true;
  }
  bool OnProgress(int64_t, int64_t revision) override {
    Tell(WatchNews::kEvents, std::max(revision, closed_));
    if (!owner_->Serves()) failure_ = Refuse(Refusal::kMoved);
    if (!failure_.ok()) End(failure_);
    return true;
  }
  void OnCompacted(int64_t, int64_t compacted_revision) override {
    Tell(WatchNews::kCompacted, compacted_revision);
  }

  ShardWatches* owner_;  // null: the watch has ended
  const uint64_t number_;
  Stream& stream_;
  mvcc::WatchHub& hub_;
  ReadHead head_;
  std::string key_, range_end_;
  mvcc::WatchStreamId id_;
  uint64_t judged_ = 0;  // Directory::generation() at the last judgement
  int64_t closed_ = 0;   // the store has all changes up to here
  Status failure_;       // ends the watch after its next report
  Lifetime lifetime_;
};

ShardWatches::ShardWatches(ShardParts& parts, Calls& calls, NodeId self)
    : parts_(parts),
      review_(parts.executor, [this] { ReviewSome(); }),
      member_(self, parts.group.cluster(), parts.group.replica()),
      // Another copy may do better, and a client that requires a leader must be told.
      leader_loss_(parts.executor, member_, parts.limits.election_timeout, [this] {
        while (!watches_.empty()) watches_.begin()->second->End(etcd::NoLeader());
      }) {
  calls.HandleStream(parts.group.id(), kWatchStream,
                     [this](const Request& request, Stream& stream) {
                       return std::make_unique<InnerWatch>(*this, request, stream);
                     });
  parts.copy.machine().observers().Add(this, [this] { Review(); });
  parts.group.replica_observers().Add(this, [this] {
    leader_loss_.OnReplicaChanged();
    Review();
  });
}

ShardWatches::~ShardWatches() {
  while (!watches_.empty()) watches_.begin()->second->Leave();
  parts_.copy.machine().observers().Remove(this);
  parts_.group.replica_observers().Remove(this);
}

bool ShardWatches::Serves() const {
  return parts_.group.serves() && member_.health().ok() &&
         parts_.copy.machine().phase() == ShardMachine::Phase::kOpen;
}

void ShardWatches::Review() {
  const Seen now{Serves(), parts_.store.compacted_revision(), parts_.directory.generation()};
  if (std::exchange(seen_, now) == now) return;
  reviewed_ = 0;
  review_.Request();
}

void ShardWatches::ReviewSome() {
  for (size_t done = 0; done < kWatchesReviewedAtOnce; ++done) {
    const auto next = watches_.upper_bound(reviewed_);
    if (next == watches_.end()) return;
    reviewed_ = next->first;
    // The hub of a copy that has stopped may never report again.
    member_.health().ok() ? next->second->Review() : next->second->End(Refuse(Refusal::kMoved));
  }
  parts_.executor.Post([this] { review_.Request(); });
}

}  // namespace cairn::sharding
