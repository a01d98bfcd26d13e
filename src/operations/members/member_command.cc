#include "src/operations/members/member_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/monitor.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/operations/members/protocol.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::members {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

// A merge of a large store takes long.
constexpr env::Duration kCompactionTimeout = env::seconds(3600);

Result<Answer> UnlessRefused(const Result<Answer>& answer) {
  return answer.ok() && !answer->refusal.ok() ? answer->refusal : answer;
}

Result<Answer> Send(RootClient& cluster, const Request& request) {
  return UnlessRefused(cluster.Ask(kChangeCall, request));
}

Result<Who> Find(RootClient& cluster, const std::string& name_or_id) {
  const Result<Answer> found = Send(cluster, {Verb::kFind, {.name = name_or_id}});
  return found.ok() ? Result<Who>(found->member) : found.status();
}

std::string Shown(const Who& who) {
  const std::string id = log::Hex(who.id.value);
  return who.name.empty() ? id : monitor::Printable(who.name) + " (" + id + ")";
}

// Empty if the flag is not given.
Result<std::vector<std::string>> PeerUrlsOf(const Invocation& call) {
  const std::string given = Join(call.All("peer-urls"), ",");
  std::vector<std::string> urls;
  for (const std::string_view text : SplitList(given)) {
    const Result<membership::Url> url = membership::ParseUrl(text);
    if (!url.ok()) return Invalid("--peer-urls: " + url.status().message());
    urls.push_back(url->text);
  }
  if (urls.empty() && call.Has("peer-urls")) return Invalid("--peer-urls is empty");
  return urls;
}

template <Printed (*Run)(RootClient&, const Invocation&)>
Result<int> Connected(const Invocation& call) {
  const auto cluster = call.connect();
  return client::Finish(cluster.ok() ? Run(**cluster, call) : cluster.status());
}

Printed ListMembers(RootClient& cluster, const Invocation& call) {
  const Result<cairnpb::Report> report = cluster.Ask(frontend::kReportCall);
  if (!report.ok()) return report.status();
  const auto cell = [](const auto& urls) {
    std::vector<std::string> shown, quoted;
    for (const std::string& url : urls) {
      shown.push_back(monitor::Printable(url));
      quoted.push_back(Quoted(url));
    }
    return client::Listing::Cell(Join(shown, ","), "[" + Join(quoted, ",") + "]");
  };
  client::Listing members({"NAME", "ID", "ROLE", "STATE", "PEER-URLS", "CLIENT-URLS"});
  const bool all = call.operands.empty();
  for (const cairnpb::Member& m : report->members()) {
    if (!all && call.operands[0] != m.name() && call.operands[0] != m.id()) continue;
    members.Add({m.name(), m.id(), absl::AsciiStrToLower(cairnpb::Member::Role_Name(m.role())),
                 absl::AsciiStrToLower(cairnpb::Member::State_Name(m.state())), cell(m.peer_urls()),
                 cell(m.client_urls())});
  }
  if (!all && members.objects().empty())
    return Status(StatusCode::kNotFound, "there is no such member; see `cairn member ls`");
  if (!call.On("json")) return members.Table();
  return all ? client::JsonList("members", members.objects()) : members.objects().front() + "\n";
}

Printed AddMember(RootClient& cluster, const Invocation& call) {
  const auto urls = PeerUrlsOf(call);
  if (!urls.ok()) return urls.status();
  if (call.operands[0].empty()) return Invalid("the name is empty");
  const Who who{.name = call.operands[0], .peer_urls = *urls, .learner = call.On("learner")};
  const Result<Answer> added = Send(cluster, {Verb::kAdd, who});
  if (!added.ok()) return added.status();
  return (added->changed ? "added " + Shown(added->member)
                         : Shown(added->member) + " is a member already") +
         ". Its settings:\n\nname: " + monitor::Printable(who.name) +
         "\ninitial-advertise-peer-urls: " + Join(*urls, ",") +
         "\ninitial-cluster: " + monitor::Printable(added->initial_cluster) +
         "\ninitial-cluster-state: existing\n";
}

// The disks of a member that is away are no worse off without it.
Status CheckDisks(const cairnpb::Report& report, const Who& who) {
  using Disk = cairnpb::Objects::Disk;
  const cairnpb::Objects& objects = report.objects();
  const bool has_copies = std::ranges::any_of(objects.disks(), [&](const Disk& disk) {
    return disk.member() == who.name && disk.copies() > 0 && disk.state() != Disk::AWAY &&
           disk.state() != Disk::LOST && disk.state() != Disk::REMOVED;
  });
  if (!has_copies || objects.may_fail().machines() > 0) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the disks of " + who.name +
              " may have the last copy of some bytes. Run `cairn disk drain " + who.name +
              "` first, or give --force"};
}

std::string WhatRemains(const cairnpb::Report& report, const Who& who) {
  const bool disks =
      std::ranges::count(report.objects().nodes(), who.name, &cairnpb::Objects::Node::name) > 0;
  const bool worker =
      std::ranges::count(report.jobs().workers(), who.name, &cairnpb::Jobs::Worker::name) > 0;
  if (!disks && !worker) return "";
  return std::string("The cluster still knows its ") +
         (disks && worker ? "disks and its worker"
          : disks         ? "disks"
                          : "worker") +
         ". If the machine leaves for good, stop all its services, and run `cairn node rm " +
         monitor::Printable(who.name) + "`.\n";
}

Printed RemoveFound(RootClient& cluster, const Who& who, bool force) {
  const Result<cairnpb::Report> report = cluster.Ask(frontend::kReportCall);
  if (!report.ok()) return report.status();
  if (Status s = force ? OkStatus() : CheckDisks(*report, who); !s.ok()) return s;
  const Result<Answer> removed = Send(cluster, {Verb::kRemove, who});
  if (!removed.ok()) return removed.status();
  return "removed " + Shown(who) + "\n" + WhatRemains(*report, who);
}

Printed RemoveMember(RootClient& cluster, const Invocation& call) {
  const Result<Who> who = Find(cluster, call.operands[0]);
  if (!who.ok()) return who.status();
  if (who->peer_urls.empty()) return Shown(*who) + " was removed already\n";
  const Status sure = client::ConfirmAlways(
      call, "Remove " + Shown(*who) + "? It can never start with its present data again.");
  return sure.ok() ? RemoveFound(cluster, *who, call.On("force")) : sure;
}

Printed ReplaceMember(RootClient& cluster, const Invocation& call) {
  const auto urls = PeerUrlsOf(call);
  if (!urls.ok()) return urls.status();
  Result<Who> who = Find(cluster, call.operands[0]);
  if (who.ok() && who->peer_urls.empty())
    who =
        Status(StatusCode::kNotFound, Shown(*who) + " was removed already; see `cairn member ls`");
  if (who.status().code() == StatusCode::kNotFound) {
    return Status(StatusCode::kNotFound,
                  who.status().message() +
                      ". If a replacement was interrupted, finish it with `cairn member add`");
  }
  if (!who.ok()) return who.status();
  const Status sure = client::ConfirmAlways(
      call, "Replace " + Shown(*who) + "? If its data turns up again, it cannot start with that.");
  if (!sure.ok()) return sure;
  if (!urls->empty()) who->peer_urls = *urls;
  const Result<Answer> replaced = Send(cluster, {Verb::kReplace, *who});
  if (!replaced.ok()) return replaced.status();
  return (replaced->member.id == who->id
              ? Shown(*who) + " has not run yet, so it stays"
              : "replaced " + Shown(*who) + " by " + Shown(replaced->member)) +
         ". It joins as soon as it runs with an empty data directory.\n";
}

Printed PromoteMember(RootClient& cluster, const Invocation& call) {
  const Result<Who> who = Find(cluster, call.operands[0]);
  if (!who.ok()) return who.status();
  const Result<Answer> promoted = Send(cluster, {Verb::kPromote, *who});
  if (!promoted.ok()) return promoted.status();
  return Shown(*who) + (promoted->changed ? " votes now\n" : " is no learner any more\n");
}

Printed UpdateMember(RootClient& cluster, const Invocation& call) {
  const auto urls = PeerUrlsOf(call);
  if (!urls.ok()) return urls.status();
  Result<Who> who = Find(cluster, call.operands[0]);
  if (!who.ok()) return who.status();
  who->peer_urls = *urls;
  const Result<Answer> updated = Send(cluster, {Verb::kUpdate, *who});
  if (!updated.ok()) return updated.status();
  return Shown(*who) + " has the peer URLs " + Join(*urls, ",") + "\n";
}

Printed MoveLeader(RootClient& cluster, const Invocation& call) {
  const Result<Who> who = Find(cluster, call.operands[1]);
  if (!who.ok()) return who.status();
  const Result<Answer> moved = Send(cluster, {Verb::kLead, *who, call.operands[0]});
  if (!moved.ok()) return moved.status();
  return Shown(*who) + " leads " + call.operands[0] + "\n";
}

std::optional<Status> FinalUnlessUnavailable(const Status& why) {
  if (IsOutage(why)) return std::nullopt;
  return Status(why.code(), std::string(absl::StripPrefix(why.message(), "cairn: ")));
}

// The verbs that use the store's own API. The shards of a store must compact and disarm together,
// which only that arranges.
class StoreRepair {
 public:
  StoreRepair(const Invocation& call, client::Options options)
      : call_(call), store_(call.operands[0]), of_cluster_(options), of_store_(std::move(options)) {
    if (store_ != placement::kDefaultStore) of_store_.store = store_;
  }

  Printed Compact() {
    etcdserverpb::RangeRequest any;
    any.set_key("/");
    any.set_count_only(true);
    const Result<std::string> read = Ask("/etcdserverpb.KV/Range", any);
    if (!read.ok()) return read.status();
    etcdserverpb::RangeResponse now;
    if (!now.ParseFromString(*read)) return frontend::MalformedAnswer();
    etcdserverpb::CompactionRequest request;
    request.set_revision(now.header().revision());
    request.set_physical(true);
    of_store_.command_timeout = std::max(of_store_.command_timeout, kCompactionTimeout);
    const Result<std::string> done = Ask("/etcdserverpb.KV/Compact", request);
    if (!done.ok() && !etcd::IsEtcdError(done.status(), Reason::kCompacted)) return done.status();
    return "compacted " + store_ + " at revision " + std::to_string(request.revision()) + "\n";
  }

  Printed Disarm() {
    const Request request{Verb::kDisarm, {}, store_};
    const Result<std::string> bytes =
        Ask(of_cluster_, kChangeCall.path, frontend::Serialize(request), client::FinalErrorForRoot);
    Status done = UnlessRefused(frontend::ParseAnswer<Answer>(bytes)).status();
    if (done.code() == StatusCode::kUnimplemented) done = DisarmShards();
    return done.ok() ? Printed(store_ + " has no alarm now\n") : done;
  }

  Printed Save() {
    client::BlockingClient members(of_store_);
    if (Status s = members.Open(); !s.ok()) return s;
    env::FileSystem& files = members.real().env().files;
    const std::string& path = call_.operands[1];
    const std::string part = path + ".part";
    const auto file = files.Open(part, env::OpenMode::kCreate);
    if (!file.ok()) return file.status();
    Status saved = Download(members, **file);
    if (saved.ok()) saved = files.Rename(part, path);
    if (saved.ok()) saved = files.SyncDirectory(env::ParentOf(path));
    if (saved.ok()) return "saved " + store_ + " as " + members.endpoint().text + " has it\n";
    static_cast<void>(files.Remove(part));
    return saved;
  }

 private:
  static Result<std::string> Ask(const client::Options& options, const char* path,
                                 const std::string& request,
                                 std::optional<Status> (*final_error)(const Status&)) {
    return client::BlockingClient(options, {final_error, {.rounds = 2}}).Ask(path, request);
  }
  Result<std::string> Ask(const char* path, const google::protobuf::MessageLite& request) {
    return Ask(of_store_, path, request.SerializeAsString(), FinalUnlessUnavailable);
  }

  Status DisarmShards() {
    static constexpr char kAlarmCall[] = "/etcdserverpb.Maintenance/Alarm";
    etcdserverpb::AlarmRequest request;
    const Result<std::string> listed = Ask(kAlarmCall, request);
    if (!listed.ok()) return listed.status();
    etcdserverpb::AlarmResponse raised;
    if (!raised.ParseFromString(*listed)) return frontend::MalformedAnswer();
    request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    for (const auto& alarm : raised.alarms()) {
      request.set_memberid(alarm.memberid());
      request.set_alarm(alarm.alarm());
      if (Status s = Ask(kAlarmCall, request).status(); !s.ok()) return s;
    }
    return OkStatus();
  }

  static Status Download(client::BlockingClient& members, env::File& to) {
    uint64_t size = 0;
    const auto write = [&](std::string_view message, bool is_first) -> std::optional<Status> {
      etcdserverpb::SnapshotResponse piece;
      if (!piece.ParseFromString(std::string(message))) return frontend::MalformedAnswer();
      if (is_first) size = 0;
      Status written = is_first ? to.Truncate(0) : OkStatus();
      if (written.ok()) written = to.WriteAt(size, std::string_view(piece.blob()));
      size += piece.blob().size();
      return written.ok() ? std::nullopt : std::optional(written);
    };
    const auto download = client::StreamAttempt("/etcdserverpb.Maintenance/Snapshot", "",
                                                client::Client::Requests::kClosed, write);
    const Status end = members.Search(download, {}).status();
    return end.ok() ? to.Sync() : end;
  }

  const Invocation& call_;
  const std::string store_;
  const client::Options of_cluster_;
  client::Options of_store_;
};

Result<int> Repair(const Invocation& call, Printed (StoreRepair::*verb)()) {
  Result<client::Options> options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  StoreRepair repair(call, *std::move(options));
  return client::Finish((repair.*verb)());
}

}  // namespace

Result<std::string> Remove(RootClient& cluster, const std::string& name_or_id, bool force) {
  const Result<Who> who = Find(cluster, name_or_id);
  return who.ok() ? RemoveFound(cluster, *who, force) : who.status();
}

Result<int> LeadStore(const Invocation& call) { return Connected<MoveLeader>(call); }
Result<int> DisarmStore(const Invocation& call) { return Repair(call, &StoreRepair::Disarm); }
Result<int> CompactStore(const Invocation& call) { return Repair(call, &StoreRepair::Compact); }
Result<int> SaveStore(const Invocation& call) { return Repair(call, &StoreRepair::Save); }

frontend::Command MemberCommand() {
  return {
      "member",
      frontend::Task::kCluster,
      "list, add, remove and replace members",
      R"(MEMBER is a name or an id. Changes need a majority, and the role root of the default store.
They are refused if they would cost the cluster or a store its majority, and may be repeated. In a
cluster from `cairn init`, add machines with `cairn invite`. See
docs/operating/changing-members.md.)",
      {{"ls", "", "list the members, also without a majority", Connected<ListMembers>},
       {"status", "MEMBER", "show one", Connected<ListMembers>},
       {"add", "NAME --peer-urls=URLS", "add a member, and print its settings",
        Connected<AddMember>},
       {"rm", "MEMBER", "remove a member for good", Connected<RemoveMember>},
       {"replace", "MEMBER", "let a member that has lost its data return, under a new id",
        Connected<ReplaceMember>},
       {"promote", "MEMBER", "let a learner vote", Connected<PromoteMember>},
       {"update", "MEMBER --peer-urls=URLS", "record a member's new address",
        Connected<UpdateMember>}},
      {{"ls status", {client::kJsonFlag}},
       {"add replace update",
        {{"peer-urls", "URLS", "where the other members reach it, comma-separated"}}},
       {"add", {{"learner", "", "it does not vote until you promote it"}}},
       {"rm replace", {{"yes", "", "do not ask; scripts need this"}}},
       {"rm", {{"force", "", "even if its disks may have the last copy of some bytes"}}},
       client::ConnectionFlags()},
      "cairn member replace m2"};
}

}  // namespace cairn::members
