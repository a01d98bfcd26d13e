// DataLoop: a node's side loop, and what lives on it. Its functions are for the main loop, and its
// hooks run there.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "src/base/lifetime.h"
#include "src/objects/node/node.h"
#include "src/objects/node/own_disks.h"

namespace cairn::objects {

class DataLoop {
 public:
  struct Hooks {
    std::function<void(DiskList)> disks_changed;
    std::function<void(const PortCounters&)> counted;
  };

  // `options` outlive this object.
  DataLoop(env::Loops& loops, const NodeOptions& options, Hooks hooks);
  DataLoop(const DataLoop&) = delete;
  DataLoop& operator=(const DataLoop&) = delete;
  ~DataLoop();

  // Call this once, before all else.
  Status Build();
  // The first address of the data port.
  const env::Address& bound() const { return bound_; }
  Client* client() { return client_.get(); }
  Writer writer() { return {loop_->env(), *client_, *session_, *extents_, &*port_}; }

  void Start();
  void Stop() { loop_->Stop(); }
  // The disks open for the key's store.
  void SetKey(PortKey key, std::shared_ptr<const Roster> roster);
  void SetRoutes(bridge::Routes routes);

 private:
  Status ServeDisks();
  Result<env::Address> ListenAsBefore(const env::Address& address);
  void Tick();

  env::Executor& main_;
  const NodeOptions& options_;
  const Hooks hooks_;
  env::Address bound_;
  Lifetime lifetime_;
  const std::unique_ptr<env::SideLoop> loop_;
  // These are the data loop's. Each uses only those above it.
  std::unique_ptr<env::Network> network_;  // null without TLS
  std::optional<Port> port_;
  std::optional<DataNode> data_node_;
  std::optional<OwnDisks> disks_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Authority> authority_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<Extents> extents_;
};

}  // namespace cairn::objects
