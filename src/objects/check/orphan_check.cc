#include "src/objects/check/orphan_check.h"

#include <absl/algorithm/container.h>

#include <utility>

#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/ledger.h"
#include "src/store/alarm/alarms.h"

namespace cairn::objects {
namespace {

constexpr size_t kFilesInATurn = 64;
constexpr env::Duration kBetweenFiles = env::milliseconds(1);

}  // namespace

Status MayDeleteOrphans(const Manager::Parts& parts) {
  if (alarm::Alarms(parts.store).IsRaised(alarm::Type::kCorrupt)) {
    return {StatusCode::kFailedPrecondition, "no file is deleted under the alarm CORRUPT"};
  }
  if (!IsFrozen(ReadLedgerState(parts.store), parts.cluster)) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "no file is deleted until `cairn objects resume`: a later backup may name it"};
}

OrphanCheck::OrphanCheck(ManagerDesk& desk, bool deletes, diskspb::CheckReport* report,
                         absl::AnyInvocable<void(const Status&)> done)
    : desk_(desk),
      deletes_(deletes),
      report_(report),
      done_(std::move(done)),
      pause_(desk.parts.executor) {
  desk_.Observe();
  for (const pb::NodeRecord& node : desk_.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != pb::DiskRecord::REMOVED) disks_.insert(disks_.begin(), disk.id());
    }
  }
  pause_.Soon([this] { NextDisk(); });
}

void OrphanCheck::NextDisk() {
  if (found_.files() > 0) *report_->add_orphans() = found_;
  found_.Clear();
  if (disks_.empty()) return done_(OkStatus());
  desk_.Observe();
  const FoundDisk found = FindDisk(desk_.nodes(), disks_.back());
  disks_.pop_back();
  if (found.disk == nullptr || (!found.up() && found.disk->copies() == 0)) return NextDisk();
  if (!found.up()) return SkipDisk();
  place_ = {DiskId(found.disk->id()), 0, {found.node->address()}};
  found_.set_node(found.node->name());
  found_.set_path(found.disk->path());
  List({});
}

void OrphanCheck::SkipDisk() {
  report_->set_unread_disks(report_->unread_disks() + 1);
  NextDisk();
}

// A record comes before its file. So a read that begins after the list finds each record that
// will ever name one of these files.
void OrphanCheck::List(CopyId after) {
  auto listed = [this](Result<std::vector<CopyId>> files) {
    if (!files.ok()) return SkipDisk();
    files_ = *std::move(files);
    judged_ = 0;
    desk_.parts.catch_up(lifetime_.Guard([this](const Status& fresh) {
      desk_.Observe();
      fresh.ok() ? JudgeSome() : done_(fresh);
    }));
  };
  desk_.parts.nodes.List(place_.address, place_.disk, after, lifetime_.Guard(listed));
}

void OrphanCheck::JudgeSome() {
  for (size_t count = 0; count < kFilesInATurn; ++count) {
    if (judged_ == files_.size()) {
      return files_.size() < NodeClient::kListPage ? NextDisk() : List(files_.back());
    }
    const CopyId file = files_[judged_++];
    const Result<bool> orphan = IsOrphan(file);
    if (!orphan.ok()) return done_(orphan.status());
    if (!*orphan) continue;
    if (!deletes_) {
      Count();
      continue;
    }
    if (Status s = MayDeleteOrphans(desk_.parts); !s.ok()) return done_(s);
    place_.generation = file.generation;
    return desk_.parts.nodes.Delete(file.extent, place_, lifetime_.Guard([this](const Status& s) {
      if (!s.ok()) return SkipDisk();
      Count();
      JudgeSome();
    }));
  }
  pause_.After(kBetweenFiles, [this] { JudgeSome(); });
}

void OrphanCheck::Count() { found_.set_files(found_.files() + 1); }

Result<bool> OrphanCheck::IsOrphan(CopyId file) const {
  pb::ExtentRecord extent;
  const Result<bool> found =
      ReadRecord(desk_.parts.store, LedgerKey::Extent(file.extent.number), &extent);
  if (!found.ok()) return found.status();
  if (!*found || extent.random() != file.extent.random) return true;
  // A pull that ends after its copy was given up leaves a file of a known extent. It may still have
  // a block that others lack.
  const auto names_it = [&](const pb::Copy& copy) {
    return copy.disk() == place_.disk.value && copy.generation() == file.generation;
  };
  // After a restore, only the surveys show which of the recorded copies exist.
  const NodeRecords& nodes = desk_.nodes();
  const auto is_certain = [&](const pb::Copy& copy) {
    return copy.state() == pb::Copy::GOOD && FindDisk(nodes, copy.disk()).surveyed();
  };
  const auto certain = static_cast<uint32_t>(absl::c_count_if(extent.copies(), is_certain));
  return absl::c_none_of(extent.copies(), names_it) && file.generation <= extent.generation() &&
         FindDisk(nodes, place_.disk.value).surveyed() && certain >= WantedCopies(nodes);
}

}  // namespace cairn::objects
