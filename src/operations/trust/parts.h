// Parts: what the calls and the background work of this service share. Use it on the first
// group's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/cluster/apply/site.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/trust/change.h"
#include "src/env/routine.h"
#include "src/env/worker.h"
#include "src/operations/trust/folder.h"
#include "src/operations/trust/protocol.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"

namespace cairn::pki {

using frontend::Incoming;
using frontend::MalformedCall;
template <class T>
using Reply = env::Routine<Result<T>>;

// The first group may open anew while a routine waits, so keep no reference into it.
class Parts {
 public:
  Parts(const frontend::Process& process, std::string folder, Issuing issuing);

  const env::Env env;
  member::HostView& host;
  const std::string name;        // of this member
  Issuing own;                   // the first host is the member's address
  bool replaces_unasked = true;  // --ca-auto-replace

  // Runs a method of the Folder on another thread, after those that were asked for earlier.
  template <class Method, class... Arguments>
  auto InFolder(Method method, const Arguments&... arguments) {
    return env::OnWorker(*worker_,
                         [this, method, arguments...] { return (folder_.*method)(arguments...); });
  }
  env::Future<Result<std::string>> ReadFile(const std::string& file) {
    return InFolder(&Folder::Read, file);
  }
  // Logs a failure.
  void UpdateFileLater(const std::string& file, const std::string& text);
  std::string PathOf(const std::string& file) const { return folder_.PathOf(file); }

  // Makes a call of another service.
  template <class Declared>
  auto Ask(const Declared& call,
           const typename Declared::Request& request = typename Declared::Request()) {
    return calls_.Ask(call, request, Deadline());
  }
  // Seconds since 1970, by the clocks of a majority.
  int64_t Now();
  // The first group is open and undamaged. Only then may the functions below be called. All routines
  // check that themselves, and it holds when one of them has succeeded.
  bool HasState();
  const membership::Cluster& cluster() { return host.group().cluster(); }
  const auth::Directory& users() { return host.group().directory(); }

  // Nothing while this member is not sure of the cluster's identity.
  std::optional<apply::SiteRole> RoleOfSite();

  bool HasLeader() { return HasState() && host.group().replica().leader() != kNobody; }
  // As this member has applied it. Valid until the next call.
  const trust::Record& Stored();
  // Whether the change would alter that.
  bool WouldAlter(const trust::Change& change);
  // Waits for the leader, and returns the record after the change. It goes through the log only if it
  // alters something. So trust::Tidy is a linearizable read.
  env::Routine<Result<trust::Record>> Submit(const auto& change, const auth::Caller& caller) {
    return Commit(change, caller);
  }
  env::Routine<Result<trust::Record>> Submit(const auto& change) { return Commit(change, {}); }
  env::Routine<Result<trust::Record>> Read() { return Submit(trust::Tidy()); }
  // Proposes a command of membership/commands.h.
  env::Routine<Status> ChangeMembers(std::string command);

 private:
  env::Routine<Result<trust::Record>> Commit(trust::Change change, auth::Caller caller);
  trust::Command CommandOf(trust::Change change, auth::Caller caller);
  Result<trust::Record> Try(const trust::Command& command);
  // A group that closes forgets its callbacks, so this one ends by itself.
  env::Future<Status> Limited();
  env::Time Deadline() const;

  const frontend::CallTable& calls_;
  const Folder folder_;
  std::optional<std::string> stored_bytes_;
  trust::Record stored_;
  const std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::pki
