// StandaloneNode: the disks of a machine that is not a member, as `cairn data-node` serves them. It
// tells the store of them through a member's data port. The manager then treats them like all others.
// Use it on the main loop, which is the first of its data loops.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/env/side_loop.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/remote/remote.h"

namespace cairn::objects {

struct StandaloneOptions {
  Token token{};
  std::string zone{};  // empty: the token's name
  std::vector<std::string> disks{};
  // As in DiskOptions.
  std::string mounts_folder{};
  size_t open_files = 64;
  PortOptions port{};
  size_t loops = 1;  // data loops; they divide the limits in `port`
  // From tls::Wrap. The data port uses its certificates. Null: no TLS.
  const env::Network* tls = nullptr;
  bool writes = false;  // it has a gateway, and may then have no disks
  // Runs at the first contact with a member, and whenever that changes.
  std::function<void(const Contact&)> on_contact{};
};

class StandaloneNode {
 public:
  // Starts the further loops. `loops` is used only during the call.
  static std::unique_ptr<StandaloneNode> Make(env::Loops& loops, StandaloneOptions options);
  // The main loop must run no further turn.
  virtual ~StandaloneNode() = default;
  // Ends the further loops. Call it before you destroy what was built on them.
  virtual void Stop() = 0;

  // Listen on it, and then call Begin once, with the address by which others reach it. Only then are
  // the disks opened. So a token that the cluster refuses claims no empty disk.
  virtual DataNode& server() = 0;
  virtual void Begin(env::Address address) = 0;
  // Only with `writes`; as Node::writers. Destroy what was built on them before this node.
  virtual std::vector<Writer> writers() = 0;
  // The store has known its disks at least once.
  virtual bool joined() const = 0;
  virtual size_t open_disks() const = 0;
  // As Remote::status. AlreadyExists: another machine has its name. FailedPrecondition: another has
  // one of its disks. It goes on trying, because the disk may have moved here.
  virtual Status status() const = 0;
};

}  // namespace cairn::objects
