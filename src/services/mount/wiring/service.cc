#include "src/services/mount/wiring/service.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/net/tls/network.h"
#include "src/objects/node/store_kind.h"
#include "src/services/common/metrics_text.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/mount/fuse/mount_command.h"
#include "src/services/mount/wire/discovery.h"
#include "src/services/mount/wiring/console_calls.h"
#include "src/services/mount/wiring/fill_calls.h"
#include "src/services/mount/wiring/fs_command.h"
#include "src/services/mount/wiring/hosted_mounts.h"
#include "src/services/mount/wiring/lost_files.h"
#include "src/services/mount/wiring/mount_flags.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {
namespace {

constexpr env::Duration kDiscoveryTimeout = env::seconds(3);

audit::Details DescribeOperation(std::string_view request, std::string_view answer) {
  // By OperatorRequest::Verb. Those without a name change nothing.
  constexpr auto kVerbs = std::to_array<std::string_view>(
      {"", "create", "", "", "quota", "evict", "", "disarm", "rm", "snapshot", "", "snapshot rm",
       "schedule", "subtree", "", "quota"});
  const auto asked = codec::Parse<OperatorRequest>(request).value_or(OperatorRequest());
  const auto index = static_cast<size_t>(asked.verb);
  const std::string_view verb = index < kVerbs.size() ? kVerbs[index] : "other";
  return {!verb.empty(),
          "{\"verb\":" + Quoted(verb) + ",\"name\":" + Quoted(asked.name) + ",\"number\":" +
              std::to_string(asked.number) + ",\"text\":" + Quoted(asked.text) + '}',
          codec::Parse<OperatorAnswer>(answer).value_or(OperatorAnswer()).refusal};
}

// Only the first of its many calls counts as the change.
audit::Details DescribeFill(std::string_view request, std::string_view answer) {
  const auto fragment = codec::Parse<FillFragment>(request).value_or(FillFragment());
  uint8_t index = 0;
  FillBegin begin;
  if (fragment.offset != 0 || !codec::Decode(fragment.bytes, index, begin) || index != 0)
    return {.changes = false};
  return {true, "{\"name\":" + Quoted(begin.name) + ",\"from\":" + Quoted(begin.from) + '}',
          codec::Parse<FillAnswer>(answer).value_or(FillAnswer()).refusal};
}

class RunningMounts final : public frontend::Running {
 public:
  RunningMounts(const frontend::Process& process, std::unique_ptr<HostedMounts> hosted)
      : executor_(process.env.executor),
        host_(process.host),
        lost_files_(host_, *process.objects.node),
        hosted_(std::move(hosted)),
        calls_(executor_, host_, *process.objects.node, process.self,
               process.objects.budget.memory_limit / 16),
        fills_(executor_, host_, *process.objects.node, *hosted_, process.self) {
    ServeOn(process.clients);
    process.objects.resume_checks.emplace_back([this] { return MayResume(); });
  }

  void Stop(env::Duration, env::Task done) override { hosted_->Shutdown(std::move(done)); }
  void Describe(cairnpb::Vitals* vitals) const override;
  void AddConsoleCalls(frontend::ConsoleCalls& calls) override {
    AddFileSystemCalls({kOperatorCall, std::bind_front(&OperatorCalls::Operate, &calls_)}, calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override;
  std::vector<frontend::RootCall> RootCalls() override {
    return {{kOperatorCall, std::bind_front(&OperatorCalls::Operate, &calls_), DescribeOperation},
            {kFillCall, std::bind_front(&FillCalls::Serve, &fills_), DescribeFill},
            lost_files_.AsCall()};
  }

 private:
  void ServeOn(etcd::EtcdFrontEnd& front_end);
  Status MayResume() const;
  void FindGateways(const etcd::Callers& callers, const http::CallInfo& info, std::string_view name,
                    http::UnaryCall call);
  uint64_t count() const {
    const auto is_ours = [](const auto& each) { return each.second.kind == kStoreKind; };
    return static_cast<uint64_t>(std::ranges::count_if(host_.stores().all(), is_ours));
  }

  env::Executor& executor_;
  member::HostView& host_;
  LostFiles lost_files_;
  const std::unique_ptr<HostedMounts> hosted_;
  OperatorCalls calls_;
  FillCalls fills_;
};

void RunningMounts::ServeOn(etcd::EtcdFrontEnd& front_end) {
  front_end.ExtendFirst([this](etcd::StoreApi& api) {
    api.site().HandleUnary(
        wire::kGatewaysCall,
        std::bind_front(&RunningMounts::FindGateways, this, std::cref(api.services().callers())));
  });
  if (hosted_->coordinator() == nullptr) return;
  hosted_->coordinator()->SetPasswordCheck(
      [&front_end](const std::string& user, const std::string& password,
                   const std::function<void(const Status&)>& done) {
        if (front_end.first() == nullptr)
          return done({StatusCode::kUnavailable, "the member restarts"});
        front_end.first()->login().LogIn(
            user, password, [done](const Result<std::string>& token) { done(token.status()); });
      });
}

void RunningMounts::FindGateways(const etcd::Callers& callers, const http::CallInfo& info,
                                 std::string_view name, http::UnaryCall call) {
  const Result<etcd::CallerPtr> caller = callers.Of(info);
  const Status known = caller.ok() ? callers.IsSomebody(*caller) : caller.status();
  if (!known.ok()) return call.Fail(known);
  calls_.FindGateways(std::string(name), executor_.Now() + kDiscoveryTimeout,
                      [call](Result<std::string> urls) mutable {
                        if (!urls.ok()) return call.Fail(urls.status());
                        call.Reply(*std::move(urls));
                      });
}

void RunningMounts::Describe(cairnpb::Vitals* vitals) const {
  background::JobReports jobs;
  hosted_->AddReports(&jobs);
  monitor::AddBackground(jobs, vitals);
  const Coordinator* coordinator = hosted_->coordinator();
  if (coordinator == nullptr || count() == 0) return;
  monitor::AddRow({.service = "Mounts",
                   .requests = coordinator->Total(&GatewayStats::steps) +
                               coordinator->Total(&GatewayStats::failures),
                   .failed = coordinator->Total(&GatewayStats::failures),
                   .time = coordinator->Total(&GatewayStats::step_time),
                   .own = {{"mounts", coordinator->links()}},
                   .shared = {{"file systems", count()}}},
                  vitals);
}

void RunningMounts::AddMetrics(frontend::MetricsText* page) const {
  if (count() == 0) return;
  const auto gauge = [&](const std::string& name, const char* help, auto value) {
    for (member::GroupMember* group : host_.OpenGroups()) {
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
  counter("copied_bytes", "Bytes that this member's cleaners have moved", hosted_->copied_bytes());
  const Coordinator* coordinator = hosted_->coordinator();
  if (coordinator == nullptr) return;
  page->Gauge("cairn_fs_links", "Mounts that this member serves",
              static_cast<double>(coordinator->links()));
  counter("steps", "Commits for this member's mounts", coordinator->Total(&GatewayStats::steps));
  counter("items", "Changes that mounts have sent", coordinator->Total(&GatewayStats::items));
  counter("grants", "Locks granted to mounts", coordinator->Total(&GatewayStats::grants));
  counter("revocations", "Locks that mounts were asked to give back",
          coordinator->Total(&GatewayStats::revocations));
  counter("read_bytes", "Bytes that mounts have asked to read",
          coordinator->Total(&GatewayStats::read_bytes));
  counter("written_bytes", "Bytes that mounts have written",
          coordinator->Total(&GatewayStats::written_bytes));
}

Status RunningMounts::MayResume() const {
  for (const auto& [id, record] : host_.stores().all()) {
    if (record.kind != kStoreKind) continue;
    member::GroupMember* group = host_.Find(id);
    // After `cairn recover`, only an entry of the new term shows that the log has been applied.
    if (group != nullptr && group->store().applied().term == group->replica().term()) {
      const Machine& machine = Machine::Of(group->kind_applier());
      if (machine.IsOpenIn(host_.group().cluster().id()) || machine.head().incomplete()) continue;
    }
    return {StatusCode::kFailedPrecondition,
            "the file system " + Quoted(record.name) +
                " has not claimed its bytes yet; wait until `cairn fs ls` shows it as open"};
  }
  return OkStatus();
}

// Bytes that the saved records name may be dropped before `files` is saved. Its `hold` keeps them.
void HoldAndCatchUp(member::HostView& host, const decltype(member::StoreKind::before_save)& hold,
                    GroupId saved, env::Time deadline, const member::BeforeSaveDone& done) {
  using Held = std::pair<Status, member::AfterSave>;
  const auto catch_up = [&host, saved, deadline, done](const Result<Held>& held) {
    if (!held.ok())
      return done({StatusCode::kUnavailable, "the store `files`: " + held.status().message()}, {});
    if (!held->first.ok()) return done(held->first, held->second);
    member::GroupMember* copy = host.Find(saved);
    if (copy == nullptr) return;
    copy->replica().ReadIndex(deadline,
                              [done, after = held->second](const Status& s) { done(s, after); });
  };
  const placement::StoreRecord* record = host.stores().Find(objects::kStoreName);
  if (record == nullptr) return catch_up(Held());
  const auto work = [hold, deadline](member::GroupMember& files, const auto& back) {
    hold(files, deadline,
         [back](const Status& s, const member::AfterSave& after) { back(Held(s, after)); });
  };
  member::StoreHandle(host, record->group).Post<Held>(deadline, work, catch_up);
}

Result<std::unique_ptr<frontend::Running>> StartMounts(const config::MountConfig& mounts,
                                                       const frontend::Process& process) {
  const frontend::Budget& budget = process.objects.budget;
  const env::Duration trash_time = process.objects.trash_time;
  HostedMountsOptions options{
      .self = process.self, .listen = mounts.listen, .urls = mounts.advertised};
  tls::Settings settings = process.config.client_tls;
  settings.protocols = {"cairn-mount"};
  options.gateway.max_connections = std::max<size_t>(budget.connections / 4, 8);
  // Handshakes that never end must not take the descriptors of the other ports.
  tls::Limits limits;
  limits.handshakes = std::min(options.gateway.max_connections / 4, limits.handshakes);
  options.wrap = [settings, limits](const env::Env& env) {
    return tls::Wrap(env, settings, limits);
  };
  options.gateway.memory_bytes = std::max<size_t>(budget.buffer_bytes / 5, 4 << 20);
  if (!mounts.listen.empty())
    options.gateway.memory = budget.pool->Add("mount", options.gateway.memory_bytes);
  // An operator who wants deleted bytes back sooner wants the same of overwritten ones.
  CleanerOptions& cleaner = options.cleaner;
  cleaner.quiet = std::clamp<env::Duration>(trash_time / 2, env::seconds(1), cleaner.quiet);
  cleaner.sweep_delay =
      std::clamp<env::Duration>(trash_time / 4, env::seconds(2), cleaner.sweep_delay);
  auto hosted = HostedMounts::Make(process.env.executor, process.host, *process.objects.node,
                                   std::move(options));
  if (!hosted.ok()) return hosted.status();
  return std::unique_ptr<frontend::Running>(
      std::make_unique<RunningMounts>(process, *std::move(hosted)));
}

Result<frontend::Setup> ConfigureMounts(const config::FlagValues& values, config::TextOfFile,
                                        config::Common* member) {
  const auto checked = config::ReadMount(values, member);
  if (!checked.ok()) return checked.status();
  const auto host = std::make_shared<member::HostView*>();  // the kinds are made before it
  const auto add_kind = [host](member::HostOptions& options) {
    AddStoreKind(options);
    options.kinds.at(std::string(kStoreKind)).before_save =
        [host, hold = options.kinds.at(std::string(objects::kStoreName)).before_save](
            member::GroupMember& group, env::Time deadline, const member::BeforeSaveDone& done) {
          HoldAndCatchUp(**host, hold, group.id(), deadline, done);
        };
  };
  const auto start = [host, mounts = *checked](const frontend::Process& process) {
    *host = &process.host;
    return StartMounts(mounts, process);
  };
  return frontend::Setup{.add_store_kinds = add_kind, .start = start};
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
