#include "src/services/s3/wiring/disk_command.h"

#include <algorithm>
#include <cstdio>

#include "proto/cairn/disks.pb.h"
#include "src/base/invalid.h"
#include "src/cluster/monitor/json.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/env/file.h"
#include "src/env/posix/real_env.h"
#include "src/objects/remote/token.h"

namespace cairn::s3 {
namespace {

using ListedDisk = cairnpb::Objects::Disk;
using monitor::Counted;
using monitor::Printable;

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

Result<cairnpb::Objects> AskForFigures(RootClient& cluster) {
  return ParsedReply<cairnpb::Objects>(cluster.Ask(calls::kFigures, ""));
}

// An empty path must not pass for all disks: it may come from a variable that is not set.
Result<diskspb::Choice> ChoiceOf(const Invocation& call) {
  if (std::ranges::count(call.operands, "") > 0) return Invalid("a name or a path is empty");
  diskspb::Choice choice;
  choice.set_node(call.operands[0]);
  if (call.operands.size() > 1) choice.set_path(call.operands[1]);
  choice.set_cancel(call.On("cancel"));
  choice.set_fewer_copies(call.On("fewer-copies"));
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
    const Result<cairnpb::Objects> now = AskForFigures(cluster);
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

std::string LineOf(const diskspb::CheckReport::Object& object) {
  using Harmed = diskspb::CheckReport::Object;
  const char* harm = object.harm() == Harmed::LOST          ? "lost"
                     : object.harm() == Harmed::UNREACHABLE ? "unreachable"
                                                            : "unreferenced";
  return std::string(harm) + "\t" + std::to_string(object.bytes()) + "\ts3://" +
         Printable(object.bucket() + "/" + object.key()) +
         (object.detail().empty() ? "" : "\t" + Printable(object.detail()));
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

}  // namespace

Printed ListDisks(RootClient& cluster, const Invocation& call) {
  const Result<cairnpb::Objects> figures = AskForFigures(cluster);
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
  const auto chosen = Change<cairnpb::Objects>(cluster, calls::kDrain, choice->SerializeAsString());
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
  const auto chosen =
      Change<cairnpb::Objects>(cluster, calls::kRemoveDisks, choice->SerializeAsString());
  if (!chosen.ok()) return chosen.status();
  return EachDisk(*chosen, "removed ", "");
}

Printed AddNode(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  if (Status s = objects::CheckNodeName(name); !s.ok()) return s;
  const std::string path = call.Has("token") ? call.Get("token") : name + ".token";
  const Result<std::string> token = cluster.Ask(calls::kToken, name);
  if (!token.ok()) return token;
  env::posix::PosixFileSystem files;
  const auto file = files.Open(path, env::OpenMode::kCreateNew);
  if (!file.ok()) {
    return Status(StatusCode::kFailedPrecondition,
                  file.status().message() + "; name a new file with --token");
  }
  Status written = (*file)->WriteAt(0, *token);
  if (written.ok()) written = (*file)->Sync();
  if (!written.ok()) {
    (void)files.Remove(path);
    return written;
  }
  return "wrote " + path + " for `cairn data-node` or `cairn worker`\n" +
         "Keep it secret. It opens all objects and access keys, and cannot be revoked.\n";
}

Printed ListNodes(RootClient& cluster, const Invocation& call) {
  const Result<cairnpb::Objects> figures = AskForFigures(cluster);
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

Printed CheckObjects(RootClient& cluster, const Invocation& call) {
  if (const auto found = AskForFigures(cluster); !found.ok()) return found.status();
  diskspb::CheckRequest request;
  request.set_id(env::posix::RealEnv().loop().random().Next());
  request.set_begins(true);
  request.set_quick(call.On("quick"));
  request.set_delete_orphans(call.On("delete-orphans"));
  uint64_t harmed = 0;
  for (Waiting waiting;; request.set_begins(false)) {
    const auto report =
        ParsedReply<diskspb::CheckReport>(cluster.Tell(calls::kCheck, request.SerializeAsString()));
    if (!report.ok()) return report.status();
    for (const diskspb::CheckReport::Object& object : report->harmed())
      frontend::Say(LineOf(object));
    harmed += static_cast<uint64_t>(report->harmed_size());
    if (!report->ended()) {
      if (report->harmed().empty()) waiting.Pause(ProgressOf(*report));
      continue;
    }
    SaySummary(*report, request.delete_orphans());
    if (harmed > 0) {
      return Status(StatusCode::kDataLoss, Counted(harmed, "object lacks", "objects lack") +
                                               " bytes; see docs/operating/disks.md#the-check");
    }
    if (report->lost_blocks() == 0) return std::string("no object has lost bytes\n");
    return Status(StatusCode::kDataLoss,
                  "no object lacks bytes, but the trash, a job or a file system lacks " +
                      Counted(report->lost_blocks(), "block", "blocks"));
  }
}

}  // namespace cairn::s3
