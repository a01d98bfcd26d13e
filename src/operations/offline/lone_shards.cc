#include "src/operations/offline/lone_shards.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/offline/kept_state.h"
#include "src/services/sharding/recovery/cut.h"
#include "src/services/sharding/recovery/seeds.h"

namespace cairn::offline {
namespace {

namespace recovery = sharding::recovery;

constexpr size_t kTakenBackBufferBytes = 1 << 20;
// For the small files of a seed.
constexpr uint64_t kRoomPerCopy = 1 << 20;

// For KeptState::OpenCopy. It also leaves the machine in `made`.
template <class Machine>
KeptState::MakeMachine MakeInto(Machine** made) {
  return [made](const member::MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
    auto machine = Machine::Make(parts);
    if (!machine.ok()) return machine.status();
    *made = machine->get();
    return std::unique_ptr<apply::KindApplier>(*std::move(machine));
  };
}

// The copies of one store, and their cut. Their timers would write to the old files, so this must be
// gone before the loop runs again.
class OpenCopies {
 public:
  OpenCopies(env::Env env, const OfflineFolder& folder, const Inspection& found,
             const RebuildPlan& plan)
      : env_(env), folder_(folder), found_(found), plan_(plan) {}

  Status Open() {
    if (found_.log_readable) {
      auto log = wal::Recover(env_.files, LogFolder(folder_), /*without_data=*/true);
      if (!log.ok()) return log.status();
      log_ = *std::move(log);
    }
    for (const auto& [group, copy] : plan_.copies) {
      if (Status s = group == plan_.root.group ? OpenRoot(group) : OpenShard(group); !s.ok())
        return s;
      if (Status s = Apply(group, copy.keep); !s.ok()) return s;
      const uint64_t of_log = states_.back()->store().stats().window_bytes;
      const uint64_t bytes = found_.copies.at(group).store_bytes + of_log;
      memory_ += of_log;
      bytes_ += bytes + kRoomPerCopy;
      largest_ = std::max(largest_, bytes);
    }
    return OkStatus();
  }
  // After Open.
  Status FindCut() {
    auto cut = recovery::FindCut(root_, shards_);
    if (!cut.ok()) return cut.status();
    cut_ = *std::move(cut);
    return OkStatus();
  }

  const recovery::KeptRoot& root() const { return root_; }
  const recovery::Cut& cut() const { return cut_; }
  int64_t newest() const {
    int64_t revision = 0;
    for (const auto& state : states_) revision = std::max(revision, state->store().revision());
    return revision;
  }
  // One shard at a time is also sorted on the disk.
  uint64_t room() const { return bytes_ + largest_; }

  Status VisitTakenBack(absl::FunctionRef<Status(const mvcc::Change&)> visit) const {
    for (const recovery::KeptShard& shard : shards_) {
      if (Status s = recovery::VisitChanges(shard, cut_.revision, visit); !s.ok()) return s;
    }
    return OkStatus();
  }
  std::string TakenBackPath() const {
    return folder_.data_dir + "/member/taken-back." + plan_.root.name + "." +
           std::to_string(cut_.revision);
  }

 private:
  Status OpenState(GroupId group, const KeptState::MakeMachine& make) {
    auto state = KeptState::OpenCopy(env_, folder_, found_, group, make);
    if (!state.ok()) return state.status();
    states_.push_back(*std::move(state));
    return OkStatus();
  }

  // For the copy that was opened last.
  Status Apply(GroupId group, LogIndex last) {
    Status s = states_.back()->Apply(log_, last, memory_);
    if (s.ok()) return s;
    return {s.code(), "the log of " + found_.copies.at(group).name + ": " + s.message()};
  }

  Status OpenRoot(GroupId group) {
    if (Status s = OpenState(group, MakeInto(&root_.machine)); !s.ok()) return s;
    const LogIndex committed = found_.copies.at(group).hard_state.commit;
    if (Status s = Apply(group, std::min(plan_.copies.at(group).keep, committed)); !s.ok())
      return s;
    const KeptState& state = *states_.back();
    root_.store = &state.store();
    root_.lessor = &state.lessor();
    root_.committed = state.store().revision();
    return OkStatus();
  }

  Status OpenShard(GroupId group) {
    recovery::KeptShard shard{.group = group,
                              .lacks_entries = plan_.copies.at(group).lacks_entries};
    if (Status s = OpenState(group, MakeInto(&shard.machine)); !s.ok()) return s;
    KeptState& state = *states_.back();
    shard.store = &state.store();
    shard.apply = [&state](std::string_view command) { return state.ApplyNext(command); };
    shard.open_files = [this, group] { return OpenCopyFiles(env_, folder_, found_, group); };
    shard.changes = state.store().HoldChanges(state.store().compacted_revision());
    shards_.push_back(std::move(shard));
    return OkStatus();
  }

  const env::Env env_;
  const OfflineFolder& folder_;
  const Inspection& found_;
  const RebuildPlan& plan_;
  wal::RecoveredLog log_;
  std::vector<std::unique_ptr<KeptState>> states_;
  recovery::KeptRoot root_;
  std::vector<recovery::KeptShard> shards_;
  recovery::Cut cut_;
  uint64_t memory_ = 0, bytes_ = 0, largest_ = 0;  // of the copies so far
};

std::string LineOfChange(const mvcc::Change& change) {
  const auto quoted = [](std::string_view bytes) {
    return " \"" + absl::CEscape(std::string(bytes)) + "\"";
  };
  const mvcc::KeyValue& kv = change.kv;
  const std::string revision = std::to_string(change.revision.main);
  if (change.deleted) return revision + " delete" + quoted(kv.key) + "\n";
  return revision + " put" + quoted(kv.key) + quoted(kv.value) +
         (kv.lease == 0 ? "" : " lease " + std::to_string(kv.lease)) + "\n";
}

// The next start deletes the old groups. This is all that they have and the new ones lack.
Status SaveTakenBack(env::FileSystem& files, const OpenCopies& copies,
                     std::vector<std::string>* written) {
  const std::string path = copies.TakenBackPath();
  std::unique_ptr<env::File> file;
  std::string lines;
  uint64_t size = 0;
  const auto write = [&]() -> Status {
    if (file == nullptr) {
      auto opened = files.Open(path, env::OpenMode::kCreate);
      if (!opened.ok()) return opened.status();
      file = *std::move(opened);
      written->push_back(path);
    }
    const std::string bytes = std::exchange(lines, {});
    return file->WriteAt(std::exchange(size, size + bytes.size()), bytes);
  };
  Status visited = copies.VisitTakenBack([&](const mvcc::Change& change) {
    lines += LineOfChange(change);
    return lines.size() < kTakenBackBufferBytes ? OkStatus() : write();
  });
  if (!visited.ok() || size + lines.size() == 0) return visited;
  if (Status s = write(); !s.ok()) return s;
  if (Status s = file->Truncate(size); !s.ok()) return s;
  if (Status s = file->Sync(); !s.ok()) return s;
  return files.SyncDirectory(env::ParentOf(path));
}

Status BeginSeeds(env::Env env, const OfflineFolder& folder, const Inspection& found,
                  const RebuildPlan& plan, recovery::Seeds& seeds,
                  std::vector<std::string>* written) {
  OpenCopies copies(env, folder, found, plan);
  if (Status s = copies.Open(); !s.ok()) return s;
  if (Status s = copies.FindCut(); !s.ok()) return s;
  if (Status s = seeds.Begin(copies.root(), copies.cut(), plan.records); !s.ok()) return s;
  return SaveTakenBack(env.files, copies, written);
}

}  // namespace

Status PlanRebuild(env::Env env, const OfflineFolder& folder, const Inspection& found,
                   GroupId first, RebuildPlan* plan) {
  if (!plan->copies.contains(plan->root.group)) {
    plan->hopeless = "this member has no usable copy of the root";
    return OkStatus();
  }
  OpenCopies copies(env, folder, found, *plan);
  if (Status s = copies.Open(); !s.ok()) return s;
  if (Status s = copies.FindCut(); !s.ok()) {
    if (s.code() != StatusCode::kFailedPrecondition) return s;
    plan->hopeless = s.message();
    return OkStatus();
  }
  plan->room = copies.room();
  const recovery::Cut& cut = copies.cut();
  uint64_t taken_back = 0;
  Status counted = copies.VisitTakenBack([&](const mvcc::Change& change) {
    ++taken_back;
    plan->room += LineOfChange(change).size();
    return OkStatus();
  });
  if (!counted.ok()) return counted;
  std::vector<std::string> lacking;
  for (const auto& [group, copy] : plan->copies) {
    if (copy.lacks_entries) lacking.push_back(found.copies.at(group).name);
  }
  plan->records = recovery::NewRecords(plan->root, cut, first, found.identity.self);
  std::string& out = plan->told;
  out = "  " + plan->root.name + ": sharded; as of revision " + std::to_string(cut.revision) +
        ", in " + monitor::Counted(cut.pieces.size(), "shard", "shards") +
        "; new revisions begin above " + std::to_string(cut.next) + "\n";
  if (!lacking.empty())
    out += "    This member has LOST entries of " + monitor::Listed(lacking) +
           ", was still fetching them, or has waited for this run.\n";
  if (!cut.why.empty()) out += "    What came later is LOST, because " + cut.why + ".\n";
  if (taken_back > 0) {
    out += "    " + monitor::Counted(taken_back, "later change is", "later changes are") +
           " taken back, and saved in " + copies.TakenBackPath() + "\n";
  }
  if (cut.complete < cut.revision) {
    out += "    After revision " + std::to_string(cut.complete) +
           ", a write that only others have is missing even if later ones are there.\n";
  }
  out += "    No transaction is kept in part. A lease that only keys still name gets " +
         std::to_string(recovery::kUnknownLeaseTtl) + " s.\n    It is written anew, which needs " +
         "about " + monitor::Size(plan->room) + " on the disk.\n";
  return OkStatus();
}

int64_t NewestRevision(env::Env env, const OfflineFolder& folder, const Inspection& found,
                       const RebuildPlan& plan) {
  OpenCopies copies(env, folder, found, plan);
  return copies.Open().ok() ? copies.newest() : 0;
}

env::Routine<Status> Rebuild(env::Env env, const OfflineFolder& folder, const Inspection& found,
                             std::span<const RebuildPlan> plans, bool skips, NodeId fence) {
  const std::string groups = GroupsFolder(folder);
  std::vector<std::string> written;  // files beside the seeds
  for (const RebuildPlan& plan : plans) {
    // The folder's own kind of files makes no new sets.
    recovery::Seeds seeds(env, member::RealFilesKind(), groups, skips, fence);
    Status made = BeginSeeds(env, folder, found, plan, seeds, &written);
    if (made.ok()) {
      made = co_await seeds.Finish();
    }
    if (made.ok()) continue;
    for (const RebuildPlan& each : plans) {
      for (const placement::StoreRecord& record : each.records)
        (void)env::RemoveTree(env.files, member::SeedFolder(groups, record.seed));
    }
    for (const std::string& path : written) (void)env.files.Remove(path);
    co_return Status(made.code(), "the sharded store " + plan.root.name +
                                      " cannot be written anew: " + made.message() +
                                      std::string(kCorrectOrSkip));
  }
  co_return OkStatus();
}

}  // namespace cairn::offline
