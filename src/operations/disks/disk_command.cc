#include "src/operations/disks/disk_command.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <cstdio>
#include <map>

#include "proto/cairn/disks.pb.h"
#include "src/base/invalid.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/objects.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/env/file.h"
#include "src/env/posix/real_env.h"
#include "src/operations/disks/calls.h"

namespace cairn::objects {
namespace {

using ListedDisk = cairnpb::Objects::Disk;
using monitor::Counted;
using monitor::Printable;

constexpr int kIncompleteCheck = 3;  // an exit status

// Paces the questions of a command that waits, and tells people on stderr how far it is.
class Waiting {
 public:
  void Pause(const std::string& progress) {
    env::posix::Loop& loop = real_.loop();
    loop.RunTurn(env::Duration(0));
    if (loop.Now() - told_ >= env::seconds(10)) {
      told_ = loop.Now();
      std::fprintf(stderr, "%s\n", progress.c_str());
    }
    pause_ = std::min<env::Duration>(pause_ + env::milliseconds(20), env::milliseconds(500));
    for (const env::Time end = loop.Now() + pause_; loop.Now() < end;)
      loop.RunTurn(end - loop.Now());
  }

 private:
  env::posix::RealEnv real_;
  env::Time told_ = real_.loop().NowExact();
  env::Duration pause_{0};
};

// An empty path must not pass for all disks: it may come from a variable that is not set.
Result<diskspb::Choice> ChoiceOf(const Invocation& call) {
  if (std::ranges::count(call.operands, "") > 0) return Invalid("a name or a path is empty");
  diskspb::Choice choice;
  choice.set_node(call.operands[0]);
  if (call.operands.size() > 1) choice.set_path(call.operands[1]);
  choice.set_cancel(call.On("cancel"));
  choice.set_fewer_copies(call.On("fewer-copies"));
  choice.set_force(call.On("force"));
  return choice;
}

std::string EachDisk(const cairnpb::Objects& chosen, const char* before, const char* after) {
  std::string lines;
  for (const ListedDisk& disk : chosen.disks())
    lines +=
        std::string(before) + "the disk " + disk.path() + " of " + disk.member() + after + "\n";
  return lines;
}

// How many copies the chosen disks still have. One that was forgotten meanwhile has none.
Result<uint64_t> CopiesLeft(const cairnpb::Objects& chosen, const cairnpb::Objects& now) {
  uint64_t copies = 0;
  for (const ListedDisk& disk : now.disks()) {
    if (std::ranges::count(chosen.disks(), disk.id(), &ListedDisk::id) == 0) continue;
    const std::string name = "the disk " + disk.path() + " of " + disk.member();
    if (disk.state() == ListedDisk::OK || disk.state() == ListedDisk::FULL)
      return Status(StatusCode::kAborted, "the drain of " + name + " was cancelled");
    if (disk.state() == ListedDisk::LOST)
      return Status(StatusCode::kAborted,
                    name + " is lost; see `cairn status` and `cairn disk rm`");
    if (disk.state() != ListedDisk::DRAINED) copies += disk.copies();
  }
  return copies;
}

Status AwaitDrain(RootClient& cluster, const cairnpb::Objects& chosen) {
  for (Waiting waiting;;) {
    const Result<cairnpb::Objects> now = cluster.Ask(calls::kFigures);
    if (!now.ok()) {
      return {now.status().code(),
              now.status().message() + "; the drain goes on, and the same command waits for it"};
    }
    const Result<uint64_t> copies = CopiesLeft(chosen, *now);
    if (!copies.ok() || *copies == 0) return copies.status();
    waiting.Pause(Counted(*copies, "copy is", "copies are") + " left" +
                  (now->moving_copies() == 0 ? ", and none moves now; see `cairn status`" : ""));
  }
}

using Harmed = diskspb::CheckReport::Object;
using HarmCounts = std::map<Harmed::Harm, uint64_t>;

void SayHarm(const Harmed& object, const std::string& name, HarmCounts* counts) {
  ++(*counts)[object.harm()];
  frontend::Say(absl::AsciiStrToLower(Harmed::Harm_Name(object.harm())) + "\t" +
                std::to_string(object.bytes()) + "\t" + Printable(name) +
                (object.detail().empty() ? "" : "\t" + Printable(object.detail())));
}

std::string ProgressOf(const diskspb::CheckReport& report) {
  return "checked " + Counted(report.owners(), "object", "objects") + " and " +
         Counted(report.extents(), "extent", "extents") + ", and read " +
         monitor::Size(report.read_bytes());
}

void SaySummary(const diskspb::CheckReport& report, bool deleted) {
  frontend::Say(ProgressOf(report));
  if (report.bad_copies() > 0)
    frontend::Say("found " + Counted(report.bad_copies(), "damaged copy", "damaged copies"));
  if (report.partly_read_extents() > 0) {
    frontend::Say("could not read all copies of " +
                  Counted(report.partly_read_extents(), "extent", "extents"));
  }
  if (report.unread_disks() > 0)
    frontend::Say("could not list " + Counted(report.unread_disks(), "disk", "disks"));
  for (const diskspb::CheckReport::Orphans& orphans : report.orphans()) {
    frontend::Say((deleted ? "deleted " : "found ") +
                  Counted(orphans.files(), "orphan", "orphans") + " on the disk " +
                  Printable(orphans.path() + " of " + orphans.node()));
  }
}

Status LossOf(const diskspb::CheckReport& report, const HarmCounts& counts) {
  uint64_t harmed = 0;
  for (const auto& [harm, count] : counts) harmed += count;
  if (harmed > 0) {
    return {StatusCode::kDataLoss, Counted(harmed, "object lacks", "objects lack") +
                                       " bytes; see docs/operating/disks.md#the-check"};
  }
  if (report.lost_blocks() == 0) return OkStatus();
  return {StatusCode::kDataLoss,
          "no object lacks bytes, but the trash, a job or a file system lacks " +
              Counted(report.lost_blocks(), "block", "blocks")};
}

// Prints the objects that are harmed, and returns the last report.
Result<diskspb::CheckReport> RunCheck(RootClient& cluster, diskspb::CheckRequest request,
                                      HarmCounts* counts) {
  if (const auto found = cluster.Ask(calls::kFigures); !found.ok()) return found.status();
  request.set_id(env::posix::RealEnv().loop().random().Next());
  request.set_begins(true);
  for (Waiting waiting;; request.set_begins(false)) {
    auto report = cluster.Tell(calls::kCheck, request);
    if (!report.ok()) return report;
    for (const Harmed& object : report->harmed())
      SayHarm(object, "s3://" + object.bucket() + "/" + object.key(), counts);
    if (report->ended()) return report;
    if (report->harmed().empty()) waiting.Pause(ProgressOf(*report));
  }
}

// The check comes first, because it tells the ledger which blocks are lost.
Result<HarmCounts> VisitLost(RootClient& cluster, bool drops) {
  HarmCounts counts;
  diskspb::CheckRequest check;
  check.set_quick(true);
  check.set_drop_lost(drops);
  if (const auto report = RunCheck(cluster, check, &counts); !report.ok()) return report.status();
  diskspb::LostFilesRequest request;
  request.set_drops(drops);
  do {
    const auto page = cluster.Ask(calls::kLostFiles, request);
    if (!page.ok()) return page.status();
    for (const Harmed& file : page->files())
      SayHarm(file, file.bucket() + ":" + file.key(), &counts);
    request.set_from(page->next());
  } while (!request.from().empty());
  return counts;
}

std::string ObjectsOrFiles(uint64_t count) {
  return Counted(count, "object or file", "objects and files");
}

Status ConfirmDrop(RootClient& cluster, const Invocation& call, uint64_t lost) {
  const Result<cairnpb::Objects> before = cluster.Ask(calls::kFigures);
  if (!before.ok()) return before.status();
  const std::string question =
      "No refill or old disk can bring them back afterwards. Delete " + ObjectsOrFiles(lost) + "?";
  if (Status s = client::ConfirmAlways(call, question); !s.ok()) return s;
  const Result<cairnpb::Objects> now = cluster.Ask(calls::kFigures);
  if (!now.ok()) return now.status();
  if (now->extents_without_good_copy() == before->extents_without_good_copy() &&
      std::ranges::equal(now->disks(), before->disks(), {}, &ListedDisk::id, &ListedDisk::id))
    return OkStatus();
  return {StatusCode::kAborted, "the disks have changed meanwhile; run this again"};
}

}  // namespace

Printed ListDisks(RootClient& cluster, const Invocation& call) {
  const Result<cairnpb::Objects> figures = cluster.Ask(calls::kFigures);
  if (!figures.ok()) return figures.status();
  const std::string path = call.operands.size() > 1 ? env::NormalPath(call.operands[1]) : "";
  cairnpb::Objects chosen;
  std::vector<std::string> objects;
  for (const ListedDisk& disk : figures->disks()) {
    if (!IsChosen(call, 0, disk.member()) ||
        (!path.empty() && path != env::NormalPath(disk.path())))
      continue;
    *chosen.add_disks() = disk;
    objects.push_back(monitor::ToJson(disk));
  }
  return ShowChosen(call, objects, monitor::DisksScreen(chosen));
}

Printed DrainDisks(RootClient& cluster, const Invocation& call) {
  const Result<diskspb::Choice> choice = ChoiceOf(call);
  if (!choice.ok()) return choice.status();
  const auto chosen = Change(cluster, calls::kDrain, *choice);
  if (!chosen.ok()) return chosen.status();
  if (choice->cancel()) return EachDisk(*chosen, "", " takes copies again");
  if (call.On("no-wait")) return EachDisk(*chosen, "", " is being drained");
  if (Status s = AwaitDrain(cluster, *chosen); !s.ok()) return s;
  return EachDisk(*chosen, "", " may be taken out");
}

Printed RemoveDisks(RootClient& cluster, const Invocation& call) {
  const Result<diskspb::Choice> choice = ChoiceOf(call);
  if (!choice.ok()) return choice.status();
  const auto show = [&] { return ListDisks(cluster, call); };
  if (Status s = client::Confirm(call, "Give up all copies there for good?", show); !s.ok())
    return s;
  const auto chosen = Change(cluster, calls::kRemoveDisks, *choice);
  if (!chosen.ok()) return chosen.status();
  return EachDisk(*chosen, "removed ", "");
}

Printed ListNodes(RootClient& cluster, const Invocation& call) {
  const Result<cairnpb::Objects> figures = cluster.Ask(calls::kFigures);
  if (!figures.ok()) return figures.status();
  client::Listing nodes({"NODE", "DATA-PORT", "KIND", "ZONE", "DISKS"});
  for (const cairnpb::Objects::Node& node : figures->nodes()) {
    if (!IsChosen(call, 0, node.name())) continue;
    const auto disks = std::ranges::count(figures->disks(), node.name(), &ListedDisk::member);
    nodes.Add({node.name(), node.address(), std::string(node.member() ? "member" : "data-node"),
               node.zone(), client::CountCell(disks)});
  }
  return ShowChosen(call, nodes.objects(), nodes.Table());
}

Result<int> CheckObjects(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return client::Finish(cluster.status());
  diskspb::CheckRequest request;
  request.set_quick(call.On("quick"));
  request.set_delete_orphans(call.On("delete-orphans"));
  HarmCounts counts;
  const Result<diskspb::CheckReport> report = RunCheck(**cluster, request, &counts);
  if (!report.ok()) return client::Finish(report.status());
  SaySummary(*report, request.delete_orphans());
  if (Status lost = LossOf(*report, counts); !lost.ok()) return client::Finish(lost);
  if (report->partly_read_extents() == 0 && report->unread_disks() == 0)
    return client::Finish(std::string("no object has lost bytes\n"));
  return frontend::Complain(
      "the check is incomplete, but the copies that answered have all bytes; bring back the disks "
      "that `cairn disk ls` shows as away, or give them up with `cairn disk rm`, and check again",
      kIncompleteCheck);
}

Printed DropLost(RootClient& cluster, const Invocation& call) {
  const bool dry = call.On("dry-run"), at_once = call.On("yes") && !dry;
  Result<HarmCounts> counts = VisitLost(cluster, at_once);
  if (!counts.ok()) return counts.status();
  const uint64_t lost = (*counts)[Harmed::LOST];
  if (!dry && !at_once && lost > 0) {
    if (Status s = ConfirmDrop(cluster, call, lost); !s.ok()) return s;
    counts = VisitLost(cluster, /*drops=*/true);
    if (!counts.ok()) return counts.status();
  }
  frontend::Say(dry ? "would drop " + ObjectsOrFiles(lost)
                    : "dropped " + ObjectsOrFiles((*counts)[Harmed::DROPPED]));
  if (const uint64_t away = (*counts)[Harmed::UNREACHABLE]) {
    return Status(StatusCode::kFailedPrecondition,
                  "disks that are away may have the bytes of " + ObjectsOrFiles(away) +
                      "; bring them back, or give them up with `cairn disk rm NODE PATH --force`");
  }
  if (dry) return std::string();
  if (const uint64_t left = (*counts)[Harmed::LOST]) {
    return Status(StatusCode::kAborted, ObjectsOrFiles(left) +
                                            " could not be dropped now; run this again, for locked "
                                            "ones when their locks have ended");
  }
  const Result<cairnpb::Objects> after = cluster.Ask(calls::kFigures);
  if (!after.ok() || after->extents_without_good_copy() == 0) return std::string();
  return std::string(
             "The status warns until the lost bytes have left the trash, and all snapshots.\n") +
         (after->frozen() ? "The trash waits for `cairn objects resume`.\n" : "") +
         (after->backup_until_ms() > 0
              ? "Backups hold the trash; `cairn objects release` ends that.\n"
              : "");
}

}  // namespace cairn::objects
