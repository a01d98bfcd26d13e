// First the cluster gives this machine up, in steps that may each be repeated. Then kLeavingFile records
// that, and only then is anything deleted. So a killed command never lacks the keys that it still needs.
#include "src/services/setup/leave_command.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <list>

#include "proto/cairn/disks.pb.h"
#include "proto/cairn/ledger.pb.h"
#include "proto/cairn/monitor.pb.h"
#include "proto/cairn/objects.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/disk/folder.h"
#include "src/objects/remote/token.h"
#include "src/services/frontend/status_calls.h"
#include "src/services/members/member_command.h"
#include "src/services/objects/disk_command.h"
#include "src/services/setup/checks.h"
#include "src/services/setup/installation.h"
#include "src/services/setup/member_calls.h"

namespace cairn::setup {
namespace {

using DiskInReport = cairnpb::Objects::Disk;
using frontend::Say;

constexpr env::Duration kTimeoutToLeave = env::seconds(15);
// The cluster takes a disk for away after 5 s of silence, and refuses to forget it until then.
constexpr int kSecondsUntilAway = 60;
constexpr char kOrForce[] = ". If the cluster is gone for good, give --force";

// A member, data node or worker of this machine, as far as its files tell.
struct Part {
  Part(env::FileSystem& files, const Machine& machine, pki::Role role) : is(files, machine, role) {}

  std::string name() const { return pki::NameOf(is.role()); }
  std::string lock_file() const {
    if (is.role() == pki::Role::kMember) return data_dir + "/member/LOCK";
    return is.home() + "/" + name() + ".lock";
  }

  Installation is;
  std::string data_dir = is.data_dir(), wal_dir;
  std::vector<std::string> disks = is.disks();
  std::vector<std::string> members;  // hosts
  std::string peer_url;              // a member's own; empty: it is unknown
  std::optional<objects::Token> token;
};

// From a list such as --initial-cluster, or from "tls:10.0.0.1:2382".
void AddHosts(std::string_view list, std::vector<std::string>* hosts) {
  for (const std::string_view entry : SplitList(list)) {
    const std::string_view place = entry.substr(entry.find_last_of("=/") + 1);
    const auto url = membership::ParseUrl(
        "https://" + std::string(place.substr(place.starts_with("tls:") ? 4 : 0)));
    if (url.ok() && std::ranges::count(*hosts, url->host) == 0) hosts->push_back(url->host);
  }
}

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

// What would be lost with a cluster's only member. Users and settings do not count.
Result<std::vector<std::string>> ContentsOf(MemberCalls& cluster) {
  const Result<cairnpb::Report> whole = AwaitWholeReport(cluster);
  if (!whole.ok()) return whole.status();
  const cairnpb::Report& report = *whole;
  std::vector<std::string> contents;
  if (report.members_size() > 1) contents.emplace_back("other members");
  if (report.objects().nodes_size() > 1) contents.emplace_back("data nodes");
  if (report.keys() > 0) contents.emplace_back("keys");
  constexpr int64_t kKeysOfEmptyTree = 6;  // ZooKeeper's own nodes
  for (const cairnpb::Store& store : report.stores()) {
    if (store.kind() == "zookeeper") {
      if (store.keys() > kKeysOfEmptyTree) contents.emplace_back("nodes of ZooKeeper");
    } else if (store.kind() != "files" && contents.size() < 5) {
      contents.push_back("the store " + monitor::Printable(store.name()));
    }
  }
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto listed = cluster.Ask(objects::calls::kRead, read);
  if (!listed.ok()) return listed.status();
  if (listed->buckets_size() > 0) contents.emplace_back("buckets");
  return contents;
}

class Departure {
 public:
  Departure(const frontend::Invocation& call, Machine machine)
      : call_(call), machine_(std::move(machine)) {}

  Status Run() {
    if (Status s = FindParts(); !s.ok()) return s;
    if (parts_.empty() && !files_.Exists(marker_)) {
      Say("This machine has nothing from `cairn init` or `cairn join`.");
      return OkStatus();
    }
    if (Status s = client::ConfirmAlways(call_, Question()); !s.ok()) return s;
    const auto lock = LockMachine(files_, machine_);
    if (!lock.ok()) return lock.status();
    if (Status s = files_.Exists(marker_) ? OkStatus() : LeaveCluster(); !s.ok()) return s;
    const Result<std::string> marked = env::ReadWholeFile(files_, marker_);
    if (!marked.ok()) return marked.status();
    const std::vector<std::string_view> kept = Split(*marked, '\n');
    for (const Part& part : parts_) {
      if (Status s = part.is.Stop(part.lock_file()); !s.ok()) return s;
      if (Status s = Delete(part, kept); !s.ok()) return s;
    }
    if (Status s = Erase(marker_); !s.ok()) return s;
    if (farewell_) SayFarewell(*farewell_);
    for (const std::string_view disk : kept) {
      if (disk.empty()) continue;
      Say("Kept " + std::string(disk) +
          ", because the cluster may still need its bytes. Empty it once `cairn status` on a "
          "member says HEALTHY, or join the same cluster with it.");
    }
    Say("This machine has left. `cairn init` and `cairn join` work here again.");
    return OkStatus();
  }

 private:
  // What the last call needs, which comes after the files are gone.
  struct Farewell {
    std::string name;         // of the member
    std::string secret;       // see trust::AnnounceLeave; empty: the cluster is too old for that
    std::string authorities;  // ca.pem
  };

  // The member comes last, because the others may read its file.
  Status FindParts() {
    for (const pki::Role role : {pki::Role::kWorker, pki::Role::kDataNode, pki::Role::kMember}) {
      Part& part = parts_.emplace_back(files_, machine_, role);
      const Result<bool> found = Read(&part);
      if (!found.ok()) return found.status();
      if (!*found) parts_.pop_back();
    }
    for (Part& part : parts_) {
      if (Status s = part.is.FindUser(); !s.ok()) return s;
      if (part.is.role() == pki::Role::kMember) member_ = &part;
    }
    if (member_ == nullptr) return OkStatus();
    if (const auto found = datadir::ReadIdentity(files_, member_->data_dir); found.ok())
      identity_ = found->identity;
    std::vector<std::string> known;
    AddHosts(OrEmpty(member_->is.pki().Read("endpoints")), &known);
    alone_ = identity_ ? identity_->alone() && known.size() <= 1 : member_->members.size() <= 1;
    return OkStatus();
  }

  // False: this machine has no such part.
  Result<bool> Read(Part* part) {
    const Installation& is = part->is;
    const std::string list =
        is.role() == pki::Role::kMember ? is.pki().PathOf("endpoints") : is.home() + "/members";
    AddHosts(Trim(OrEmpty(env::ReadWholeFile(files_, list))), &part->members);
    if (!part->members.empty())
      part->peer_url = config::UrlOf(part->members.front(), pki::kPeerPort);
    const auto token = objects::ParseToken(OrEmpty(env::ReadWholeFile(files_, is.token_file())));
    if (token.ok()) {
      part->token = *token;
      for (const env::Address& member : token->members) AddHosts(member.text, &part->members);
    }
    if (!is.finished()) {
      return files_.Exists(is.pki().PathOf("")) ||
             (is.role() == pki::Role::kMember &&
              (files_.Exists(is.EtcFile("client.sh")) || files_.Exists(is.data_dir() + "/member")));
    }
    if (Status s = ReadSettings(part); !s.ok()) return s;
    return true;
  }

  Status ReadSettings(Part* part) {
    const Installation& is = part->is;
    using enum config::FlagKind;
    static constexpr auto kKeys = std::to_array<config::FlagSpec>({
        {"data-dir", kPath, "", {}, ""},
        {"disk", kPaths, "", {}, ""},
        {"initial-advertise-peer-urls", kList, "", {}, ""},
        {"initial-cluster", kList, "", {}, ""},
        {"pki-dir", kPath, "", {}, ""},
        {"wal-dir", kPath, "", {}, ""},
    });
    config::FlagTable table;
    table.Add({kKeys});
    const Result<std::string> text = env::ReadWholeFile(files_, is.config_file());
    if (!text.ok()) return text.status();
    const Result<config::FlagValues> values =
        config::ReadConfigFile(table, *text, is.config_file());
    if (!values.ok()) return Invalid(values.status().message() + "; correct it first");
    // A copied folder names the disks of its original.
    if (env::posix::RealPath(std::string(values->Get("pki-dir"))) !=
        env::posix::RealPath(is.pki().PathOf(""))) {
      return Invalid(is.config_file() +
                     " is not from `cairn init` or `cairn join`, because its pki-dir is not " +
                     is.home() + "/pki; see docs/operating/changing-members.md");
    }
    for (const std::string& disk : values->GetList("disk")) {
      if (is.role() != pki::Role::kMember && !disk.starts_with('/'))
        return Invalid(is.config_file() + " has the relative disk " + disk +
                       "; give its whole path");
    }
    // The member's unit runs in its home.
    const auto whole = [&is](std::string_view path) {
      return (path.starts_with('/') ? "" : is.home() + "/") + std::string(path);
    };
    if (values->Given("data-dir")) part->data_dir = whole(values->Get("data-dir"));
    if (values->Given("wal-dir")) part->wal_dir = whole(values->Get("wal-dir"));
    part->disks.clear();
    for (const std::string& disk : values->GetList("disk")) part->disks.push_back(whole(disk));
    if (values->Given("initial-advertise-peer-urls"))
      part->peer_url = values->Get("initial-advertise-peer-urls");
    AddHosts(values->Get("initial-cluster"), &part->members);
    return OkStatus();
  }

  std::string Question() {
    std::vector<std::string> names, folders;
    for (const Part& part : parts_) {
      names.push_back(part.name());
      std::vector<std::string> its = {part.is.home(), part.data_dir, part.wal_dir};
      its.insert(its.end(), part.disks.begin(), part.disks.end());
      for (const std::string& path : its) {
        if (path.empty()) continue;
        // A link in the home may lead to another disk.
        const std::string real = env::posix::RealPath(path);
        const auto has_it = [&](const std::string& folder) { return IsBelow(real, folder); };
        if (std::ranges::none_of(folders, has_it)) folders.push_back(real);
      }
    }
    if (parts_.empty()) return "Finish leaving?";
    folders.push_back(env::ParentOf(marker_));
    for (const Part& part : parts_) {
      for (const std::string& file : {part.is.config_file(), part.is.defaults_file()}) {
        const bool unnamed = !IsBelow(file, env::ParentOf(marker_));
        if (unnamed && files_.Exists(file) && (&part != member_ || file == part.is.config_file()))
          folders.push_back(file);
      }
    }
    return std::string(alone_ ? "This is the cluster's only member, so the cluster ends. " : "") +
           "Take out this machine's " + monitor::Listed(names) +
           ", and delete the settings, keys and data in " + monitor::Listed(folders) + "?";
  }

  Status LeaveCluster() {
    if (call_.On("force")) {
      if (!alone_) Say("The cluster was not asked. If it exists, see `cairn status` on a member.");
      return env::ReplaceFile(files_, marker_, "");
    }
    if (Status s = alone_ ? CheckUnused() : TakeOut(); !s.ok()) return s;
    std::vector<std::string> kept;
    for (const Part& part : parts_) {
      for (const std::string& disk : part.disks) {
        const bool spare = (alone_ && &part == member_ && part.is.finished()) ||
                           std::ranges::count(drained_, disk) > 0;
        if (!spare && HasBytes(disk)) kept.push_back(disk);
      }
    }
    return env::ReplaceFile(files_, marker_, Join(kept, "\n"));
  }

  bool HasBytes(const std::string& disk) {
    const Result<std::vector<std::string>> names = files_.List(disk + "/extents");
    return names.ok() ? !names->empty() : names.status().code() != StatusCode::kNotFound;
  }

  // The member's own host comes last, because it will end.
  client::Options AsOwnRoot() const {
    std::vector<std::string> hosts = member_->members;
    std::ranges::reverse(hosts);
    const pki::Folder& pki = member_->is.pki();
    return OptionsFor(hosts, pki.PathOf("ca.pem"), &pki);
  }

  // Only the member can tell what it holds, so a stopped one runs for a moment.
  Status CheckUnused() {
    const std::string only = "this is the cluster's only member, and ";
    const auto unknown = [&only](const std::string& why) {
      return Invalid(only + "it cannot tell what it holds: " + why +
                     ". To delete the cluster anyway, give --force");
    };
    const Installation& is = member_->is;
    // It has never run. Data without settings may be restored, or have outlived the disk with /etc.
    if (!is.finished() && !identity_) return OkStatus();
    if (!is.finished() || !identity_)
      return unknown((identity_ ? is.config_file() : member_->data_dir) + " is missing");
    Result<std::unique_ptr<env::posix::Child>> server = std::unique_ptr<env::posix::Child>();
    if (!env::posix::HolderOf(member_->lock_file())) {
      const env::posix::ActingAs owner(member_->is.account());
      server = env::posix::Child::Start(
          OwnProgram({"server", "--config-file=" + member_->is.config_file()}));
    }
    MemberCalls cluster(AsOwnRoot(), kTimeoutToLeave);
    const Result<std::vector<std::string>> contents = ContentsOf(cluster);
    if (server.ok() && *server != nullptr) EndChild(**server);
    if (!contents.ok()) return unknown(contents.status().message());
    if (contents->empty()) return OkStatus();
    return Invalid(only + "the cluster has " + monitor::Listed(*contents) +
                   ". To delete it for good, give --force");
  }

  Status TakeOut() {
    if (member_ != nullptr && !IsOutAlready()) {
      MemberCalls cluster(AsOwnRoot(), kTimeoutToLeave);
      // Unlike the report, this needs a majority.
      const auto found = cluster.Ask(objects::calls::kFigures);
      // Without its data, a member cannot ask whether it was removed. Its disks may still be needed.
      const char* const unless_removed =
          identity_
              ? ""
              : ". If it has removed this member, see docs/operating/setup.md#replacing-a-machine";
      if (!found.ok())
        return Invalid("the cluster does not answer: " + found.status().message() + unless_removed +
                       kOrForce);
      return TakeOutWith(cluster);
    }
    const auto node = std::ranges::find_if(
        parts_, [&](const Part& part) { return part.token && !IsRefused(part); });
    if (node == parts_.end()) return OkStatus();
    Result<client::Options> options = client::ReadOptions(call_);
    if (!options.ok()) return options.status();
    const client::Options own = OptionsFor(node->members, node->is.pki().PathOf("ca.pem"));
    if (!call_.Has("endpoints")) options->endpoints = own.endpoints;
    options->ca_file = own.ca_file;
    options->verify_server = true;
    const bool is_old_root =
        member_ != nullptr && !options->cert_file.empty() &&
        IsBelow(env::posix::RealPath(options->cert_file), env::posix::RealPath(member_->is.home()));
    if (is_old_root) options->cert_file = options->key_file = "";
    if (options->user.empty() && options->cert_file.empty()) return LeaveWithoutLogin();
    MemberCalls cluster(*options, kTimeoutToLeave);
    return TakeOutWith(cluster);
  }

  bool IsOutAlready() {
    if (identity_ && identity_->removed) return true;
    // A machine that got no certificate was never admitted, or cannot prove it.
    if (!member_->is.finished() && !identity_ &&
        !files_.Exists(member_->is.pki().PathOf("root.pem"))) {
      if (files_.Exists(member_->is.pki().PathOf("root.key"))) {
        Say("`cairn join` was interrupted here. If `cairn member ls` on a member shows an "
            "unstarted one at this address, remove it with `cairn member rm`.");
      }
      return true;
    }
    if (!identity_) return false;
    // If it was off at its removal, it does not know, and the others refuse its certificates.
    client::Options options = AsOwnRoot();
    options.cert_file = options.key_file = "";
    const auto standing = MemberCalls(options, {}).Ask(pki::kStandingCall, identity_->self);
    return standing.ok() && standing->removed;
  }

  // Members renew a node's certificate exactly as long as its token is valid.
  static bool IsRefused(const Part& node) {
    const pki::Folder& pki = node.is.pki();
    MemberCalls members(OptionsFor(node.members, pki.PathOf("ca.pem")), env::seconds(2));
    const Result<std::string> certificate = pki.Read("peer.pem");
    return certificate.ok() && members.Ask(pki::kRenewCall, *certificate).status().code() ==
                                   StatusCode::kPermissionDenied;
  }

  // A worker has no bytes, and its token is deleted with it.
  Status LeaveWithoutLogin() {
    for (const Part& part : parts_) {
      if (!part.token || part.is.role() != pki::Role::kDataNode || IsRefused(part)) continue;
      const std::string& name = part.token->name;
      return Invalid(
          "only an administrator can take a data node out; give --user, or --cert and --key. "
          "Or run `cairn disk drain " +
          name + "` on a member, stop this node, run `cairn node rm " + name +
          "` there, and repeat this command" + kOrForce);
    }
    if (const std::optional<objects::Token>& token = parts_.front().token) {
      Say("The cluster still lists the worker's token. On a member, `cairn node revoke " +
          token->name + " " + std::to_string(token->key.token) + "` ends it.");
    }
    return OkStatus();
  }

  // What may be refused comes first. The member goes last, because its removal ends root's certificate.
  Status TakeOutWith(MemberCalls& cluster) {
    const auto report = cluster.Ask(frontend::kReportCall);
    if (!report.ok())
      return Invalid("the cluster does not answer: " + report.status().message() + kOrForce);
    const cairnpb::Member* const self = FindSelf(*report);
    if (Status s = self != nullptr ? CheckMajority(*report, *self) : OkStatus(); !s.ok()) return s;
    for (const Part& part : parts_) {
      if (&part == member_ && self == nullptr) continue;  // it can no longer serve its disks
      if (Status s = Drain(cluster, part); !s.ok()) return s;
    }
    for (const Part& part : parts_) {
      if (&part == member_) continue;
      if (Status s = part.is.Stop(part.lock_file()); !s.ok()) return s;
      if (Status s = ForgetNode(cluster, part, report->cluster_id()); !s.ok()) return s;
    }
    if (self == nullptr) return OkStatus();
    farewell_ = Announce(cluster, *self);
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
    Farewell farewell{self.name(), tls::MakeKey(), OrEmpty(member_->is.pki().Read("ca.pem"))};
    const pki::LeaveNotice notice{NodeId(id), pki::Fingerprint(farewell.secret)};
    // Ask would wait for the upgrade of a cluster that is too old, but an election should not count.
    Status told = cluster.Tell(pki::kLeavingCall, notice).status();
    if (told.code() == StatusCode::kUnavailable || told.code() == StatusCode::kDeadlineExceeded)
      told = cluster.Ask(pki::kLeavingCall, notice).status();
    if (!told.ok()) farewell.secret.clear();
    return farewell;
  }

  // The member's disks can be forgotten only once it is silent, and then it has no certificate.
  void SayFarewell(const Farewell& farewell) const {
    Status told(StatusCode::kFailedPrecondition, "it has not taken this machine's notice");
    if (!farewell.secret.empty()) {
      const env::posix::MemoryFile trusted(farewell.authorities);
      const std::vector<std::string> hosts(member_->members.rbegin(), member_->members.rend());
      MemberCalls cluster(OptionsFor(hosts, trusted.path()), env::seconds(kSecondsUntilAway));
      told = cluster.Ask(pki::kLeftCall, farewell.secret).status();
    }
    if (told.ok()) return;
    Say("The cluster may still list this machine's disks, because " + told.message() +
        ". On a member, `cairn node rm " + farewell.name + "` forgets them.");
  }

  // A member that has never run, or has lost its data, is known only by its address.
  const cairnpb::Member* FindSelf(const cairnpb::Report& report) const {
    if (member_ == nullptr) return nullptr;
    for (const cairnpb::Member& member : report.members()) {
      if (identity_ ? member.id() == log::Hex(identity_->self.value)
                    : std::ranges::count(member.peer_urls(), member_->peer_url) > 0)
        return &member;
    }
    return nullptr;
  }

  static Status CheckMajority(const cairnpb::Report& report, const cairnpb::Member& self) {
    using cairnpb::Member;
    for (const cairnpb::Store& store : report.stores()) {
      if (store.kind() != "files" || report.members_size() != 2 || store.moving() ||
          std::ranges::count(store.copies(), self.name(), &cairnpb::Store::Copy::member) == 0)
        continue;
      return Invalid(
          "the store `files` needs both of the two members for its majority; join another member "
          "first, or see docs/operating/setup.md#leaving");
    }
    std::vector<std::string> away;
    size_t voters = 0;
    for (const Member& other : report.members()) {
      if (&other == &self || other.role() == Member::LEARNER || other.role() == Member::JOINING)
        continue;
      ++voters;
      if (other.state() == Member::DOWN || other.state() == Member::STOPPED ||
          other.state() == Member::UNSTARTED)
        away.push_back(other.name());
    }
    if (away.size() * 2 < voters) return OkStatus();
    return Invalid(
        "without this member, the cluster would have no majority; first start or remove " +
        (away.empty() ? "the members that join" : monitor::Listed(away)));
  }

  // By their ids, because another machine may have the same name and paths.
  Result<std::vector<std::pair<std::string, DiskInReport>>> DisksOnRecord(MemberCalls& cluster,
                                                                          const Part& part) {
    std::vector<std::pair<std::string, DiskInReport>> found;
    const auto figures = cluster.Ask(objects::calls::kFigures);
    if (!figures.ok()) return figures.status();
    for (const std::string& path : part.disks) {
      const Result<objects::DiskLabel> label = objects::ReadDiskLabel(files_, path);
      for (const DiskInReport& disk : figures->disks()) {
        if (label.ok() && disk.id() == log::Hex(label->id.value) &&
            disk.state() != DiskInReport::REMOVED)
          found.emplace_back(path, disk);
      }
    }
    return found;
  }

  Status Drain(MemberCalls& cluster, const Part& part) {
    const auto disks = DisksOnRecord(cluster, part);
    if (!disks.ok() || disks->empty()) return disks.status();
    const auto has_copies = [](const auto& each) {
      return each.second.copies() > 0 && each.second.state() != DiskInReport::DRAINED;
    };
    const bool moves = std::ranges::any_of(*disks, has_copies);
    const std::string& node = disks->front().second.member();
    if (env::posix::HolderOf(part.lock_file())) {
      if (moves) Say("Copying the bytes of the " + part.name() + "'s disks to other machines.");
      // Empty disks are drained too, so that they stay empty.
      const bool fewer_copies = call_.On("fewer-copies") || !moves;
      const frontend::Invocation drain{
          .command = call_.command,
          .verb = call_.verb,
          .operands = {node},
          .flags = {{"fewer-copies", fewer_copies ? "true" : "false"}}};
      if (const client::Printed done = objects::DrainDisks(cluster, drain); !done.ok())
        return Invalid("the " + part.name() + " stays: " + done.status().message());
    } else if (moves) {
      return Invalid("the " + part.name() +
                     " does not run, so its disks' bytes cannot be copied; start it. "
                     "If it cannot run, give its disks up with `cairn node rm " +
                     node + "`");
    }
    for (const auto& each : *disks) drained_.push_back(each.first);
    return OkStatus();
  }

  Status ForgetNode(MemberCalls& cluster, const Part& node, const std::string& cluster_id) {
    const auto disks = DisksOnRecord(cluster, node);
    if (!disks.ok()) return disks.status();
    if (!disks->empty()) {
      diskspb::Choice choice;
      choice.set_node(disks->front().second.member());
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

  // Folders that the operator has named may be mount points, or hold other files. So only Cairn's names go.
  std::vector<std::string> OwnedBy(const Part& part, const std::vector<std::string_view>& kept) {
    std::vector<std::string> paths;
    const auto add = [&](const std::string& folder, std::string_view names) {
      for (const std::string_view name : Split(names, ' '))
        paths.push_back(folder + "/" + std::string(name));
    };
    for (const std::string& disk : part.disks) {
      if (std::ranges::count(kept, disk) == 0)
        add(disk, "extents identity identity.copy identity.new lock");
    }
    if (&part == member_) {
      if (!part.wal_dir.empty()) {
        if (const auto log = member::InspectLogFolder(files_, part.wal_dir); log.ok()) {
          for (const std::string& name : log->files) add(part.wal_dir, name);
        }
        add(part.wal_dir, "LOCK");
      }
      add(part.data_dir, "member");
      add(part.is.home(), "audit init.log");
    } else {
      add(part.is.home(), "tasks disks members worker.lock data-node.lock");
    }
    return paths;
  }

  // Durably, so that a power cut keeps the order.
  Status Erase(const std::string& path) {
    if (!files_.Exists(path)) return OkStatus();
    const Status removed = env::RemoveTree(files_, path);
    return removed.ok() ? files_.SyncDirectory(env::ParentOf(path)) : removed;
  }

  // FindParts knows a part by its configuration file, and an unfinished one by its keys. So these go last.
  Status Delete(const Part& part, const std::vector<std::string_view>& kept) {
    const Installation& is = part.is;
    {
      const env::posix::ActingAs owner(is.account());
      for (const std::string& path : OwnedBy(part, kept)) {
        if (Status s = Erase(path); !s.ok()) return s;
      }
      for (const std::string& folder : {is.data_dir(), is.home() + "/objects"})
        (void)files_.Remove(folder);  // if it is empty
    }
    std::vector<std::string> settings = {is.token_file(), is.defaults_file()};
    if (&part == member_)
      settings = {is.EtcFile("ca.pem"), is.EtcFile("client.yml"), is.EtcFile("client.sh")};
    for (const std::string& path : settings) {
      if (Status s = Erase(path); !s.ok()) return s;
    }
    {
      const env::posix::ActingAs owner(is.account());
      if (Status s = Erase(is.home() + "/pki"); !s.ok()) return s;
    }
    return Erase(is.config_file());
  }

  const frontend::Invocation& call_;
  const Machine machine_;
  const std::string marker_ = machine_.prefix + "/etc/cairn/" + kLeavingFile;
  env::posix::PosixFileSystem files_;
  std::list<Part> parts_;
  const Part* member_ = nullptr;
  std::optional<datadir::Identity> identity_;  // the member's
  bool alone_ = false;                         // the member is its cluster's only one
  std::vector<std::string> drained_;           // paths of disks that the cluster no longer needs
  std::optional<Farewell> farewell_;           // once the member is about to be removed
};

Result<int> RunLeave(const frontend::Invocation& call) {
  const Result<Machine> machine = MachineAt(call);
  if (!machine.ok()) return machine.status();
  const Status left = Departure(call, *machine).Run();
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
