// The part of OperatorCalls that is about subtrees.
#include <map>
#include <string>

#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/words.h"
#include "src/services/common/client/output.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {

void OperatorCalls::ChangeSubtree(const Call& call, member::GroupMember& group) {
  const auto again = [this, call] { WithCopy(call, &OperatorCalls::ChangeSubtree); };
  if (!Machine::Of(group.kind_applier()).head().upgraded()) {
    if (Status s = host_.group().versions().Check(version::kFifth); !s.ok())
      return call.Refuse(s.message());
    return Postpone(call, "the file system is being upgraded; try again", again);
  }
  const OperatorRequest& request = call.request;
  const bool makes = request.verb == OperatorRequest::Verb::kSubtree;
  Command command = cmd::SetQuota{request.text, request.number};
  if (makes) {
    const auto [uid, gid] = request.owner.value_or(std::pair(0U, 0U));
    command =
        cmd::MakeSubtree{request.text, request.number,       request.owner ? 0700U : 01777U, uid,
                         gid,          executor_.UnixNanos()};
  }
  const auto done = Report(call, (makes ? "made the subtree " : "set the quota of ") +
                                     request.name + ":" + request.text + "\n");
  group.replica().Propose(
      EncodeCommand(command), call.deadline,
      lifetime_.Guard([this, call, again, done](const Result<std::string>& reply) {
        if (reply.status().code() != StatusCode::kOutOfRange) return done(reply.status());
        Postpone(
            call,
            "a mount that does not answer holds the lock of the parent folder; try again in 10 s",
            again);
      }));
}

void OperatorCalls::ListSubtrees(const Call& call, member::GroupMember& group) {
  std::map<std::string_view, const Subtree*> sorted;
  for (const auto& [top, subtree] : Machine::Of(group.kind_applier()).subtrees()) {
    if (!subtree.path.empty()) sorted.emplace(subtree.path, &subtree);
  }
  client::Listing list({"PATH", "INODES", "USED", "QUOTA"});
  for (const auto& [path, subtree] : sorted) {
    list.Add({monitor::Printable(path), client::CountCell(subtree->inodes),
              client::SizeCell(subtree->used_bytes),
              client::QuotaCell(static_cast<int64_t>(subtree->quota))});
  }
  call.Reply(
      {call.request.number != 0 ? client::JsonList("subtrees", list.objects()) : list.Table()});
}

}  // namespace cairn::mount
