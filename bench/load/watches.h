// Watches: a load of many watchers of one key that receives puts (kWatch), or of watches of keys
// that nobody puts (kIdleWatch).
//
// kWatch counts events. A latency ends when a watcher has the event. In a closed loop it starts
// when the put was sent; `streams` puts are in flight, each until its answer and all its events
// have arrived. In an open loop it starts when the put was due.
//
// With a user, the load logs in once. If its token becomes invalid, the run fails.
//
// It also checks the events: each watcher must get each put exactly once, in the order of
// revisions. A lost, duplicated or reordered event fails the run. Only complete puts are measured:
// those sent (or due) in the measured period, with all their events.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "bench/load/load.h"
#include "bench/load/login.h"
#include "bench/load/requests.h"
#include "src/base/lifetime.h"
#include "src/net/http/client/client.h"

namespace cairn::load {

class Watches final : public Load, private http::UnaryReceiver {
 public:
  Watches(const env::Env& env, const Options& options);
  ~Watches() override;

  void Start(env::Task done) override;
  const Outcome& outcome() const override { return meter_.outcome(); }

 private:
  class Stream;
  enum class Phase { kCreate, kLoad, kDrain, kDone };

  // One put and its events.
  struct Round {
    env::Time since;
    uint64_t events = 0;
    bool answered = false;
  };

  void OnLogin(const Status& status);
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;
  void OnCreated();
  // `number`: the put that caused the event. `in_order`: the event came in the right order for its
  // watcher.
  void OnEvent(env::Time now, uint64_t number, bool in_order);
  void BeginLoad();
  void EndLoad();
  void PutNext(env::Time since);
  void PutDue();
  void CloseRounds();
  void Finish();
  void Fail(const Status& why);
  void CheckPatience();
  // Runs `what` at `at`, unless this object is destroyed before that.
  void At(env::Time at, env::Task what);
  std::unique_ptr<http::GrpcClient> Open(size_t number);

  env::Env env_;
  env::Executor& executor_;
  const Options& options_;
  RequestMaker requests_;
  Meter meter_;
  Login login_;
  env::Task done_;

  // For the watchers. The last one sends the puts.
  std::vector<std::unique_ptr<http::GrpcClient>> clients_;
  std::vector<std::unique_ptr<Stream>> streams_;
  http::ClientMethod put_;

  Phase phase_ = Phase::kCreate;
  env::Time started_, last_step_;
  uint32_t created_ = 0;

  Schedule schedule_;
  std::deque<Round> rounds_;  // starting with the oldest incomplete one
  uint64_t first_round_ = 0;  // the number of rounds_.front()
  uint64_t next_round_ = 0;
  uint64_t whole_rounds_ = 0;  // complete puts in the measured period
  uint64_t disorder_ = 0;      // events reordered, duplicated or not of our puts
  Lifetime lifetime_;
};

}  // namespace cairn::load
