// OperatorCalls: serves the calls of calls.h on the main loop, also on a member without a gateway.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/node/node.h"
#include "src/services/common/service.h"

namespace cairnpb {
class Objects;
}

namespace cairn::s3 {

class OperatorCalls {
 public:
  // The references outlive this object.
  OperatorCalls(env::Executor& executor, member::HostView& host, objects::Node& node);

  std::vector<frontend::RootCall> All();
  // Why this member cannot use the store `files`.
  Status NotServing() const;

 private:
  struct Call {
    std::string request;
    env::Time deadline;
    frontend::RootCall::Answer answer;
  };
  using Handler = void (OperatorCalls::*)(member::GroupMember& files, const Call& call);

  member::GroupMember* FilesFor(Handler handler);
  // Runs the handler once this member's copy is recent.
  void Begin(Handler handler, const Call& call);
  void Read(member::GroupMember& files, const Call& call);
  void Write(member::GroupMember& files, const Call& call);
  void Figures(member::GroupMember& files, const Call& call);
  void Resume(member::GroupMember& files, const Call& call);
  void Release(member::GroupMember& files, const Call& call);
  void ProposeAndRepeat(member::GroupMember& files, const std::string& command, Handler handler,
                        const Call& call);
  void SetCoding(member::GroupMember& files, const Call& call);
  void Drain(member::GroupMember& files, const Call& call);
  void RemoveDisks(member::GroupMember& files, const Call& call);
  void Order(member::GroupMember& files, const Call& call, bool removes);
  void Check(member::GroupMember& files, const Call& call);
  void Disarm(member::GroupMember& files, const Call& call);
  void MakeToken(member::GroupMember& files, const Call& call);
  void ListTokens(member::GroupMember& files, const Call& call);
  void ChangeTokens(member::GroupMember& files, const Call& call);
  void ProposeToLedger(member::GroupMember& files, const std::string& command,
                       const cairnpb::Objects& before, const Call& call);

  env::Executor& executor_;
  member::HostView& host_;
  objects::Node& node_;
  const ClusterId cluster_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3
