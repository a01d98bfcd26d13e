#include "src/services/mount/wiring/service.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/json.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/apply/file_rights.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/net/tls/network.h"
#include "src/objects/node/store_kind.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/service.h"
#include "src/services/mount/fuse/mount_command.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wire/discovery.h"
#include "src/services/mount/wiring/fill_calls.h"
#include "src/services/mount/wiring/fs_command.h"
#include "src/services/mount/wiring/hosted_mounts.h"
#include "src/services/mount/wiring/lost_files.h"
#include "src/services/mount/wiring/mount_flags.h"
#include "src/services/mount/wiring/operator_calls.h"
#include "src/services/mount/wiring/room.h"
#include "src/services/router/etcd_front_end.h"
#include "src/store/auth/rights.h"

namespace cairn::mount {
namespace {

Result<std::string> FileSystemAsJson(const console::ConsoleRequest& request,
                                     member::StoreCopy& group) {
  const Machine& machine = Machine::Of(group.kind_applier());
  std::vector<std::string> snapshots, mounts;
  for (const auto& [number, snapshot] : machine.snapshots().all()) {
    JsonObject row;
    row.Text("name", snapshot.name).Number("time_ms", snapshot.time * 1000);
    row.Number("files", snapshot.inodes).Number("bytes", snapshot.data_bytes);
    snapshots.push_back(row.Bool("scheduled", snapshot.scheduled).End());
  }
  for (const auto& [id, session] : machine.sessions()) {
    if (session.evicted || (!request.root && session.user != request.user.name)) continue;
    JsonObject row;
    row.Number("session", id.value).Text("host", session.host).Text("user", session.user);
    mounts.push_back(row.Bool("read_only", session.read_only).Bool("lapsed", session.lapsed).End());
  }
  const Counts& counts = machine.head().counts;
  JsonObject json;
  json.Number("files", counts.inodes).Number("bytes", counts.data_bytes());
  json.Number("held_bytes", counts.held_bytes).Number("quota_bytes", group.record().quota_bytes);
  json.Text("schedule", ScheduleText(machine.snapshots().state().schedule));
  return json.List("snapshots", snapshots).List("mounts", mounts).End();
}

console::ConsoleAnswer ShowFileSystem(member::HostView& host,
                                      const console::ConsoleRequest& request) {
  const std::string name = request.Get("target");
  const Status allowed =
      apply::MayUseFiles(host.group().directory(), host.group().versions(), request.user,
                         auth::FileSystemRight(name), /*write=*/false);
  if (!allowed.ok()) co_return console::NoRight("read this file system");
  const auto reading = console::ReadStore(host, name, kStoreKind, request.deadline,
                                          std::bind_front(FileSystemAsJson, request));
  co_return co_await reading;
}

console::ConsoleAnswer OperateOnSnapshot(const frontend::CallTable* table,
                                         OperatorRequest::Verb verb,
                                         const console::ConsoleRequest& request) {
  const OperatorRequest order{verb, request.Get("target"), 0, request.Get("key")};
  const Status late(StatusCode::kUnavailable, "the file system has not answered in time");
  const Result<OperatorAnswer> answer =
      co_await table->Ask(kOperatorCall, order, request.deadline, late);
  if (!answer.ok()) co_return answer.status();
  if (!answer->refusal.empty()) co_return Status(StatusCode::kFailedPrecondition, answer->refusal);
  co_return Quoted(answer->output);
}

// The console's calls for a file system and its snapshots.
// `table` has the call behind `cairn fs`.
void AddFileSystemCalls(const frontend::CallTable& table, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kFs{"fs", "target", console::Level::kRead, audit::Kind::kAccess};
  constexpr console::ConsoleCall kFsSnapshot{"fs/snapshot", "target key", console::Level::kRoot,
                                             audit::Kind::kChange};
  constexpr console::ConsoleCall kFsRmSnapshot{"fs/rm-snapshot", "target key",
                                               console::Level::kRoot, audit::Kind::kChange};

  calls.Add(kFs, std::bind_front(ShowFileSystem, std::ref(calls.host)));
  calls.Add(kFsSnapshot,
            std::bind_front(OperateOnSnapshot, &table, OperatorRequest::Verb::kSnapshot));
  calls.Add(kFsRmSnapshot,
            std::bind_front(OperateOnSnapshot, &table, OperatorRequest::Verb::kRemoveSnapshot));
}

// The figures of one loop.
class MountFigures final : public frontend::Running {
 public:
  MountFigures(member::HostView& host, const HostedMounts& hosted) : host_(host), hosted_(hosted) {}

  void Describe(cairnpb::Vitals* vitals) const override;
  void AddMetrics(frontend::MetricsText* page) const override;

 private:
  uint64_t count() const {
    const auto is_ours = [](const auto& each) { return each.second.kind == kStoreKind; };
    return static_cast<uint64_t>(std::ranges::count_if(host_.stores().all(), is_ours));
  }

  member::HostView& host_;
  const HostedMounts& hosted_;
};

void MountFigures::Describe(cairnpb::Vitals* vitals) const {
  AddRoomOfFileSystems(host_, vitals);
  if (!hosted_.has_gateway() || count() == 0) return;
  const HostedMounts::Figures figures = hosted_.FiguresOf(host_.lane());
  monitor::AddRow({.service = "Mounts",
                   .requests = figures.gateway.steps + figures.gateway.failures,
                   .failed = figures.gateway.failures,
                   .time = figures.gateway.step_time,
                   .own = {{"mounts", figures.links}},
                   .shared = {{"file systems", count()}}},
                  vitals);
}

void MountFigures::AddMetrics(frontend::MetricsText* page) const {
  if (count() == 0) return;
  const auto gauge = [&](const std::string& name, const char* help, auto value) {
    for (member::StoreCopy* group : host_.OpenGroups()) {
      if (group->kind() != kStoreKind) continue;
      page->Gauge("cairn_fs_" + name, help,
                  static_cast<double>(value(Machine::Of(group->kind_applier()))),
                  {{"store", group->name()}});
    }
  };
  using Of = const Machine&;
  gauge("data_bytes", "Bytes of files", [](Of fs) { return fs.head().counts.data_bytes(); });
  gauge("dead_bytes", "Overwritten or deleted bytes that the cleaner has not freed",
        [](Of fs) { return fs.head().counts.dead_bytes(); });
  gauge("stashed_bytes", "File data that is inline in the store, and not yet in extents",
        [](Of fs) { return fs.head().counts.inline_bytes; });
  gauge("snapshots", "Snapshots", [](Of fs) { return fs.snapshots().all().size(); });
  gauge("last_snapshot_timestamp_seconds", "When the newest snapshot was taken, or 0", [](Of fs) {
    return fs.snapshots().all().empty() ? 0 : fs.snapshots().all().rbegin()->second.time;
  });
  gauge("held_bytes", "Bytes that only snapshots keep",
        [](Of fs) { return fs.head().counts.held_bytes; });
  gauge("inodes", "Files and directories", [](Of fs) { return fs.head().counts.inodes; });
  gauge("sessions", "Sessions of mounts, including those whose lease has expired",
        [](Of fs) { return fs.sessions().size(); });
  gauge("waited_locks", "Locks for which a mount waits",
        [](Of fs) { return fs.head().counts.queues; });
  const auto counter = [page](const std::string& name, const char* help, uint64_t value) {
    page->Counter("cairn_fs_" + name + "_total", help, static_cast<double>(value));
  };
  const HostedMounts::Figures figures = hosted_.FiguresOf(host_.lane());
  counter("copied_bytes", "Bytes that this member's cleaners have moved", figures.copied_bytes);
  if (!hosted_.has_gateway()) return;
  page->Gauge("cairn_fs_links", "Mounts that this member serves",
              static_cast<double>(figures.links));
  counter("steps", "Commits for this member's mounts", figures.gateway.steps);
  counter("items", "Changes that mounts have sent", figures.gateway.items);
  counter("grants", "Locks granted to mounts", figures.gateway.grants);
  counter("revocations", "Locks that mounts were asked to give back", figures.gateway.revocations);
  counter("read_bytes", "Bytes that mounts have asked to read", figures.gateway.read_bytes);
  counter("written_bytes", "Bytes that mounts have written", figures.gateway.written_bytes);
}

// This loop's file systems that have claimed their bytes in this cluster. That state is final.
std::set<GroupId> FindClaimants(member::HostView& host) {
  std::set<GroupId> claimants;
  for (member::StoreCopy* group : host.OpenGroups()) {
    // After `cairn recover`, only an entry of the new term shows that the log has been applied.
    if (group->kind() != kStoreKind || group->store().applied().term != group->replica().term())
      continue;
    const Machine& machine = Machine::Of(group->kind_applier());
    if (machine.IsOpenIn(host.cluster().id) || machine.head().incomplete())
      claimants.insert(group->id());
  }
  return claimants;
}

// A loop that does not answer in time has no claimants, so its file systems are refused.
void CheckClaims(member::HostView& host, env::Time deadline, std::function<void(Status)> done) {
  using Answer = std::optional<std::set<GroupId>>;
  const auto judge = [&host, then = std::move(done)](const std::vector<Answer>& answers) {
    for (const auto& [id, record] : host.stores().all()) {
      if (record.kind != kStoreKind) continue;
      const Answer& of_its_loop = answers[host.LaneOf(id)];
      if (of_its_loop && of_its_loop->contains(id)) continue;
      return then(
          {StatusCode::kFailedPrecondition,
           "the file system " + Quoted(record.name) +
               " has not claimed its bytes yet; wait until `cairn fs ls` shows it as open"});
    }
    then(OkStatus());
  };
  host.AskAll<std::set<GroupId>>(deadline, FindClaimants, judge);
}

class RunningMounts final : public frontend::Running {
 public:
  RunningMounts(const frontend::Process& process, std::unique_ptr<HostedMounts> hosted)
      : table_(process.calls),
        hosted_(std::move(hosted)),
        copies_(process.host),
        lost_files_(process.host, copies_, *process.objects.node),
        calls_(process.host, copies_, *process.objects.node,
               process.objects.budget.memory_limit / 16),
        fills_(process.host, copies_, *process.objects.node, *hosted_) {
    table_.Add(objects::calls::kLostFiles, &lost_files_, &LostFiles::Serve);
    table_.Add(kOperatorCall, &calls_, &OperatorCalls::Operate);
    table_.Add(wire::kGatewaysCall, &calls_, &OperatorCalls::FindGateways);
    table_.Add(kFillCall, &fills_, &FillCalls::Serve);
    process.objects.resume_checks.emplace_back(
        std::bind_front(CheckClaims, std::ref(process.objects.node->host())));
    for (member::HostView* view : process.host.views())
      process.add_part(*view, figures_.emplace_back(*view, *hosted_));
  }

  void Stop(env::Duration, env::Task done) override { hosted_->Shutdown(std::move(done)); }
  void Describe(cairnpb::Vitals*) const override {}
  void AddConsoleCalls(console::ConsoleCalls& calls) override { AddFileSystemCalls(table_, calls); }

 private:
  frontend::CallTable& table_;
  const std::unique_ptr<HostedMounts> hosted_;
  CopyRoutines copies_;
  LostFiles lost_files_;
  OperatorCalls calls_;
  FillCalls fills_;
  std::deque<MountFigures> figures_;
};

void CheckPasswordAt(router::EtcdFrontEnd& front_end, const std::string& user,
                     const std::string& password, const std::function<void(const Status&)>& done) {
  if (front_end.first() == nullptr) return done({StatusCode::kUnavailable, "the member restarts"});
  front_end.first()->login().LogIn(
      user, password, [done](const Result<std::string>& token) { done(token.status()); });
}

// Bytes that the saved records name may be dropped before `files` is saved. Its `hold` keeps them. The
// copy catches up only after that, so it names no bytes that were dropped before the hold.
void HoldAndCatchUp(const decltype(member::StoreKind::before_save)& hold, member::HostView& host,
                    member::StoreCopy& group, env::Time deadline,
                    const member::BeforeSaveDone& done) {
  using Held = std::pair<Status, member::AfterSave>;
  const auto catch_up = [&host, saved = group.id(), deadline, done](const Result<Held>& held) {
    if (!held.ok())
      return done({StatusCode::kUnavailable, "the store `files`: " + held.status().message()}, {});
    if (!held->first.ok()) return done(held->first, held->second);
    member::StoreCopy* copy = host.Find(saved);
    if (copy == nullptr) return;
    copy->replica().ReadIndex(deadline,
                              [done, after = held->second](const Status& s) { done(s, after); });
  };
  const placement::StoreRecord* record = host.stores().Find(objects::kStoreName);
  if (record == nullptr) return catch_up(Held());
  const auto work = [hold, &there = host.OfKind(objects::kStoreName), deadline](
                        member::StoreCopy& files, const auto& back) {
    hold(there, files, deadline,
         [back](const Status& s, const member::AfterSave& after) { back(Held(s, after)); });
  };
  member::StoreHandle(host, record->group).Post<Held>(deadline, work, catch_up);
}

Result<std::unique_ptr<frontend::Running>> StartMounts(const config::MountConfig& mounts,
                                                       const frontend::Process& process) {
  const frontend::Budget& budget = process.objects.budget;
  const env::Duration trash_time = process.objects.trash_time;
  HostedMountsOptions options{
      .listen = mounts.listen,
      .urls = mounts.advertised,
      .check_password = std::bind_front(CheckPasswordAt, std::ref(process.clients))};
  tls::Settings settings = process.config.client_tls;
  settings.protocols = {"cairn-mount"};
  options.gateway.max_connections = std::max<size_t>(budget.connections / 4, 8);
  // Handshakes that never end must not take the descriptors of the other ports.
  tls::Limits limits;
  limits.handshakes = std::min(options.gateway.max_connections / 4, limits.handshakes);
  options.wrap = [settings, limits](const env::Env& env) {
    return tls::Wrap(env, settings, limits);
  };
  options.gateway.meter = &process.meter;
  options.gateway.memory_bytes = std::max<size_t>(budget.buffer_bytes / 5, 4 << 20);
  if (!mounts.listen.empty())
    options.gateway.memory = budget.pool->Add("mount", options.gateway.memory_bytes);
  // An operator who wants deleted bytes back sooner wants the same of overwritten ones.
  CleanerOptions& cleaner = options.cleaner;
  cleaner.quiet = std::clamp<env::Duration>(trash_time / 2, env::seconds(1), cleaner.quiet);
  cleaner.sweep_delay =
      std::clamp<env::Duration>(trash_time / 4, env::seconds(2), cleaner.sweep_delay);
  cleaner.default_schedule = true;
  auto hosted = HostedMounts::Make(process.host, *process.objects.node, std::move(options));
  if (!hosted.ok()) return hosted.status();
  return std::unique_ptr<frontend::Running>(
      std::make_unique<RunningMounts>(process, *std::move(hosted)));
}

Result<frontend::Setup> ConfigureMounts(const config::FlagValues& values, config::TextOfFile,
                                        config::Common* member) {
  const auto checked = config::ReadMount(values, member);
  if (!checked.ok()) return checked.status();
  const auto add_kind = [](member::HostOptions& options) {
    AddStoreKind(options);
    options.kinds.at(std::string(kStoreKind)).before_save = std::bind_front(
        HoldAndCatchUp, options.kinds.at(std::string(objects::kStoreName)).before_save);
  };
  return frontend::Setup{.add_store_kinds = add_kind,
                         .start = std::bind_front(StartMounts, *checked)};
}

bool ListensForMounts(const config::FlagValues& values) {
  return !SplitList(values.Get("listen-mount-urls")).empty();
}

}  // namespace

frontend::Service AsService() {
  const frontend::OutsideData bytes{
      .kind = kStoreKind,
      .after_backup = "It has the trees of the file systems, but not the bytes of their files.\n",
      .after_going_back =
          "Mount the file systems again, and check each with `cairn fs fsck` before you resume.\n",
      .recover_command = [] { return EncodeCommand(cmd::Suspend()); }};
  return {.flags = config::MountFlags(),
          .commands = {FsCommand(), MountCommand()},
          .outside_data = {bytes},
          .writes_objects = ListensForMounts,
          .configure = ConfigureMounts};
}

}  // namespace cairn::mount
