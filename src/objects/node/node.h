// Node: the object store on one member. Every member has one, because any may lead the store `files`
// and must then run the manager. A member with disks or clients also has a data loop, and has the
// store made.
//
//     loop of the store                      data loop
//     store `files`  <------ Client ------>  Session, Extents, and the owner's gateway
//     Manager ----------- data ports ----->  DataNode, disks
//
// Use it on the loop of the store; others ask that with env::Ask. Make it, build on writer(), and Start.
// To end: Stop, destroy what was built, and then the node.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/side_loop.h"
#include "src/objects/chain/port.h"
#include "src/objects/client/writer.h"
#include "src/objects/manager/manager.h"
#include "src/objects/remote/store_calls.h"

namespace cairn::member {
class HostView;
class StoreCopy;
}  // namespace cairn::member

namespace cairn::objects {

class BlockCalls;
class Checks;

struct NodeOptions {
  NodeId self{};
  std::string name{};   // the member's
  std::string zone{};   // empty: its name
  bool writes = false;  // it has clients, who need a Writer
  size_t loops = 1;     // data loops; they divide the limits in `port` and `client`

  std::vector<std::string> disks{};
  uint32_t disk_copies = 0;  // --disk-copies
  // As in DiskOptions.
  std::string mounts_folder{};
  std::string log_path{};
  size_t open_files = 64;

  // The data port; not empty if there are disks. For the port 0 it takes that of its last start, if
  // that is free and noted in `mounts_folder`. So tokens outlast a restart of all members.
  std::vector<env::Address> listen{};
  // Not set: the host of the member's peer URL, with the port of the first of `listen`.
  std::optional<env::Address> advertise{};
  // Puts the data port's TLS around the network of a loop. Null: no TLS.
  std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)> wrap{};

  PortOptions port{};
  ClientOptions client{};
  SessionOptions session{};  // `node` is set from `name`
  ManagerOptions manager{};
  // Makes the loops for the bytes of backups, and outlives the node. Null: it serves no backups.
  env::Loops* backup_loops = nullptr;
  AnswerTraffic answer_traffic{};  // all data loops call it
};

class Node {
 public:
  // Opens the data port. `loops` and `host` are those of the store's loop. `loops` is used only during
  // the call. `host` must outlive the node, but no further turn.
  static Result<std::unique_ptr<Node>> Make(env::Loops& loops, member::HostView& host,
                                            NodeOptions options);
  virtual ~Node() = default;

  // ---- For any thread

  virtual member::HostView& host() const = 0;
  // Only with NodeOptions::writes. It is the first data loop's: from Start to Stop, reach it by Post
  // alone.
  virtual Writer writer() = 0;
  // One for each data loop; the first is writer(). Their networks share ports: listen on the first,
  // and then on the others with the address that it has bound.
  virtual std::vector<Writer> writers() { return {writer()}; }

  // ---- On the store's loop, or while that does not run

  // See Client. It also serves the gateways of data nodes.
  virtual void SetSignOn(const SignOnByToken& sign_on) = 0;
  virtual void Start() = 0;
  // Waits for each data loop's current turn, which is its last.
  virtual void Stop() = 0;

  // Null unless this member's copy serves, the ledger has started, and it knows this member's disks.
  // Valid in this turn.
  virtual member::StoreCopy* store() = 0;
  // For `cairn objects check`. It may be null, and is valid in this turn.
  virtual Checks* checks() = 0;
  // For backups; likewise.
  virtual BlockCalls* block_calls() = 0;
  // "PATH: REASON" for each.
  virtual std::vector<std::string> unusable_disks() const = 0;
  // Of all data loops; about a second old.
  virtual const PortCounters& counters() const = 0;
  // See Manager::SetOptions.
  virtual void SetManagerOptions(const ManagerOptions& options) = 0;
};

}  // namespace cairn::objects
