// Remote: the object store for a process outside the members, such as a worker. It reaches the store
// `files` through the data port of any member, and the disks directly. It lives on one loop.
//
// It stays with one member, and visits it once a second. If that member is dead, silent for 2 s or
// cut off from the leader, it moves to the first other one that answers. Each visit tells it all
// data ports, so it follows members that come and go.
//
// Its Client is as client.h says, with these differences:
//
//   - Reads and queries that were open at a lost member are sent again. A command is sent again only
//     if it has certainly not arrived. Otherwise its outcome is unknown.
//
//   - ReadStore is Unimplemented, since the store is elsewhere. Attach, SetServes and Detach do nothing.
//
//   - A request or an answer has at most 8 MiB. An error keeps only the reasons in store_calls.cc.
//
// To serve calls of its own with the same authentication, a process uses server().Serve.
// A Caller on port() makes such calls.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/objects/chain/port.h"
#include "src/objects/client/writer.h"
#include "src/objects/remote/token.h"

namespace cairn::objects {

class DataNode;

// The cluster, as a member has described it.
struct Contact {
  std::vector<env::Address> members;  // all data ports
  // This process's address without a port, as that member sees it. Empty over a unix socket.
  std::string own_host;
  // The member with disks on this machine: the one with the token's name, or else the first whose
  // data port is at `own_host`. Empty: there is none. Its disks come first in this writer's chains.
  std::string near;
  bool never_alone = false;  // as in SessionOptions

  friend bool operator==(const Contact&, const Contact&) = default;
};

struct RemoteOptions {
  Token token{};
  PeerKind use = PeerKind::kWorker;
  PortOptions port{};
  ClientOptions client{.max_open_requests = 2048, .max_open_bytes = 4 << 20};
  SessionOptions session{};  // `never_alone` follows the Contact, and so does an empty `node`
  // Runs at the first contact, and when it changes. It must not destroy the Remote. May be null.
  std::function<void(const Contact&)> on_contact{};
};

class Remote {
 public:
  // `env.network` has the data port's TLS, if any. Requests may be made at once: they wait for a
  // member. Destroy what was built on the Remote before the Remote itself.
  static std::unique_ptr<Remote> Make(const env::Env& env, RemoteOptions options);
  virtual ~Remote() = default;

  // Not for a data node, which has no session.
  virtual Writer writer() = 0;
  virtual Client& client() = 0;
  // At first it has no disks, and does not listen.
  virtual DataNode& server() = 0;
  // It has the token's key.
  virtual Port& port() = 0;
  // The last one. Empty until a member has answered.
  virtual const Contact& contact() const = 0;
  // Ok while it has a member. Otherwise the message says what is wrong with each. Unauthenticated:
  // all of them refuse the token.
  virtual Status status() const = 0;
};

}  // namespace cairn::objects
