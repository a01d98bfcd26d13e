// The operators' calls that are about subtrees.
#include <map>
#include <string>

#include "src/cluster/background/proposal.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/client/output.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {

Operating ChangeSubtree(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  env::Executor& executor = host.executor();
  const auto is_upgraded = [&group] { return Machine::Of(group.kind_applier()).head().upgraded(); };
  if (!is_upgraded()) {
    if (Status s = group.versions().Check(version::kUpgradedFileSystems); !s.ok())
      co_return Refused(s.message());
    const bool upgraded = co_await PollUntil(executor, call.deadline, is_upgraded);
    if (!upgraded)
      co_return Status(StatusCode::kUnavailable, "the file system is being upgraded; try again");
  }
  const OperatorRequest& request = call.request;
  const bool makes = request.verb == OperatorRequest::Verb::kSubtree;
  Command command = cmd::SetQuota{request.text, request.number};
  if (makes) {
    const auto [uid, gid] = request.owner.value_or(std::pair(0U, 0U));
    command =
        cmd::MakeSubtree{request.text, request.number,      request.owner ? 0700U : 01777U, uid,
                         gid,          executor.UnixNanos()};
  }
  const std::string bytes = EncodeCommand(command);
  do {
    const Status applied = co_await background::Propose(group.replica(), bytes, call.deadline);
    if (applied.code() != StatusCode::kOutOfRange)
      co_return AnswerTo(applied, (makes ? "made the subtree " : "set the quota of ") +
                                      request.name + ":" + request.text + "\n");
    co_await env::Sleep(executor, kLookAgain);
  } while (executor.Now() + kAnswerMargin < call.deadline);
  co_return Status(
      StatusCode::kUnavailable,
      "a mount that does not answer holds the lock of the parent folder; try again in 10 s");
}

Operating ListSubtrees(const Operation& call, member::HostView&, member::StoreCopy& group) {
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
  co_return Printed(call.request.number != 0 ? client::JsonList("subtrees", list.objects())
                                             : list.Table());
}

}  // namespace cairn::mount
