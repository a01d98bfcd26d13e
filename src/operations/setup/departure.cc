#include "src/operations/setup/departure.h"

#include <algorithm>
#include <charconv>

#include "proto/cairn/disks.pb.h"
#include "proto/cairn/ledger.pb.h"
#include "proto/cairn/monitor.pb.h"
#include "proto/cairn/objects.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/machine.h"
#include "src/objects/disk/folder.h"
#include "src/operations/disks/calls.h"
#include "src/operations/disks/disk_command.h"
#include "src/operations/members/member_command.h"
#include "src/operations/setup/leave_plan.h"
#include "src/operations/setup/member_calls.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::setup {
namespace {

using DiskInReport = cairnpb::Objects::Disk;
using frontend::Say;

constexpr env::Duration kTimeoutToLeave = env::seconds(15);
// The cluster takes a disk for away after 5 s of silence, and refuses to forget it until then.
constexpr int kSecondsUntilAway = 60;
constexpr char kOrForce[] = ". If the cluster is gone for good, give --force";

// A member that has just started does not know all its stores yet.
Result<cairnpb::Report> AwaitWholeReport(MemberCalls& cluster) {
  for (int attempt = 0; attempt < 100; ++attempt) {
    Result<cairnpb::Report> report = cluster.Ask(frontend::kReportCall);
    if (!report.ok()) return report;
    const auto serves = [](const cairnpb::Store& store) {
      return store.has_leader() && store.has_keys();
    };
    if (report->has_leader() && report->has_objects() &&
        std::ranges::all_of(report->stores(), serves))
      return report;
    Pause(env::milliseconds(200));
  }
  return Invalid("some of its stores do not serve");
}

Result<std::vector<std::string>> AskForContents(MemberCalls& cluster) {
  const Result<cairnpb::Report> report = AwaitWholeReport(cluster);
  if (!report.ok()) return report.status();
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  return ContentsOf(*report, listed->buckets_size() > 0);
}

// The member's own host comes last, because it will end.
std::vector<std::string> HostsToAsk(const Part& member) {
  return {member.members.rbegin(), member.members.rend()};
}

client::Options AsOwnRoot(const Part& member, const pki::Folder& pki) {
  return OptionsFor(HostsToAsk(member), pki.PathOf("ca.pem"), &pki);
}

class Departure {
 public:
  Departure(const frontend::Invocation& call, env::FileSystem& files, const Machine& machine,
            const Inventory& found)
      : call_(call), files_(files), machine_(machine), found_(found) {}

  const Departed& outcome() const { return outcome_; }

  Status Run() {
    if (member_ != nullptr && !IsOutAlready()) {
      MemberCalls cluster(AsOwnRoot(*member_, PkiOf(*member_)), kTimeoutToLeave);
      // Unlike the report, this needs a majority.
      const auto found = cluster.Ask(objects::calls::kFigures);
      // Without its data, a member cannot ask whether it was removed. Its disks may still be needed.
      const char* const unless_removed =
          found_.identity
              ? ""
              : ". If it has removed this member, see docs/operating/setup.md#replacing-a-machine";
      if (!found.ok())
        return Invalid("the cluster does not answer: " + found.status().message() + unless_removed +
                       kOrForce);
      return TakeOutWith(cluster);
    }
    const auto node = std::ranges::find_if(
        found_.parts, [&](const Part& part) { return part.token && !IsRefused(part); });
    if (node == found_.parts.end()) return OkStatus();
    Result<client::Options> options = client::ReadOptions(call_);
    if (!options.ok()) return options.status();
    const client::Options own = OptionsFor(node->members, PkiOf(*node).PathOf("ca.pem"));
    if (!call_.Has("endpoints")) options->endpoints = own.endpoints;
    options->ca_file = own.ca_file;
    options->verify_server = true;
    const bool is_old_root = member_ != nullptr && !options->cert_file.empty() &&
                             IsBelow(env::posix::RealPath(options->cert_file),
                                     env::posix::RealPath(member_->layout.home()));
    if (is_old_root) options->cert_file = options->key_file = "";
    if (options->user.empty() && options->cert_file.empty()) return LeaveWithoutLogin();
    MemberCalls cluster(*options, kTimeoutToLeave);
    return TakeOutWith(cluster);
  }

 private:
  pki::Folder PkiOf(const Part& part) const { return {files_, part.layout.pki_dir()}; }

  bool IsOutAlready() {
    if (found_.identity && found_.identity->removed) return true;
    // A machine that got no certificate was never admitted, or cannot prove it.
    if (!member_->finished && !found_.identity &&
        !files_.Exists(PkiOf(*member_).PathOf("root.pem"))) {
      if (files_.Exists(PkiOf(*member_).PathOf("root.key"))) {
        Say("`cairn join` was interrupted here. If `cairn member ls` on a member shows an "
            "unstarted one at this address, remove it with `cairn member rm`.");
      }
      return true;
    }
    if (!found_.identity) return false;
    // If it was off at its removal, it does not know, and the others refuse its certificates.
    client::Options options = AsOwnRoot(*member_, PkiOf(*member_));
    options.cert_file = options.key_file = "";
    const auto standing = MemberCalls(options, {}).Ask(pki::kStandingCall, found_.identity->self);
    return standing.ok() && standing->removed;
  }

  // Members renew a node's certificate exactly as long as its token is valid.
  bool IsRefused(const Part& node) const {
    const pki::Folder pki = PkiOf(node);
    MemberCalls members(OptionsFor(node.members, pki.PathOf("ca.pem")), env::seconds(2));
    const Result<std::string> certificate = pki.Read("peer.pem");
    return certificate.ok() && members.Ask(pki::kRenewCall, *certificate).status().code() ==
                                   StatusCode::kPermissionDenied;
  }

  // A worker has no bytes, and its token is deleted with it.
  Status LeaveWithoutLogin() {
    for (const Part& part : found_.parts) {
      if (!part.token || part.layout.role() != pki::Role::kDataNode || IsRefused(part)) continue;
      const std::string& name = part.token->name;
      return Invalid(
          "only an administrator can take a data node out; give --user, or --cert and --key. "
          "Or run `cairn disk drain " +
          name + "` on a member, stop this node, run `cairn node rm " + name +
          "` there, and repeat this command" + kOrForce);
    }
    if (const std::optional<objects::Token>& token = found_.parts.front().token) {
      Say("The cluster still lists the worker's token. On a member, `cairn node revoke " +
          token->name + " " + std::to_string(token->key.token) + "` ends it.");
    }
    return OkStatus();
  }

  // Steps that the cluster may refuse come first. The member is removed last, because that ends
  // root's certificate.
  Status TakeOutWith(MemberCalls& cluster) {
    const auto report = cluster.Ask(frontend::kReportCall);
    if (!report.ok())
      return Invalid("the cluster does not answer: " + report.status().message() + kOrForce);
    const Result<const cairnpb::Member*> to_remove = MemberToRemove(found_, *report);
    if (!to_remove.ok()) return to_remove.status();
    const cairnpb::Member* const self = *to_remove;
    for (const Part& part : found_.parts) {
      if (&part == member_ && self == nullptr) continue;  // it can no longer serve its disks
      if (Status s = Drain(cluster, part); !s.ok()) return s;
    }
    for (const Part& part : found_.parts) {
      if (&part == member_) continue;
      const Installation is(files_, machine_, part.layout.role());
      if (Status s = is.Stop(part.lock_file()); !s.ok()) return s;
      if (Status s = ForgetNode(cluster, part, report->cluster_id()); !s.ok()) return s;
    }
    if (self == nullptr) return OkStatus();
    outcome_.farewell = Announce(cluster, *self);
    const Result<std::string> removed = members::Remove(cluster, self->id(), /*force=*/false);
    // Its certificate may have ended before the answer came.
    if (removed.ok() || IsOutAlready()) return OkStatus();
    return Invalid("the member stays, with drained disks: " + removed.status().message() +
                   ". Repeat this command, or undo it with `cairn disk drain " + self->name() +
                   " --cancel`");
  }

  Farewell Announce(MemberCalls& cluster, const cairnpb::Member& self) const {
    uint64_t id = 0;
    std::from_chars(self.id().data(), self.id().data() + self.id().size(), id, 16);
    // A key of no other use is as good a secret as any.
    Farewell farewell{self.name(), tls::MakeKey(), OrEmpty(PkiOf(*member_).Read("ca.pem")),
                      HostsToAsk(*member_)};
    const pki::LeaveNotice notice{NodeId(id), pki::Fingerprint(farewell.secret)};
    // Ask would wait for the upgrade of a cluster at format 6, but an election should not count.
    Status told = cluster.Tell(pki::kLeavingCall, notice).status();
    if (told.code() == StatusCode::kUnavailable || told.code() == StatusCode::kDeadlineExceeded)
      told = cluster.Ask(pki::kLeavingCall, notice).status();
    if (!told.ok()) farewell.secret.clear();
    return farewell;
  }

  struct RecordedDisks {
    std::vector<std::string> paths;
    std::vector<DiskInReport> records;
  };

  // By their ids, because another machine may have the same name and paths.
  Result<RecordedDisks> DisksOnRecord(MemberCalls& cluster, const Part& part) {
    RecordedDisks found;
    const auto figures = cluster.Ask(objects::calls::kFigures);
    if (!figures.ok()) return figures.status();
    for (const std::string& path : part.disks) {
      const Result<objects::DiskLabel> label = objects::ReadDiskLabel(files_, path);
      for (const DiskInReport& disk : figures->disks()) {
        if (label.ok() && disk.id() == log::Hex(label->id.value) &&
            disk.state() != DiskInReport::REMOVED) {
          found.paths.push_back(path);
          found.records.push_back(disk);
        }
      }
    }
    return found;
  }

  Status Drain(MemberCalls& cluster, const Part& part) {
    const auto disks = DisksOnRecord(cluster, part);
    if (!disks.ok() || disks->paths.empty()) return disks.status();
    const bool runs = static_cast<bool>(env::posix::HolderOf(part.lock_file()));
    const Result<DrainPlan> plan = PlanDrain(part, disks->records, runs, call_.On("fewer-copies"));
    if (!plan.ok()) return plan.status();
    const std::string name = part.layout.name();
    if (plan->moves_bytes) Say("Copying the bytes of the " + name + "'s disks to other machines.");
    if (plan->drains) {
      const frontend::Invocation drain{
          .command = call_.command,
          .verb = call_.verb,
          .operands = {disks->records.front().member()},
          .flags = {{"fewer-copies", plan->allows_fewer_copies ? "true" : "false"}}};
      if (const client::Printed done = objects::DrainDisks(cluster, drain); !done.ok())
        return Invalid("the " + name + " stays: " + done.status().message());
    }
    outcome_.drained.insert(outcome_.drained.end(), disks->paths.begin(), disks->paths.end());
    return OkStatus();
  }

  Status ForgetNode(MemberCalls& cluster, const Part& node, const std::string& cluster_id) {
    const auto disks = DisksOnRecord(cluster, node);
    if (!disks.ok()) return disks.status();
    if (!disks->paths.empty()) {
      diskspb::Choice choice;
      choice.set_node(disks->records.front().member());
      Status removed;
      for (int seconds = 0; seconds < kSecondsUntilAway; ++seconds) {
        removed = cluster.Ask(objects::calls::kRemoveDisks, choice).status();
        if (removed.code() != StatusCode::kFailedPrecondition) break;
        Pause(env::seconds(1));
      }
      if (!removed.ok() && removed.code() != StatusCode::kNotFound) return removed;
    }
    // After a restore, its id may be another machine's.
    if (!node.token || log::Hex(node.token->key.cluster.value) != cluster_id) return OkStatus();
    objects::pb::TokenChange change;
    change.set_revoke(node.token->name);
    change.set_revoke_id(node.token->key.token);
    return cluster.Ask(objects::calls::kChangeTokens, change).status();
  }

  const frontend::Invocation& call_;
  env::FileSystem& files_;
  const Machine& machine_;
  const Inventory& found_;
  const Part* const member_ = found_.member();
  Departed outcome_;
};

}  // namespace

// Only the member can tell what it holds, so a stopped one runs for a moment.
Status CheckUnused(env::FileSystem& files, const Machine& machine, const Inventory& found) {
  const std::string only = "this is the cluster's only member, and ";
  const auto unknown = [&only](const std::string& why) {
    return Invalid(only + "it cannot tell what it holds: " + why +
                   ". To delete the cluster anyway, give --force");
  };
  const Part& member = found.parts.back();
  // It has never run. Data without settings may be restored, or have outlived the disk with /etc.
  if (!member.finished && !found.identity) return OkStatus();
  if (!member.finished || !found.identity)
    return unknown((found.identity ? member.layout.config_file() : member.data_dir) +
                   " is missing");
  Installation is(files, machine, pki::Role::kMember);
  if (Status s = is.FindUser(); !s.ok()) return s;
  Result<std::unique_ptr<env::posix::Child>> server = std::unique_ptr<env::posix::Child>();
  if (!env::posix::HolderOf(member.lock_file())) {
    const env::posix::ActingAs owner(is.account());
    server = env::posix::Child::Start(OwnProgram({"server", "--config-file=" + is.config_file()}));
  }
  MemberCalls cluster(AsOwnRoot(member, is.pki()), kTimeoutToLeave);
  const Result<std::vector<std::string>> contents = AskForContents(cluster);
  if (server.ok() && *server != nullptr) EndChild(**server);
  if (!contents.ok()) return unknown(contents.status().message());
  if (contents->empty()) return OkStatus();
  return Invalid(only + "the cluster has " + monitor::Listed(*contents) +
                 ". To delete it for good, give --force");
}

Result<Departed> Depart(const frontend::Invocation& call, env::FileSystem& files,
                        const Machine& machine, const Inventory& found) {
  Departure departure(call, files, machine, found);
  if (Status s = departure.Run(); !s.ok()) return s;
  return departure.outcome();
}

void SayFarewell(const Farewell& farewell) {
  Status told(StatusCode::kFailedPrecondition, "it has not taken this machine's notice");
  if (!farewell.secret.empty()) {
    const env::posix::MemoryFile trusted(farewell.authorities);
    MemberCalls cluster(OptionsFor(farewell.hosts, trusted.path()),
                        env::seconds(kSecondsUntilAway));
    told = cluster.Ask(pki::kLeftCall, farewell.secret).status();
  }
  if (told.ok()) return;
  Say("The cluster may still list this machine's disks, because " + told.message() +
      ". On a member, `cairn node rm " + farewell.name + "` forgets them.");
}

}  // namespace cairn::setup
