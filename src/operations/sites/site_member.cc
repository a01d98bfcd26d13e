#include "src/operations/sites/site_member.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/placement/map_records.h"
#include "src/cluster/trust/record.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/node/removal.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/wiring/await_loop.h"
#include "src/replication/replica/conf_record.h"

namespace cairn::standby {
namespace {

constexpr env::Duration kSiteTimeout = env::seconds(7);
// It flushes first.
constexpr env::Duration kCheckpointTimeout = env::seconds(60);

}  // namespace

std::vector<NodeId> MemberView::MemberIds() const {
  std::vector<NodeId> ids;
  ids.reserve(members.size());
  for (const auto& [id, name] : members) ids.push_back(id);
  return ids;
}

MemberView ViewOf(member::Host& host) {
  member::GroupMember& first = host.group();
  const mvcc::Store& store = first.store();
  MemberView view;
  view.site = apply::ReadSite(store, host.identity());
  view.self = host.self();
  view.leader = first.replica().leader();
  view.term = first.replica().term();
  view.format = first.versions().agreed().value;
  const raft::ConfState conf = first.replica().status().conf;
  view.voters = conf.voters.size();
  view.changes_voters = !conf.voters_outgoing.empty();
  for (const membership::Member& member : first.cluster().Members()) {
    if (member.is_witness || std::ranges::count(conf.voters, member.id) == 0) continue;
    view.members[member.id] = member.name.empty() ? log::Hex(member.id.value) : member.name;
    view.client_urls.insert(view.client_urls.end(), member.client_urls.begin(),
                            member.client_urls.end());
    if (!host.Reaches(member.id)) view.unreached.push_back(member.id);
  }
  view.cluster = first.cluster().id();
  view.trust = store.System(trust::kRecordName);
  view.unix_seconds = host.executor().UnixNanos() / 1'000'000'000;
  view.has_files = host.stores().Find(objects::kStoreName) != nullptr;
  if (view.site.pauses_mounts()) {
    // Host::stores() may not show the last store yet that was made before the fence.
    const placement::StoreMap map = placement::MapRecords(store).Read();
    view.groups[kFirstGroup] = placement::kDefaultStore;
    for (const auto& [group, record] : map.all()) view.groups[group] = record.name;
  }
  if (!view.site.is_final) return view;
  view.settings = apply::ReadSettings(store);
  store.VisitSystem("", [&](std::string_view name, std::string_view value) {
    if (name.starts_with("member/") || name.starts_with("removed/") ||
        name.starts_with("version/") || name == replica::kConfRecord || name == trust::kRecordName)
      view.own_records.emplace(name, value);
  });
  return view;
}

template <class T>
Result<T> SiteMember::Await(const backup::Cluster& cluster, std::function<void(Done<T>)> work) {
  const auto if_open = [this, run = std::move(work)](auto done) {
    if (host_.Find(kFirstGroup) != nullptr) run(std::move(done));  // or else the process ends
  };
  return backup::AwaitLoop<T>(executor_, lifetime_, if_open, [&cluster] { return cluster.stops(); })
      .value_or(Status(StatusCode::kCancelled, "the member stops"));
}

member::StoreHandle SiteMember::Files() {
  return member::StoreHandle::OfKind(host_, objects::kStoreName);
}

env::Time SiteMember::Deadline() const { return executor_.Now() + kSiteTimeout; }

Result<MemberView> SiteMember::ReadSiteView(const backup::Cluster& cluster) {
  return Await<MemberView>(cluster, [this](const Done<MemberView>& done) { done(ViewOf(host_)); });
}

Status SiteMember::CheckFilesRemovable(const backup::Cluster& cluster) {
  const auto check = [this](const Done<bool>& done) {
    objects::CheckRemovable(host_, Deadline(), [done](const Status& removable) {
      done(removable.ok() ? Result<bool>(true) : removable);
    });
  };
  return Await<bool>(cluster, check).status();
}

Result<FilesView> SiteMember::ReadFilesView(const backup::Cluster& cluster) {
  const auto reader = [](member::StoreCopy& files, const Done<FilesView>& back) {
    const mvcc::Store& store = files.store();
    back(FilesView{.fenced = files.alarms().IsRaised(alarm::Type::kFenced),
                   .following = objects::follow::Read(store),
                   .lacking = objects::ReadLedgerState(store).extents(0),
                   .master_key = objects::ReadWrappedKeys(store).master(),
                   .index = store.applied().index.value});
  };
  return Await<FilesView>(cluster, [this, reader](Done<FilesView> done) {
    Files().Post<FilesView>(Deadline(), reader, std::move(done));
  });
}

Status SiteMember::Change(const backup::Cluster& cluster, const apply::SiteRecord& next) {
  return ProposeToFirst(cluster, apply::SiteCommand(next));
}

Status SiteMember::ChangeTrust(const backup::Cluster& cluster, const MemberView& view,
                               trust::Change change) {
  std::string entry;
  command::Encode(command::Kind::kTrust,
                  codec::Encode(trust::Command{view.cluster, 0, {}, std::move(change)}), &entry);
  return ProposeToFirst(cluster, entry);
}

Status SiteMember::ProposeToFirst(const backup::Cluster& cluster, const std::string& entry) {
  const auto propose = [this, entry](Done<std::string> done) {
    member::StoreHandle(host_, kFirstGroup).Propose(entry, Deadline(), std::move(done));
  };
  return Await<std::string>(cluster, propose).status();
}

Result<std::string> SiteMember::Propose(const backup::Cluster& cluster,
                                        const objects::follow::Command& command) {
  return Await<std::string>(
      cluster, [this, entry = objects::follow::Encode(command)](Done<std::string> done) {
        Files().Propose(entry, Deadline(), std::move(done));
      });
}

Status SiteMember::CopyFiles(const backup::Cluster& cluster, const std::string& folder) {
  const auto copy = [folder](member::StoreCopy& files, const Done<bool>& back) {
    files.store().Checkpoint(folder, "", [back](const Result<mvcc::Store::CheckpointInfo>& made) {
      back(made.ok() ? Result<bool>(true) : made.status());
    });
  };
  const auto post = [this, copy](Done<bool> done) {
    Files().Post<bool>(executor_.Now() + kCheckpointTimeout, copy, std::move(done));
  };
  return Await<bool>(cluster, post).status();
}

}  // namespace cairn::standby
