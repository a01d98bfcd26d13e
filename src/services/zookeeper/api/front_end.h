// FrontEnd: ZooKeeper's ports on one member. They stay open while the store closes and opens again.
// Without the store, it answers four-letter words and closes all other connections.
//
// Use on the executor's thread only.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/env.h"
#include "src/services/zookeeper/api/facts.h"
#include "src/services/zookeeper/api/options.h"

namespace cairn::auth {
class Login;
}
namespace cairn::replica {
class Replica;
}

namespace cairn::zookeeper {

class Machine;

// The members of the cluster, for /zookeeper/config and for reconfig.
class Members {
 public:
  // Gets the member's id. It never runs inside the call.
  using Done = std::function<void(Result<NodeId>)>;

  // Makes sure that the cluster has a member with this "host:port" for its peers, and this role.
  virtual void Add(std::string_view peer_address, bool learner, env::Time deadline, Done done) = 0;
  virtual void Remove(NodeId member, env::Time deadline, Done done) = 0;
  virtual bool WasRemoved(NodeId member) = 0;
  // What follows "server.N=" in this member's line. Empty: it is not known yet.
  virtual std::string OwnAddress() = 0;

 protected:
  ~Members() = default;
};

// This member's copy of the store.
struct Copy {
  replica::Replica& replica;
  Machine& machine;
  Members& members;
  NodeId self;
  std::function<void(const Status&)> read_failed;  // the store's files may be damaged
  const membership::MajorityClock& clock;
  std::shared_ptr<auth::Login> login = nullptr;  // null: no password proves a user of the cluster
  background::Board* board = nullptr;            // null: failed background work is only logged
};

class FrontEnd : public Facts {
 public:
  // Returns the answer to four small letters. It may be empty.
  using AnswerWord = std::function<std::string(std::string_view word, Facts& facts)>;

  // Unlike Facts::Server, this is cheap, and no client can reset it.
  struct Load {
    uint64_t answered = 0;  // requests and pings, since the start
    uint64_t failed = 0;    // likewise; as in Traffic
    env::Duration total_latency{0};
    uint64_t connections = 0;
    uint64_t sessions = 0;  // of the whole tree; 0 without the store
  };

  static std::unique_ptr<FrontEnd> Create(const env::Env& env, Options options, AnswerWord words);
  virtual ~FrontEnd() = default;

  virtual Load load() const = 0;
  // Returns the address in use.
  virtual Result<env::Address> Listen(const env::Address& address) = 0;
  // Serves clients from this copy, until Detach.
  virtual void Attach(Copy copy) = 0;
  // Closes the connections of all sessions. Do not call it inside a completion of the replica.
  virtual void Detach() = 0;
  // Takes no more connections and requests. Each connection closes once its requests in progress
  // are answered. Then `done` runs, in a later turn, and after `grace` at the latest.
  virtual void Shutdown(env::Duration grace, env::Task done) = 0;
};

}  // namespace cairn::zookeeper
