// StandaloneNode: the disks of a machine that is not a member, as `cairn data-node` serves them. It
// tells the store of them through a member's data port. The manager then treats them like all others.
// It lives on one loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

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
  bool writes = false;  // it has a gateway, and may then have no disks
  // Runs at the first contact with a member, and whenever that changes.
  std::function<void(const Contact&)> on_contact{};
};

class StandaloneNode {
 public:
  // `env.network` has the data port's TLS, if any.
  static std::unique_ptr<StandaloneNode> Make(const env::Env& env, StandaloneOptions options);
  virtual ~StandaloneNode() = default;

  // Listen on it, and then call Begin once, with the address by which others reach it. Only then are
  // the disks opened. So a token that the cluster refuses claims no empty disk.
  virtual DataNode& server() = 0;
  virtual void Begin(env::Address address) = 0;
  // Only with `writes`. Destroy what was built on it before this node.
  virtual Writer writer() = 0;
  // The store has known its disks at least once.
  virtual bool joined() const = 0;
  virtual size_t open_disks() const = 0;
  // As Remote::status. AlreadyExists: another machine has its name. FailedPrecondition: another has
  // one of its disks. It goes on trying, because the disk may have moved here.
  virtual Status status() const = 0;
};

}  // namespace cairn::objects
