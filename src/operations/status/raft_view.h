// RaftView: gathers the outline of each member's log, for `cairn raft` and the console. It does
// nothing while nobody looks. Use it on the first group's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>

#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/logs.h"
#include "src/env/routine.h"
#include "src/services/frontend/client/client.h"

namespace cairn::status {

class RaftView {
 public:
  using Done = std::function<void(const Result<cairnpb::Logs>&)>;

  // `host` outlives it.
  RaftView(env::Env env, member::HostView& host);
  ~RaftView();

  // NotFound: there is no such store. `done` may run inside this call.
  void Gather(const cairnpb::LogsRequest& request, Done done);

 private:
  env::Routine<> Collect(uint64_t round, Done done);
  env::Routine<> Describe(NodeId asker, cairnpb::LogNotice notice);
  void AskAsClient(cairnpb::Logs& logs, std::list<client::Client>& clients);
  void Send(NodeId to, const cairnpb::LogNotice& notice);
  void OnNotice(NodeId from, const cairnpb::LogNotice& notice);

  const env::Env env_;
  member::HostView& host_;
  std::unique_ptr<client::Dialer> dialer_;  // made at its first use
  uint64_t last_number_;                    // of rounds and routines
  std::map<uint64_t, cairnpb::Logs> rounds_;
  env::RoutineSet<uint64_t> routines_;
};

}  // namespace cairn::status
