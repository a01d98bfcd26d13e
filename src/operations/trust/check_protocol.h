// What `cairn join` asks a member before it uses its token, and how both sides try each other's ports.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/env/env.h"
#include "src/env/routine.h"
#include "src/services/frontend/permissions.h"

namespace cairn::pki {

struct CheckRequest {
  std::string secret, name, address;
  // The machine listens on these. The member dials only the usual ports of a cluster.
  std::vector<std::string> ports = {};
  bool returns = false;  // a node with the settings or the disks that it had under this name
};
void Fields(auto& io, Is<CheckRequest> auto& v) {
  io(v.secret, v.name, v.address, v.ports, v.returns);
  io.SkipRest();
}

struct DialledPort {
  std::string port;
  std::string error;  // empty: the member got through
};
void Fields(auto& io, Is<DialledPort> auto& v) { io(v.port, v.error); }

// The ports of one member that the new machine will need, each as HOST:PORT.
struct MemberPorts {
  std::string name;
  std::vector<std::string> addresses = {};
};
void Fields(auto& io, Is<MemberPorts> auto& v) { io(v.name, v.addresses); }

struct CheckAnswer {
  int64_t unix_ms = 0;
  std::string source = {};                // the IP address from which the call came
  std::vector<DialledPort> dialled = {};  // empty if the address is not known to be the caller's
  std::vector<MemberPorts> members = {};
  // Of the store `files`. 0: this member cannot tell, and then it does not know the key either.
  uint64_t store = 0;
  std::string master_key = {};  // its id; empty: the cluster does not encrypt
};
void Fields(auto& io, Is<CheckAnswer> auto& v) {
  io(v.unix_ms, v.source, v.dialled, v.members, v.store, v.master_key);
  io.SkipRest();
}

// It needs a join token that is still unused. AlreadyExists: the name or the address is taken.
inline constexpr frontend::Call<CheckRequest, CheckAnswer> kCheckCall{
    "/cairnpb.Join/Check", frontend::kWithToken, frontend::OnlyReads, frontend::kByAllMembers};

// "10.0.0.1:2379", or with brackets for IPv6.
std::string HostAndPort(const std::string& host, std::string_view port);

// Connects to all at once, sends nothing, and closes. It takes at most 5 s. The errors are in the order of
// the addresses, and empty for those that have answered.
env::Routine<std::vector<std::string>> DialAll(env::Env env, std::vector<std::string> addresses);

}  // namespace cairn::pki
