// The operators' calls that are about subtrees.
#include <map>
#include <string>

#include "src/cluster/monitor/words.h"
#include "src/services/frontend/client/output.h"
#include "src/services/mount/cleaner/snapshotter.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/machine/view.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {
namespace {

// A command that must go on sends its quota again, as OperatorAnswer::pending. That cannot be 0.
constexpr uint64_t kPendingWithoutQuota = UINT64_MAX;

// It differs from Subtree::path once a folder above was renamed. `folders` has the paths of such parents.
Result<std::string> PresentPath(const View& live, Ino top, const Subtree& subtree,
                                std::map<Ino, std::string>& folders) {
  const Result<Ino> there = live.FolderAt(subtree.path);
  if (!there.ok()) return there.status();
  if (*there == top && subtree.path.starts_with('/')) return subtree.path;
  Node node;
  if (const auto read = live.Get(KeyOf(Table::kNodes, top.value), &node); !read.ok())
    return read.status();
  if (!folders.contains(node.inode.parent)) {
    const Result<std::string> path = live.PathOf(node.inode.parent);
    if (!path.ok()) return path;
    folders[node.inode.parent] = *path;
  }
  return folders[node.inode.parent] + subtree.path.substr(subtree.path.rfind('/'));
}

// By their present paths.
Result<std::map<std::string, Ino>> FindTops(member::StoreCopy& group) {
  const View live(group.store(), 0);
  std::map<Ino, std::string> folders;
  std::map<std::string, Ino> tops;
  for (const auto& [top, subtree] : Machine::Of(group.kind_applier()).subtrees()) {
    if (subtree.path.empty()) continue;
    const Result<std::string> path = PresentPath(live, top, subtree, folders);
    if (!path.ok()) return path.status();
    tops.emplace(*path, top);
  }
  return tops;
}

}  // namespace

Operating ChangeSubtree(const Operation& call, member::HostView& host, member::StoreCopy& group) {
  env::Executor& executor = host.executor();
  const OperatorRequest& request = call.request;
  const bool makes = request.verb == OperatorRequest::Verb::kSubtree;
  Command command = cmd::SetQuota{request.text, request.number};
  if (makes) {
    const auto [uid, gid] = request.owner.value_or(std::pair(0U, 0U));
    command = cmd::MakeSubtree{request.text,
                               request.number == kPendingWithoutQuota ? 0 : request.number,
                               request.owner ? 0700U : cmd::MakeSubtree::kWithoutOwner,
                               uid,
                               gid,
                               executor.UnixNanos(),
                               group.versions().Allows(kParentFoldersVersion)};
  }
  const Status applied =
      co_await ProposeUntilApplied(executor, group.replica(), command, call.deadline);
  if (applied.code() == StatusCode::kOutOfRange)
    co_return Pending(request.number != 0 ? request.number : kPendingWithoutQuota);
  co_return AnswerTo(applied, (makes ? "made the subtree " : "set the quota of ") + request.name +
                                  ":" + request.text + "\n");
}

Operating ListSubtrees(const Operation& call, member::HostView&, member::StoreCopy& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  const auto tops = FindTops(group);
  if (!tops.ok()) co_return tops.status();
  client::Listing list({"PATH", "INODES", "USED", "QUOTA", "STATE"});
  for (const auto& [path, top] : *tops) {
    const Subtree& subtree = machine.subtrees().at(top);
    const char* const state = path == subtree.path ? "ready" : "moved";
    list.Add({monitor::Printable(path), client::CountCell(subtree.inodes),
              client::SizeCell(subtree.used_bytes),
              client::QuotaCell(static_cast<int64_t>(subtree.quota)),
              std::string(subtree.joining > 0 ? "incomplete" : state)});
  }
  co_return Printed(call.request.number != 0 ? client::JsonList("subtrees", list.objects())
                                             : list.Table());
}

Operating DescribeSetup(const Operation&, member::HostView&, member::StoreCopy& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  const auto tops = FindTops(group);
  if (!tops.ok()) co_return tops.status();
  OperatorAnswer answer;
  FileSystemSetup& setup = answer.setup.emplace();
  setup.schedule = machine.snapshots().state().schedule;
  for (const auto& [path, top] : *tops) {
    Node node;
    const Result<bool> read = ReadRecord(group.store(), KeyOf(Table::kNodes, top.value), &node);
    if (!read.ok()) co_return read.status();
    const Subtree& subtree = machine.subtrees().at(top);
    setup.subtrees.push_back(
        {path, subtree.path, subtree.quota, {node.inode.uid, node.inode.gid}, subtree.joining > 0});
  }
  co_return answer;
}

}  // namespace cairn::mount
