#include "src/services/etcd/api/calls/propose.h"

#include <string>
#include <utility>

#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

auto AnswerTo(http::UnaryCall call) {
  return [call](Result<std::string> reply) mutable {
    if (reply.ok()) {
      call.ReplyToWrite(*std::move(reply));
    } else {
      call.Fail(ToEtcdError(reply.status()));
    }
  };
}

}  // namespace

void ProposeCommand(const frontend::Proposer& proposer, command::Kind kind,
                    const Conditions& conditions, env::Time deadline, std::string_view message,
                    std::string* buffer, replica::Replica::ProposeDone done) {
  EncodeCommand(conditions.guard(), kind, message, buffer);
  if (conditions.fence.key.empty()) [[likely]]
    return proposer.Propose(*buffer, deadline, std::move(done));
  proposer.Propose(
      *buffer, deadline,
      [fence = conditions.fence, done = std::move(done)](Result<std::string> reply) mutable {
        if (reply.status().reason() == Reason::kFenced) reply = LockIsLost(fence);
        done(std::move(reply));
      });
}

void Propose(const frontend::Proposer& proposer, command::Kind kind, const Conditions& conditions,
             env::Time deadline, std::string_view message, http::UnaryCall call) {
  std::string command;
  ProposeCommand(proposer, kind, conditions, deadline, message, &command,
                 AnswerTo(std::move(call)));
}

bool Admit(frontend::Quota& quota, uint64_t cost, http::UnaryCall& call) {
  if (cost > 0 && !quota.DiskAdmits()) {
    call.Fail(EtcdError(Reason::kNoSpace));
    return false;
  }
  if (quota.Admit(cost)) return true;
  quota.Refuse(
      [refused = std::move(call)]() mutable { refused.Fail(EtcdError(Reason::kNoSpace)); });
  return false;
}

}  // namespace cairn::etcd
