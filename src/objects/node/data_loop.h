// DataLoops: a member's data loops, and what lives on them. Its functions are for the store's loop, and
// its hooks run there.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/objects/client/keyring.h"
#include "src/objects/node/loop_group.h"
#include "src/objects/node/node.h"
#include "src/objects/node/own_disks.h"

namespace cairn::objects {

class DataLoops {
 public:
  struct Hooks {
    std::function<void(DiskList)> disks_changed;
    std::function<void(const PortCounters&)> counted;  // the sums of all loops
  };

  // `options` outlive this object.
  DataLoops(env::Loops& loops, const NodeOptions& options, Hooks hooks);
  DataLoops(const DataLoops&) = delete;
  DataLoops& operator=(const DataLoops&) = delete;
  ~DataLoops();

  // Call this once, before all else.
  Status Build();
  // The first address of the data port.
  const env::Address& bound() const { return bound_; }
  std::vector<Client*> clients() const;
  Writer writer(size_t loop);
  size_t size() const { return group_.size(); }

  void Start();
  void Stop();
  // The disks open for the key's store.
  void SetKey(const PortKey& key, const std::shared_ptr<const Roster>& roster);
  void SetRoutes(bridge::Routes routes);

 private:
  // These belong to one loop. Each uses only those above it.
  struct Loop {
    std::unique_ptr<env::Network> network;  // null without TLS
    std::optional<Port> port;
    std::optional<DataNode> data_node;
    std::optional<OwnDisks> disks;  // only on the first
    std::unique_ptr<Client> client;
    std::unique_ptr<Authority> authority;
    std::unique_ptr<Session> session;
    std::unique_ptr<Extents> extents;
    std::optional<env::Timer> ticks;
  };
  // What a loop tells once a second.
  struct News {
    PortCounters counters;
    std::set<std::string> callers;
  };

  Status BuildLoop(size_t number);
  Status ServeDisks();
  Result<env::Address> ListenAsBefore(const env::Address& address);
  void Tick(size_t number);
  void OnNews(size_t number, News news);
  void TellRoutes();

  env::Executor& store_loop_;
  const NodeOptions& options_;
  const Hooks hooks_;
  env::Address bound_;
  bridge::Routes routes_;
  std::vector<News> news_;  // the latest of each loop
  LastMasters last_masters_;
  Lifetime lifetime_;
  const std::unique_ptr<env::SideLoop> first_;
  LoopGroup group_;
  std::deque<Loop> loops_;
};

}  // namespace cairn::objects
