// Compares the hub with a twin that keeps all of history and searches it for each watch.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/watch/watch_harness.h"

namespace cairn::mvcc::watch_twin_test {
namespace {

constexpr std::string_view kFromKey("\0", 1);

struct Past {
  int64_t revision;
  bool deleted;
  OwnedKeyValue kv;
  std::optional<OwnedKeyValue> before;
};

// What a watch should do.
struct TwinWatch {
  std::string key, end;
  int64_t start = 0;  // the first revision that it wants
  bool no_put = false, no_delete = false, prev_kv = false;
  size_t at = 0;           // position in the history: everything before it is done
  int64_t told = 0;        // complete up to here, by what it was told
  bool cancelled = false;  // by compaction

  bool Takes(const Past& p) const {
    if (p.revision < start || (p.deleted ? no_delete : no_put)) return false;
    if (end.empty()) return p.kv.key == key;
    return p.kv.key >= key && (end == kFromKey || p.kv.key < end);
  }
};

class WatchTwin {
 public:
  explicit WatchTwin(uint64_t seed) : random_(seed), harness_(seed, Options(), Windows()) {}

  void Run(int steps) {
    for (int i = 0; i < steps && !::testing::Test::HasFailure(); ++i) Step();
    // All clients read again, so everything must be given out.
    for (auto& [number, client] : clients_) {
      client.receiver->MakeRoom(SIZE_MAX);
      harness_.hub().Resume(client.stream);
    }
    for (int i = 0; i < 50; ++i) harness_.Run();
    for (auto& [number, client] : clients_) Check(client);
    for (const auto& [number, client] : clients_) {
      for (const auto& [id, watch] : client.watches) {
        if (watch.cancelled) continue;
        for (size_t at = watch.at; at < history_.size(); ++at) {
          ASSERT_FALSE(watch.Takes(history_[at])) << "watch " << id << " of client " << number
                                                  << " lacks revision " << history_[at].revision;
        }
      }
    }
    EXPECT_EQ(harness_.hub().stats().behind, 0u);
    EXPECT_EQ(harness_.hub().stats().events, events_);
    EXPECT_TRUE(harness_.failure.ok());
  }

  uint64_t events() const { return events_; }
  uint64_t refusals() const { return refusals_; }
  uint64_t compacted() const { return compacted_; }

 private:
  struct Client {
    std::unique_ptr<TestReceiver> receiver;
    WatchStreamId stream;
    std::map<int64_t, TwinWatch> watches;
    std::set<int64_t> cancelled_ids;  // by the client
  };

  WatchHubOptions Options() {
    WatchHubOptions options;
    options.slice_steps = static_cast<uint32_t>(random_.Between(1, 40));
    options.pass_bytes = random_.Between(1, 2000);
    options.many_watches = static_cast<uint32_t>(random_.Between(1, 10));
    options.cohorts = random_.Between(1, 3);
    options.cohort_span = static_cast<int64_t>(random_.Between(0, 50));
    return options;
  }
  StoreOptions Windows() {
    return {.window_bytes = random_.Between(2'000, 50'000), .max_sealed_windows = 2};
  }

  std::string Key() { return "k" + std::to_string(random_.Below(12)); }

  void Step() {
    const uint64_t what = random_.Below(100);
    if (what < 40) {
      Write();
    } else if (what < 50) {
      AddWatch();
    } else if (what < 54) {
      Cancel();
    } else if (what < 58) {
      Connect();
    } else if (what < 60) {
      Disconnect();
    } else if (what < 75) {
      ChangeRoom();
    } else if (what < 78) {
      AskForProgress();
    } else if (what < 80) {
      harness_.store().Flush();
    } else if (what < 82) {
      Compact();
    } else {
      harness_.Run(env::microseconds(random_.Between(1, 300)));
      for (auto& [number, client] : clients_) Check(client);
    }
  }

  void Write() {
    Store& store = harness_.store();
    WriteTxn& txn = store.Begin(harness_.h().next());
    const int64_t revision = store.revision() + 1;
    std::set<std::string> touched;
    const uint64_t changes = random_.Chance(0.8) ? 1 : random_.Between(1, 10);
    for (uint64_t i = 0; i < changes; ++i) {
      const std::string key = Key();
      if (!touched.insert(key).second) continue;
      const auto now = latest_.find(key);
      std::optional<OwnedKeyValue> before;
      if (now != latest_.end()) before = now->second;
      if (random_.Chance(0.75)) {
        const std::string value(random_.Below(60), 'v');
        ASSERT_TRUE(txn.Put(key, value, 0).ok());
        const OwnedKeyValue kv{key,
                               value,
                               before ? before->create_revision : revision,
                               revision,
                               before ? before->version + 1 : 1,
                               0};
        history_.push_back({revision, false, kv, before});
        latest_[key] = kv;
      } else {
        const Result<int64_t> deleted = txn.DeleteRange({key, {}});
        ASSERT_TRUE(deleted.ok());
        ASSERT_EQ(*deleted, before ? 1 : 0);
        if (!before) continue;
        history_.push_back({revision, true, {key, "", 0, revision, 0, 0}, before});
        latest_.erase(key);
      }
    }
    txn.Commit();
  }

  void AddWatch() {
    Client* client = Any();
    if (client == nullptr) return;
    const int64_t revision = harness_.store().revision();
    TwinWatch watch;
    watch.key = Key();
    if (random_.Chance(0.5)) {
      watch.end = random_.Chance(0.3) ? std::string(kFromKey) : Key() + "~";
    }
    watch.no_put = random_.Chance(0.1);
    watch.no_delete = random_.Chance(0.1);
    watch.prev_kv = random_.Chance(0.3);
    WatchSpec spec{.keys = {watch.key, watch.end}};
    if (random_.Chance(0.6)) {
      spec.start_revision = static_cast<int64_t>(random_.Between(1, revision + 10));
    }
    watch.start = spec.start_revision > 0 ? spec.start_revision : revision + 1;
    if (random_.Chance(0.3)) {
      spec.id = static_cast<int64_t>(random_.Below(20));
      if (random_.Chance(0.3)) spec.id += int64_t{1} << 40;  // an id of more than 32 bits
    }
    spec.no_put = watch.no_put;
    spec.no_delete = watch.no_delete;
    spec.prev_kv = watch.prev_kv;
    spec.progress = random_.Chance(0.5);
    const Result<int64_t> id = harness_.hub().Create(client->stream, spec);
    if (!watch.end.empty() && watch.end != kFromKey && watch.end <= watch.key) {
      ASSERT_FALSE(id.ok());
      ASSERT_EQ(id.status().message(), "watcher range is empty");
      return;
    }
    const auto same = client->watches.find(spec.id);
    if (spec.id != 0 && same != client->watches.end() && !same->second.cancelled) {
      // The watch may have ended already, and the client has not heard of it yet.
      if (!id.ok()) {
        ASSERT_EQ(id.status().message(), "duplicate watch ID provided on the stream");
        return;
      }
    }
    ASSERT_TRUE(id.ok()) << id.status();
    ASSERT_TRUE(spec.id == 0 || *id == spec.id);
    Check(*client);  // what an earlier watch with this id was given
    client->watches[*id] = watch;
  }

  void Cancel() {
    Client* client = Any();
    if (client == nullptr || client->watches.empty()) return;
    auto at = client->watches.begin();
    std::advance(at, random_.Below(client->watches.size()));
    Check(*client);
    ASSERT_EQ(harness_.hub().Cancel(client->stream, at->first), !at->second.cancelled);
    client->watches.erase(at);  // Check fails if anything more comes
  }

  void Connect() {
    if (clients_.size() >= 8) return;
    Client client;
    client.receiver = std::make_unique<TestReceiver>();
    client.stream = harness_.hub().Open(client.receiver.get());
    clients_.emplace(++last_client_, std::move(client));
  }

  void Disconnect() {
    if (clients_.empty()) return;
    auto at = clients_.begin();
    std::advance(at, random_.Below(clients_.size()));
    Check(at->second);
    refusals_ += static_cast<uint64_t>(at->second.receiver->refusals);
    harness_.hub().Close(at->second.stream);
    clients_.erase(at);
  }

  void ChangeRoom() {
    Client* client = Any();
    if (client == nullptr) return;
    if (random_.Chance(0.4)) {
      client->receiver->room = random_.Below(3);
    } else {
      client->receiver->MakeRoom(random_.Chance(0.5) ? SIZE_MAX : random_.Below(20));
      harness_.hub().Resume(client->stream);
    }
  }

  void AskForProgress() {
    Client* client = Any();
    if (client == nullptr) return;
    if (random_.Chance(0.5)) {
      harness_.hub().RequestProgress(client->stream);
    } else {
      harness_.hub().NotifyProgress(client->stream);
    }
  }

  void Compact() {
    Store& store = harness_.store();
    if (store.revision() <= store.compacted_revision() || store.revision() < 2) return;
    const auto low = static_cast<uint64_t>(store.compacted_revision() + 1);
    const auto high = static_cast<uint64_t>(store.revision());
    // Often the newest revision, in the same turn as the commits that this hides.
    const uint64_t to = random_.Chance(0.3) ? high : random_.Between(low, high);
    WriteTxn& txn = store.Begin(harness_.h().next());
    ASSERT_TRUE(txn.Compact(static_cast<int64_t>(to)).ok());
    txn.Commit();
  }

  Client* Any() {
    if (clients_.empty()) return nullptr;
    auto at = clients_.begin();
    std::advance(at, random_.Below(clients_.size()));
    return &at->second;
  }

  // Checks that each client got what comes next according to the twin.
  void Check(Client& client) {
    for (const Given& given : client.receiver->Take()) {
      if (given.kind == Given::kProgress && given.watch_id == kAllWatches) {
        for (auto& [id, watch] : client.watches) {
          if (!watch.cancelled) Complete(id, watch, given.revision);
        }
        continue;
      }
      const auto at = client.watches.find(given.watch_id);
      ASSERT_NE(at, client.watches.end()) << "no such watch: " << given.Text();
      TwinWatch& watch = at->second;
      ASSERT_FALSE(watch.cancelled) << given.Text();
      if (given.kind == Given::kCompacted) {
        // The watch still lacked something below this revision, or began there.
        ASSERT_LT(watch.start, given.revision);
        ASSERT_LT(watch.told + 1, given.revision);
        ASSERT_LE(given.revision, harness_.store().compacted_revision());
        watch.cancelled = true;
        ++compacted_;
        continue;
      }
      for (const mvccpb::Event& event : given.events) CheckEvent(watch, given, event);
      Complete(at->first, watch, given.revision);
      if (::testing::Test::HasFailure()) return;
    }
  }

  void CheckEvent(TwinWatch& watch, const Given& given, const mvccpb::Event& event) {
    ++events_;
    while (watch.at < history_.size() && !watch.Takes(history_[watch.at])) ++watch.at;
    ASSERT_LT(watch.at, history_.size()) << "a revision that does not exist yet: " << given.Text();
    const Past& past = history_[watch.at++];
    const bool is_delete = event.type() == mvccpb::Event::DELETE;
    ASSERT_EQ(is_delete, past.deleted) << given.Text();
    ASSERT_EQ(Owned(event.kv()), past.kv) << given.Text();
    if (event.has_prev_kv()) {
      ASSERT_TRUE(watch.prev_kv && past.before.has_value());
      ASSERT_EQ(Owned(event.prev_kv()), *past.before);
    } else if (watch.prev_kv && past.before.has_value()) {
      ASSERT_LT(past.revision - 1, harness_.store().compacted_revision()) << given.Text();
    }
  }

  // The watch has everything up to `revision` and nothing above it, because revisions are given out
  // whole.
  void Complete(int64_t id, TwinWatch& watch, int64_t revision) {
    ASSERT_GE(revision, watch.told);
    watch.told = revision;
    while (watch.at < history_.size() && !watch.Takes(history_[watch.at])) ++watch.at;
    if (watch.at < history_.size()) {
      ASSERT_GT(history_[watch.at].revision, revision) << "watch " << id << " has missed it";
    }
    for (size_t i = watch.at; i-- > 0 && history_[i].revision > revision;) {
      ASSERT_FALSE(watch.Takes(history_[i]))
          << "watch " << id << " was given more than it was told";
    }
  }

  static OwnedKeyValue Owned(const mvccpb::KeyValue& kv) {
    return {kv.key(),          kv.value(),   kv.create_revision(),
            kv.mod_revision(), kv.version(), kv.lease()};
  }

  Random random_;
  HubHarness harness_;
  std::vector<Past> history_;
  std::map<std::string, OwnedKeyValue> latest_;
  std::map<int, Client> clients_;
  int last_client_ = 0;
  uint64_t events_ = 0;
  uint64_t refusals_ = 0;
  uint64_t compacted_ = 0;
};

TEST(WatchTwinTest, EveryWatchIsGivenExactlyItsEvents) {
  uint64_t events = 0, refusals = 0, compacted = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    WatchTwin twin(seed);
    twin.Run(1500);
    if (HasFailure()) return;
    events += twin.events();
    refusals += twin.refusals();
    compacted += twin.compacted();
  }
  // Checks that the test had enough to do.
  EXPECT_GT(events, 100'000u);
  EXPECT_GT(refusals, 1'000u);
  EXPECT_GT(compacted, 500u);
}

}  // namespace
}  // namespace cairn::mvcc::watch_twin_test
