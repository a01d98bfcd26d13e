// For tests: a hub over a store in a simulated world, and receivers that remember what they get.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/kv.pb.h"
#include "src/store/mvcc/store_harness.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::mvcc {

inline void FillMessage(const KeyValue& kv, mvccpb::KeyValue* to) {
  to->set_key(std::string(kv.key));
  to->set_value(std::string(kv.value));
  to->set_create_revision(kv.create_revision);
  to->set_mod_revision(kv.mod_revision);
  to->set_version(kv.version);
  to->set_lease(kv.lease);
}

inline constexpr EventFormat kTestEvents{
    [](const Change& change, std::string* to) {
      mvccpb::Event event;
      event.set_type(change.deleted ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
      FillMessage(change.kv, event.mutable_kv());
      event.AppendToString(to);
    },
    [](const KeyValue& previous, std::string* to) {
      mvccpb::Event event;
      FillMessage(previous, event.mutable_prev_kv());
      event.AppendToString(to);
    }};

// One call by a hub, decoded.
struct Given {
  enum Kind { kEvents, kProgress, kCompacted };
  Kind kind = kEvents;
  int64_t watch_id = 0;
  int64_t revision = 0;
  bool fragment = false;
  std::vector<mvccpb::Event> events;

  // "3: put a=1 @5, delete b @6 | 7"; "3: progress | 7"; "3: compacted | 7"
  std::string Text() const {
    std::string text = std::to_string(watch_id) + ": ";
    if (kind == kProgress) text += "progress";
    if (kind == kCompacted) text += "compacted";
    for (size_t i = 0; i < events.size(); ++i) {
      const mvccpb::Event& e = events[i];
      if (i > 0) text += ", ";
      text += e.type() == mvccpb::Event::PUT ? "put " + e.kv().key() + "=" + e.kv().value()
                                             : "delete " + e.kv().key();
      text += " @" + std::to_string(e.kv().mod_revision());
      if (e.has_prev_kv()) text += " was " + e.prev_kv().value();
    }
    return text + " | " + std::to_string(revision);
  }
};

class TestReceiver final : public WatchReceiver {
 public:
  bool OnEvents(const WatchEvents& events) override {
    if (room == 0) return Refuse();
    --room;
    Given given{Given::kEvents, events.watch_id, events.revision, events.fragment, {}};
    for (const std::string_view bytes : events.events) {
      EXPECT_TRUE(
          given.events.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
      encoded_at.push_back(bytes.data());
    }
    EXPECT_FALSE(given.events.empty());
    given_.push_back(std::move(given));
    if (on_given) on_given();
    return true;
  }
  bool OnProgress(int64_t watch_id, int64_t revision) override {
    if (room == 0) return Refuse();
    --room;
    given_.push_back({Given::kProgress, watch_id, revision, false, {}});
    return true;
  }
  void OnCompacted(int64_t watch_id, int64_t compacted_revision) override {
    given_.push_back({Given::kCompacted, watch_id, compacted_revision, false, {}});
  }

  std::vector<Given> Take() { return std::exchange(given_, {}); }
  std::vector<std::string> TakeText() {
    std::vector<std::string> text;
    for (const Given& given : Take()) text.push_back(given.Text());
    return text;
  }

  size_t room = SIZE_MAX;  // calls that the receiver will accept
  int refusals = 0;
  std::vector<const char*> encoded_at;
  std::function<void()> on_given;

 private:
  bool Refuse() {
    EXPECT_FALSE(refused_) << "nothing comes between a refusal and Resume";
    refused_ = true;
    ++refusals;
    return false;
  }

 public:
  // Makes room again. The caller must tell the hub too.
  void MakeRoom(size_t calls) {
    room = calls;
    refused_ = false;
  }
  bool refused() const { return refused_; }

 private:
  std::vector<Given> given_;
  bool refused_ = false;
};

class HubHarness {
 public:
  explicit HubHarness(uint64_t seed = 1, WatchHubOptions options = {}, StoreOptions store = {},
                      StoreHarness::WrapFiles wrap = nullptr)
      : store_(seed, store, std::move(wrap)),
        hub_(std::make_unique<WatchHub>(*store_.host().process(), store_.store(), kTestEvents,
                                        options)) {
    hub_->SetFailureObserver([this](const Status& why) { failure = why; });
  }

  WatchHub& hub() { return *hub_; }
  StoreHarness& h() { return store_; }
  Store& store() { return store_.store(); }
  void Put(std::string_view key, std::string_view value) { store_.Put(key, value); }
  // Runs the loop for a moment.
  void Run(env::Duration time = env::milliseconds(1)) { store_.world().RunFor(time); }
  void DropHub() { hub_.reset(); }

  Status failure;

 private:
  StoreHarness store_;
  std::unique_ptr<WatchHub> hub_;
};

}  // namespace cairn::mvcc
