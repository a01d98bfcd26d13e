#include "src/cluster/member/snapshots/snapshots.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/repair/recheck.h"
#include "src/env/worker.h"

namespace cairn::member {

using replica::FrameKind;

namespace {

constexpr env::Duration kFirstRecheck = env::seconds(1), kLongestRecheckPause = env::seconds(16);

}  // namespace

Snapshots::Snapshots(env::Env env, GroupId group, const SnapshotOptions& options, FilesKind kind,
                     mvcc::FilesHome& home, mvcc::Store& store, replica::Replica& replica,
                     transport::Sender& sender, raft::ConfState first_conf,
                     std::function<void()> reopen, std::function<void()> check_store)
    : worker_(env.executor.NewWorker("snapshot", env::Priority::kOrdinary)),
      link_(group, sender),
      member_{.env = env,
              .group = group,
              .options = options,
              .kind = std::move(kind),
              .home = home,
              .store = store,
              .replica = replica,
              .first_conf = std::move(first_conf),
              .link = link_,
              .worker = *worker_,
              .reopen = std::move(reopen),
              .check_store = std::move(check_store)},
      source_(member_),
      search_(member_, [this] { return !fetcher_.idle(); }),
      fetcher_(member_, search_) {}

void Snapshots::Repair(LogIndex least) {
  damaged_ = true;
  if (DamageMayPass(member_.home)) recheck_.emplace(RecheckFiles()).Start();
  search_.Begin(least);
}

// The disks of all members may have failed at once. Then nobody has a snapshot to give, and each
// needs its own files again.
env::Routine<> Snapshots::RecheckFiles() {
  const auto recheck = [&files = member_.env.files, kind = member_.kind, home = member_.home] {
    return Recheck(files, kind, home);
  };
  for (env::Duration pause = kFirstRecheck;; pause = std::min(2 * pause, kLongestRecheckPause)) {
    co_await env::Sleep(member_.env.executor, pause);
    const Status found = co_await env::OnWorker(*worker_, recheck);
    if (!member_.replica.stopped().ok()) co_return;
    // A fetch repairs for certain, so it is not interrupted.
    if (found.ok() && fetcher_.idle()) co_return member_.reopen();
  }
}

void Snapshots::OnWanted(NodeId peer) {
  if (!damaged_) source_.OnNeeded(peer);
}

void Snapshots::OnOffered(const raft::Snapshot& offered, NodeId from) {
  fetcher_.OnOffered(offered.last, from);
}

// The log lacks an entry, or has it again. The files in use are intact, so this member keeps
// offering snapshots of them. If they are damaged, they need another set in any case.
void Snapshots::OnStateNeeded(std::optional<LogIndex> least) {
  if (least) return search_.Begin(*least);
  if (damaged_) return;
  search_.End();
  fetcher_.OnSearchEnded();
}

void Snapshots::OnFrame(NodeId from, FrameKind kind, const SharedBytes& payload) {
  switch (kind) {
    case FrameKind::kSnapshotWanted: {
      const auto wanted = snapshot::DecodeWanted(payload.view());
      if (!wanted.ok() || wanted->group != member_.group || damaged_) return;
      return source_.OnAsked(from, wanted->least);
    }
    case FrameKind::kSnapshotOffered: {
      const auto offered = snapshot::DecodeOffered(payload.view());
      if (!offered.ok() || offered->group != member_.group) return;
      return fetcher_.OnFound(offered->id, from);
    }
    case FrameKind::kSnapshotDamaged: {
      const auto damaged = snapshot::DecodeOffered(payload.view());
      if (!damaged.ok() || damaged->group != member_.group) return;
      return source_.OnDamageReported(from, damaged->id);
    }
    case FrameKind::kSnapshotRequest: {
      const auto request = snapshot::DecodeRequest(payload.view());
      if (request.ok()) return source_.OnRequest(from, *request);
      return log::Warn("a request for a snapshot is not understood", {{"peer", from}});
    }
    default:
      return fetcher_.OnPiece(from, payload);
  }
}

}  // namespace cairn::member
