// First the cluster gives this machine up, in steps that may each be repeated. Then Layout::leaving_file
// records that, and only then is anything deleted. So a killed command never lacks the keys that it still needs.
#include "src/operations/setup/leave_command.h"

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/member/log_folder.h"
#include "src/operations/setup/departure.h"
#include "src/operations/setup/leave_plan.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"

namespace cairn::setup {
namespace {

using frontend::Say;

bool HasBytes(env::FileSystem& files, const std::string& disk) {
  const Result<std::vector<std::string>> names = files.List(disk + "/extents");
  return names.ok() ? !names->empty() : names.status().code() != StatusCode::kNotFound;
}

// Durably, so that a power cut keeps the order.
Status EraseTree(env::FileSystem& files, const std::string& path) {
  if (!files.Exists(path)) return OkStatus();
  const Status removed = env::RemoveTree(files, path);
  return removed.ok() ? files.SyncDirectory(env::ParentOf(path)) : removed;
}

Status Erase(env::FileSystem& files, const Erasure& erasure) {
  if (erasure.extent == Erasure::Extent::kTree) return EraseTree(files, erasure.path);
  if (erasure.extent == Erasure::Extent::kIfEmpty) {
    (void)files.Remove(erasure.path);
  } else if (const auto log = member::InspectLogFolder(files, erasure.path); log.ok()) {
    for (const std::string& name : log->files) {
      if (Status s = EraseTree(files, erasure.path + "/" + name); !s.ok()) return s;
    }
  }
  return OkStatus();
}

Status RemovePart(env::FileSystem& files, const Machine& machine, const Removal& removal) {
  Installation is(files, machine, removal.role);
  if (Status s = is.FindUser(); !s.ok()) return s;
  if (Status s = is.Stop(removal.lock_file); !s.ok()) return s;
  for (const Erasure& erasure : removal.erasures) {
    std::optional<env::posix::ActingAs> owner;
    if (erasure.as_owner) owner.emplace(is.account());
    if (Status s = Erase(files, erasure); !s.ok()) return s;
  }
  return OkStatus();
}

Result<Departed> LeaveCluster(const frontend::Invocation& call, env::FileSystem& files,
                              const Machine& machine, const Inventory& found,
                              const LeavePlan& plan) {
  using enum LeavePlan::First;
  if (plan.first == kTakeOut) return Depart(call, files, machine, found);
  if (Status s = plan.first == kCheckUnused ? CheckUnused(files, machine, found) : OkStatus();
      !s.ok())
    return s;
  if (plan.first == kSkipCluster && !plan.ends_cluster)
    Say("The cluster was not asked. If it exists, see `cairn status` on a member.");
  return Departed();
}

Status CarryOut(const frontend::Invocation& call, env::FileSystem& files, const Machine& machine,
                const Inventory& found, const LeavePlan& plan) {
  const Result<Departed> departed = LeaveCluster(call, files, machine, found, plan);
  if (!departed.ok()) return departed.status();
  const std::string marker = Layout(machine.prefix, pki::Role::kMember).leaving_file();
  if (!found.is_out) {
    std::vector<std::string> disks = DisksInDoubt(found, plan, departed->drained);
    std::erase_if(disks, [&files](const std::string& disk) { return !HasBytes(files, disk); });
    if (Status s = env::ReplaceFile(files, marker, Join(disks, "\n")); !s.ok()) return s;
  }
  const Result<std::string> marked = env::ReadWholeFile(files, marker);
  if (!marked.ok()) return marked.status();
  std::vector<std::string> kept;
  for (const std::string_view line : Split(*marked, '\n')) {
    if (!line.empty()) kept.emplace_back(line);
  }
  const LeavePlan rest = WithoutDisks(plan, kept);
  for (const Removal& removal : rest.removals) {
    if (Status s = RemovePart(files, machine, removal); !s.ok()) return s;
  }
  if (Status s = EraseTree(files, marker); !s.ok()) return s;
  if (const std::optional<Farewell>& farewell = departed->farewell) SayFarewell(*farewell);
  for (const std::string& disk : kept) {
    Say("Kept " + disk +
        ", because the cluster may still need its bytes. Empty it once `cairn status` on a "
        "member says HEALTHY, or join the same cluster with it.");
  }
  Say("This machine has left. `cairn init` and `cairn join` work here again.");
  return OkStatus();
}

Status Leave(const frontend::Invocation& call, const Machine& machine) {
  env::posix::PosixFileSystem files;
  const Result<Inventory> before = TakeInventory(files, machine);
  if (!before.ok()) return before.status();
  if (before->parts.empty() && !before->is_out) {
    Say("This machine has nothing from `cairn init` or `cairn join`.");
    return OkStatus();
  }
  const LeavePlan plan = PlanLeave(*before, call.On("force"));
  if (Status s = client::ConfirmAlways(call, QuestionOf(plan)); !s.ok()) return s;
  const auto lock = LockMachine(files, machine);
  if (!lock.ok()) return lock.status();
  // Another command may have run while the question waited.
  const Result<Inventory> found = TakeInventory(files, machine);
  if (!found.ok()) return found.status();
  if (PlanLeave(*found, call.On("force")) != plan)
    return Invalid("this machine has changed meanwhile, so nothing was done; repeat this command");
  return CarryOut(call, files, machine, *found, plan);
}

Result<int> RunLeave(const frontend::Invocation& call) {
  const Result<Machine> machine = MachineAt(call);
  if (!machine.ok()) return machine.status();
  const Status left = Leave(call, *machine);
  return left.ok() ? 0 : frontend::Complain(left.message(), frontend::kFailed);
}

}  // namespace

frontend::Command LeaveCommand() {
  return {"leave",
          frontend::Task::kCluster,
          "take this machine out of its cluster, and delete its data",
          "Undoes `cairn init` or `cairn join`. It has the bytes of this machine's disks copied "
          "elsewhere, removes its member, data node and worker, stops their services, and deletes "
          "their settings, keys and data. If the command is interrupted, run it again. Only a "
          "machine without a member needs a login. See docs/operating/setup.md#leaving.",
          {{"", "", "", RunLeave}},
          {{"",
            {{"yes", "", "do not ask; scripts need this"},
             {"fewer-copies", "", "leave even if bytes then have fewer copies, or fewer machines"},
             {"force", "", "delete all without asking the cluster, which is gone or shall end"},
             {"prefix", "DIR", "the folder that `cairn init` or `cairn join` was given"}}},
           client::ConnectionFlags()},
          "cairn leave"};
}

}  // namespace cairn::setup
