// The clients of a sharded store. They use etcd's API at any member, and write down what they see.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/violations.h"
#include "sim/connection.h"
#include "sim/counts.h"
#include "sim/excuses.h"
#include "sim/options.h"
#include "sim/sharding/history.h"

namespace cairn::sim::shard {

inline constexpr std::string_view kStoreName = "bank";

// The state that all clients of a run share.
struct Crowd {
  const RunOptions& options;
  History& history;
  Violations& violations;
  Counts& counts;
  Excuses& excuses;
  // The chances of the client's jobs, in the order of Client::Work.
  std::vector<uint64_t> weights = {};
  std::string root_token = {}, user_token = {};  // empty without users
  bool calm = false;  // no fault is left, so every call must get an answer
  bool may_compact = true;
  env::Time hurry_until = {};  // until then clients hardly think
  bool stopping = false;
  env::Time last_snapshot = {};  // when a copy was last closed to take one
  // Whether a copy has stopped for a snapshot, and is not closed yet.
  std::function<bool()> snapshot_waits = [] { return false; };
};

class Client {
 public:
  Client(env::sim::Process& process, Crowd& crowd) : process_(process), crowd_(crowd) {}

  // Each of these goes on until it is done, or until the crowd stops.
  void SetUp(bool users);
  void Work();
  void ChangeRights(bool allow);
  // Repeats a transaction with a part in each shard until it is answered.
  void UseAllShards();

  bool idle() const { return idle_; }
  // The member that has its open call.
  std::optional<size_t> gateway() const;

 private:
  using Then = std::function<void(const Call&)>;
  struct Way {
    bool as_root = false;
    bool with_id = false;  // and repeated until it is answered
  };

  void Start(Call call, Way way, Then then);
  void Send();
  void OnAnswer(const Status& status, std::string_view response);
  // Starts a call, and thinks after it.
  void Do(Call call, bool as_root = false);
  void Think(std::function<void()> next);
  void SetUpUsers(size_t step);
  void LogIn(const std::string& user, std::string* token, std::function<void()> next);

  void Transfer();
  void Read();
  void Put();
  void Delete();
  void Txn();
  void Lease();
  void Compact();
  void Repeat();
  std::string NewValue();
  int64_t AnyLease();
  int64_t PastRevision();

  env::sim::Process& process_;
  Crowd& crowd_;
  Random& random_ = process_.random();
  std::unique_ptr<Connection> connection_;
  Connection::Metadata metadata_, connected_with_;
  Call* call_ = nullptr;
  Way way_;
  Then then_;
  bool began_calm_ = false, tried_ = false, idle_ = false;
};

// Watches a range for ever, and resumes at another member when its stream ends.
class Watcher final : private http::StreamReceiver {
 public:
  Watcher(env::sim::Process& process, Crowd& crowd);
  // It has seen all changes up to this revision.
  int64_t revision() const { return watched_->last; }

 private:
  void Begin(int64_t first);
  void Open();
  void Tick();
  void OnMessage(std::string_view message) override;
  void OnDone(const Status&) override { broken_ = true; }

  env::sim::Process& process_;
  Crowd& crowd_;
  Random& random_ = process_.random();
  Watched* watched_ = nullptr;
  std::unique_ptr<Connection> connection_;
  http::ClientCallId stream_;
  env::Time heard_;
  bool broken_ = false;
};

}  // namespace cairn::sim::shard
