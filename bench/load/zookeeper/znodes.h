// Znodes: a closed loop of ZooKeeper's create, setData or getData, with one session per connection.
//
// The preload makes the nodes that are set and read, 5,000 to a parent. Each session creates its new
// nodes below a parent of its own.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "bench/load/keys.h"
#include "bench/load/load.h"
#include "src/services/zookeeper/client/client.h"

namespace cairn::load {

class Znodes final : public Load {
 public:
  Znodes(const env::Env& env, const Options& options, zookeeper::Op op);
  ~Znodes() override { env_.executor.Cancel(timer_); }

  void Start(env::Task done) override;
  const Outcome& outcome() const override { return meter_.outcome(); }

 private:
  struct Session {
    std::unique_ptr<zookeeper::Client> client;
    std::string parent;  // of its new nodes
  };

  // The load begins when no such call is in flight.
  void SetUp(Session& session, const zookeeper::Call& call);
  void PreloadNextParent(Session& session);
  void BeginLoad();
  void Issue(Session& session);
  zookeeper::Call NextCall(const Session& session);
  std::string_view NextValue();
  void After(env::Duration delay, env::Task task);
  void Finish(const Status& failed);

  env::Env env_;
  const Options& options_;
  const zookeeper::Op op_;  // kCreate, kSetData or kGetData
  KeyChooser keys_;
  Random
      random_;  // differs from run to run, or a warm-up would fetch the very nodes that are read next
  std::string noise_;  // values are cut from it
  Meter meter_{/*open_loop=*/false};
  std::vector<Session> sessions_;
  env::Task done_;  // null once the load has ended
  env::TimerId timer_;
  uint64_t preloaded_ = 0, setting_up_ = 0, issued_ = 0, answered_ = 0;
};

}  // namespace cairn::load
