#include "sim/watchers.h"

#include <algorithm>

#include "sim/transactions.h"

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::sim::Process;

// A client's stream at one member. It receives events on the member's loop and sends them to the
// client.
class Watchers::Stream final : public mvcc::WatchReceiver,
                               public std::enable_shared_from_this<Stream> {
 public:
  Stream(Watchers& watchers, Client& client, size_t member, Process& process)
      : watchers_(watchers),
        client_(client),
        member_(member),
        process_(process),
        serial_(process.host().process()->serial()) {}

  // ---- On the member's loop ----
  void Open(mvcc::WatchHub& hub) {
    hub_ = &hub;
    life_ = GroupLife();
    id_ = hub.Open(this);
    for (const size_t watch : client_.watches) Create(watch);
  }
  void Refuse() { refused_ = true; }
  void Close() {
    if (open()) std::exchange(hub_, nullptr)->Close(id_);
  }
  void RequestProgress() {
    if (open()) hub_->RequestProgress(id_);
  }

  bool OnEvents(const mvcc::WatchEvents& given) override {
    if (Slow()) return false;
    WatchSegment::Batch batch{given.revision, {}};
    for (const std::string_view bytes : given.events) {
      CHECK(
          batch.events.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    }
    Send([this, watch = WatchOf(given.watch_id), batch = std::move(batch)]() mutable {
      Take(watch, std::move(batch));
    });
    return true;
  }
  bool OnProgress(int64_t watch_id, int64_t revision) override {
    if (Slow()) return false;
    std::vector<size_t> watches;
    for (const auto& [id, watch] : ids_) {
      if (watch_id == mvcc::kAllWatches || watch_id == id) watches.push_back(watch);
    }
    Send([this, watches = std::move(watches), revision] {
      for (const size_t watch : watches) Take(watch, {revision, {}});
    });
    return true;
  }
  void OnCompacted(int64_t watch_id, int64_t revision) override {
    const size_t watch = WatchOf(watch_id);
    std::erase_if(ids_, [&](const auto& entry) { return entry.first == watch_id; });
    Send([this, watch, revision] {
      WatchLog& log = watchers_.logs_[watch];
      log.segments.back().compacted = revision;
      log.next = revision;
      OnLoop([this, watch] { Create(watch); });
    });
  }

  // ---- In the world ----
  size_t member() const { return member_; }
  bool refused() const { return refused_; }
  bool alive() const {
    const Process* now = watchers_.cluster_.host(member_).process();
    return now != nullptr && now->serial() == serial_ && (hub_ == nullptr || open());
  }
  // Runs `task` on the member's loop, if the stream still exists then.
  void OnLoop(absl::AnyInvocable<void()> task) {
    if (!alive()) return;
    process_.Post([self = weak_from_this(), task = std::move(task)]() mutable {
      if (const auto stream = self.lock(); stream != nullptr && stream->open()) task();
    });
  }

 private:
  uint64_t GroupLife() const { return watchers_.cluster_.checks(kFirstGroup).life(member_); }
  // The hub ends with its group.
  bool open() const { return hub_ != nullptr && life_ == GroupLife(); }
  Random& random() { return watchers_.random_; }

  void Create(size_t watch) {
    WatchLog& log = watchers_.logs_[watch];
    mvcc::WatchSpec spec;
    spec.keys = {log.key, log.range_end};
    spec.no_put = log.no_put;
    spec.no_delete = log.no_delete;
    spec.prev_kv = log.prev_kv;
    int64_t start = log.next;
    const bool alone = client_.watches.size() == 1;
    if (start == 0) start = watchers_.FirstRevision(hub_->revision(), alone);
    // There are two ways to ask for the next revision; use both.
    spec.start_revision = start == hub_->revision() + 1 && random().Chance(0.5) ? 0 : start;
    const auto id = hub_->Create(id_, spec);
    CHECK(id.ok(), id.status().ToString());
    ids_[*id] = watch;
    Send([this, watch, start] {
      WatchLog& created = watchers_.logs_[watch];
      watchers_.resumed_ += created.segments.empty() ? 0 : 1;
      created.segments.push_back({member_, start, {}, 0});
      created.next = start;
    });
  }

  size_t WatchOf(int64_t id) const {
    const auto it = ids_.find(id);
    CHECK(it != ids_.end(), "events for a watch that is none of ours");
    return it->second;
  }

  // Sometimes has no room now, and has room again a bit later.
  bool Slow() {
    if (watchers_.settled_ || !random().Chance(0.1)) return false;
    process_.Schedule(process_.Now() + milliseconds(random().Below(300)),
                      [self = weak_from_this()] {
                        const auto stream = self.lock();
                        if (stream != nullptr && stream->open()) stream->hub_->Resume(stream->id_);
                      });
    return true;
  }

  // The data arrives if the member is alive when the turn reaches this point and the client is
  // still listening.
  void Send(absl::AnyInvocable<void()> arrive) {
    if (!process_.alive()) return;
    watchers_.world_.At(process_.Moment(),
                        [self = weak_from_this(), arrive = std::move(arrive)]() mutable {
                          const auto stream = self.lock();
                          if (stream == nullptr || !stream->alive()) return;
                          if (stream->client_.stream == stream) arrive();
                        });
  }

  void Take(size_t watch, WatchSegment::Batch batch) {
    WatchLog& log = watchers_.logs_[watch];
    watchers_.events_ += batch.events.size();
    log.next = std::max(log.next, batch.upto + 1);
    log.segments.back().batches.push_back(std::move(batch));
  }

  Watchers& watchers_;
  Client& client_;
  const size_t member_;
  Process& process_;
  const uint64_t serial_;
  bool refused_ = false;           // the member does not accept it
  mvcc::WatchHub* hub_ = nullptr;  // null before Open and after Close
  uint64_t life_ = 0;              // of the hub's group
  mvcc::WatchStreamId id_;
  std::map<int64_t, size_t> ids_;  // the hub's id -> position in logs_
};

Watchers::Watchers(env::sim::World& world, Cluster& cluster, const RunOptions& options)
    : world_(world), cluster_(cluster), random_(world.random().Fork()) {
  for (size_t c = 0; c < options.watchers; ++c) {
    auto client = std::make_unique<Client>(Client{.number = c, .watches = {}, .stream = nullptr});
    for (uint64_t n = random_.Between(1, 4); n > 0; --n) {
      WatchLog log;
      log.number = logs_.size();
      log.key = KeyName(random_.Below(options.keys));
      if (random_.Chance(0.6)) {
        log.key = "k";
        log.range_end = random_.Chance(0.5) ? "m" : KeyName(random_.Below(options.keys)) + "x";
      }
      log.no_put = random_.Chance(0.1);
      log.no_delete = !log.no_put && random_.Chance(0.1);
      log.prev_kv = random_.Chance(0.4);
      client->watches.push_back(logs_.size());
      logs_.push_back(std::move(log));
    }
    clients_.push_back(std::move(client));
  }
}

Watchers::~Watchers() = default;

void Watchers::Start() {
  for (const auto& client : clients_) Again(*client, milliseconds(random_.Below(2000)));
}

// Picks a revision in the past or the next one. A watch that is alone on its stream may also start
// in the future. (As in etcd, a stream gets no progress reports until all its watches have started,
// which might never happen.)
int64_t Watchers::FirstRevision(int64_t now, bool alone) {
  if (random_.Chance(0.3))
    return 1 + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(now)));
  return now + 1 + (alone && random_.Chance(0.5) ? static_cast<int64_t>(random_.Below(10)) : 0);
}

void Watchers::Again(Client& client, Duration after) {
  world_.After(after, [this, &client] { Connect(client); });
}

void Watchers::Connect(Client& client) {
  const size_t member = cluster_.AnyMember(random_);
  Process* process = cluster_.LoopOf(member);
  if (process == nullptr) return Again(client, milliseconds(20));
  client.stream = std::make_shared<Stream>(*this, client, member, *process);
  cluster_.Post(member, kFirstGroup,
                [stream = client.stream](Process&, member::GroupMember* there) {
                  if (!stream->alive()) return;
                  if (there == nullptr || !there->replica().health().ok()) return stream->Refuse();
                  stream->Open(there->watch_hub());
                });
  Look(client);
}

// Notices that the member has died, as a connection would. Sometimes leaves a living member.
void Watchers::Look(Client& client) {
  world_.After(milliseconds(50), [this, &client, stream = std::weak_ptr(client.stream)] {
    if (client.stream == nullptr || stream.lock() != client.stream) return;
    const bool served = client.stream->alive() && !client.stream->refused();
    if (served && (settled_ || !random_.Chance(0.03))) {
      if (random_.Chance(settled_ ? 1 : 0.1))
        client.stream->OnLoop([s = client.stream.get()] { s->RequestProgress(); });
      return Look(client);
    }
    // The stream closes on its loop, and the client hears nothing more from it.
    if (client.stream->alive()) {
      cluster_.LoopOf(client.stream->member())->Post([s = client.stream] { s->Close(); });
    }
    client.stream = nullptr;
    Again(client, milliseconds(random_.Below(100)));
  });
}

bool Watchers::AllGiven(int64_t revision) const {
  return std::all_of(logs_.begin(), logs_.end(),
                     [&](const WatchLog& log) { return log.next > revision; });
}

}  // namespace cairn::sim
