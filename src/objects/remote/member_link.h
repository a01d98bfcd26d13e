// MemberLink: takes calls for the store `files` to a member that serves it. remote.h has the rules.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/chain/authority.h"
#include "src/objects/chain/caller.h"
#include "src/objects/chain/ticker.h"
#include "src/objects/remote/remote.h"

namespace cairn::objects {

// With a token of its own, it is also the port's authority.
class MemberLink final : public Authority {
 public:
  // `on_visit` gets each answer to a visit. A call ends after `timeout` at the latest.
  MemberLink(Port& port, const Token& token, PeerKind use, env::Duration timeout,
             absl::AnyInvocable<void(Contact)> on_visit);

  void Call(FrameType type, std::string request, Done<std::string> done);
  // Runs `done` in a later turn.
  void Refuse(Status why, Done<std::string> done);
  bool has_member() const { return !current_.empty(); }
  Status status() const;
  void ReportDamage(CopyId copy, DiskId disk) override;

 private:
  struct Member {
    bool visiting = false;
    uint64_t visited = 0;  // the tick of the last visit; 0: none yet
    Status error;          // of the last visit
  };
  struct OpenCall {
    FrameType type{};
    std::string request;
    Done<std::string> done;
    uint64_t deadline = 0;  // in ticks
    uint32_t attempt = 0;
    bool sent = false;  // a member may be working on it
  };

  void RenewRoster(Confirm done) override;
  void Request(PermitRequest request, Done<std::string> done) override;
  std::string VisitFields() const;
  void Tick();
  void ExpireCalls();
  // Visits the members whose last visit is this many ticks ago.
  void Search(uint64_t pause);
  void Visit(const std::string& address, Member& member);
  void OnVisited(const std::string& address, const Result<Caller::Reply>& reply);
  void Learn(const std::vector<env::Address>& addresses);
  void Leave(const Status& why);
  void Send(uint64_t number, OpenCall& call);
  void OnReply(uint64_t number, uint32_t attempt, const std::string& address,
               const Result<Caller::Reply>& reply);

  Port& port_;
  const PeerKind use_;
  bridge::Bridges& bridges_;
  const std::string name_;
  const std::vector<env::Address> first_;  // the token's, which are never forgotten
  const uint64_t timeout_ticks_;
  absl::AnyInvocable<void(Contact)> on_visit_;
  std::map<std::string, Member> members_;  // by address
  std::string current_;                    // empty while it searches
  uint64_t ticks_ = 1;
  uint64_t left_ = 0;  // the tick at which the search began
  absl::btree_map<uint64_t, OpenCall> calls_;
  uint64_t last_call_ = 0;
  Caller caller_;
  Ticker ticker_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
