// SiteMember: what the thread of a SiteJob sees of its member. All calls block, while the first
// group's loop does the work.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/apply/settings_applier.h"
#include "src/cluster/member/host.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/trust/change.h"
#include "src/objects/ledger/following.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/operations/sites/protocol/machine.h"

namespace cairn::standby {

// With what the tasks need beside the decisions.
struct MemberView : SiteView {
  std::vector<NodeId> MemberIds() const;

  Term term;
  uint32_t format = 0;
  bool has_files = false;
  // For cards.h:
  ClusterId cluster;
  std::vector<std::string> client_urls;
  std::optional<std::string> trust;  // the record, as it is stored
  int64_t unix_seconds = 0;
  // Only for a plan:
  apply::SettingsRecord settings;
  std::map<std::string, std::string> own_records;  // of members, versions and trust
};
// Only on the first group's loop, while that group is open.
MemberView ViewOf(member::Host& host);

// This member's copy of the store `files`.
struct FilesView {
  bool fenced = false;
  std::optional<objects::follow::Record> following;
  uint64_t lacking = 0;  // extents without a good copy
  uint64_t master_key = 0;
  uint64_t index = 0;
};

class SiteMember {
 public:
  // `host` outlives it. `restart` runs on that loop.
  SiteMember(member::Host& host, std::function<void()> restart)
      : host_(host), executor_(host.executor()), restart_(std::move(restart)) {}

  // The calls end soon after `cluster` stops, with Cancelled.
  Result<MemberView> ReadSiteView(const backup::Cluster& cluster);
  Result<FilesView> ReadFilesView(const backup::Cluster& cluster);
  // FailedPrecondition: it has locked objects.
  Status CheckFilesRemovable(const backup::Cluster& cluster);
  // Aborted: the record has changed since it was read.
  Status Change(const backup::Cluster& cluster, const apply::SiteRecord& next);
  Status ChangeTrust(const backup::Cluster& cluster, const MemberView& view, trust::Change change);
  Result<std::string> Propose(const backup::Cluster& cluster,
                              const objects::follow::Command& command);
  // As mvcc::Store::Checkpoint, of `files`.
  Status CopyFiles(const backup::Cluster& cluster, const std::string& folder);
  void Restart() {
    executor_.Post(lifetime_.Guard([this] { restart_(); }));
  }

 private:
  template <class T>
  using Done = member::StoreHandle::Done<T>;

  template <class T>
  Result<T> Await(const backup::Cluster& cluster, std::function<void(Done<T>)> work);
  Status ProposeToFirst(const backup::Cluster& cluster, const std::string& entry);
  member::StoreHandle Files();
  env::Time Deadline() const;

  member::Host& host_;
  env::Executor& executor_;
  const std::function<void()> restart_;
  Lifetime lifetime_;
};

}  // namespace cairn::standby
