// MergedWatch: one watch of a client, made of an inner watch in each shard that has some of its keys.
//
// Each inner watch says up to which revision it has sent everything. The lowest of these limits what
// the client gets. If events wait beyond it, the other shards are asked to close up to a Now.
//
// Its only lasting state is the first revision that the client has not been given. After any failure it
// opens all inner watches anew from there, at the shards that have the keys then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/services/sharding/gateway/context.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::sharding {

class MergedWatch final : public Work {
 public:
  struct Spec {
    std::string key, range_end;  // as in mvcc::KeyRange
    int64_t start = 0;           // 0: after the present
    uint8_t flags = 0;           // such as kWatchPrevKv
  };
  // Runs when one of the getters may return something new. It may drop the watch.
  using Observer = absl::AnyInvocable<void()>;

  // `share` is charged for events that wait. Call Park before it goes.
  MergedWatch(Context& context, Spec spec, etcd::BudgetShare& share, Observer observer);
  ~MergedWatch() override;
  void Open(etcd::CallerPtr caller);

  // The revision at which all shards first accepted it. 0: not yet.
  int64_t begun() const { return begun_; }
  // Not Ok: it has ended for good.
  const Status& failure() const { return failure_; }
  int64_t compacted() const { return compacted_; }  // not 0: it has ended for that reason
  // Since when it has found no shard to go on with. Never: it works.
  env::Time stuck_since() const { return stuck_since_; }
  bool live() const { return opening_ == 0 && !inner_.empty(); }
  const std::string& key() const { return spec_.key; }
  int64_t start() const { return spec_.start; }
  // The client has been given everything below this.
  int64_t next() const { return next_; }
  size_t waiting_bytes() const { return waiting_bytes_; }

  // Moves some events of whole revisions up to `most` into *events, and returns the revision up to
  // which the watch then has everything. It moves none only if none can be given yet, and then
  // may return 0.
  int64_t Take(int64_t most, std::vector<std::string>* events);
  // Makes Take get as far as `revision`, which is not above the present.
  void CloseUpTo(int64_t revision);
  // Ends the inner watches and drops the events that wait, until Resume.
  void Park();
  void Resume();

 private:
  class Inner;

  void AskNow();
  void OnNow(const Result<Now>& now);
  void OpenInner(const Now& now);
  void OnNews(Inner& inner, std::string_view message);
  void OnFailure(const Status& why);
  int64_t Complete() const;
  void Chase();

  Spec spec_;
  etcd::BudgetShare& share_;
  Observer observer_;
  etcd::CallerPtr caller_;
  std::vector<std::unique_ptr<Inner>> inner_;  // in key order
  size_t opening_ = 0;                         // of them
  int64_t opened_at_ = 0, begun_ = 0;
  int64_t next_ = 0;
  int64_t wanted_ = 0;  // all shards should get this far
  size_t waiting_bytes_ = 0;
  bool asking_ = false;  // for a Now, or pausing before that
  bool parked_ = false;
  uint32_t tries_ = 0;
  env::Time stuck_since_ = env::Time::Never();
  Status failure_;
  int64_t compacted_ = 0;
};

}  // namespace cairn::sharding
