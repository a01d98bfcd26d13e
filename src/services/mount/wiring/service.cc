#include "src/services/mount/wiring/service.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/cluster/member/host.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/net/tls/network.h"
#include "src/objects/node/store_kind.h"
#include "src/services/common/metrics_text.h"
#include "src/services/etcd/wiring/carrier.h"
#include "src/services/mount/fuse/mount_command.h"
#include "src/services/mount/wire/discovery.h"
#include "src/services/mount/wiring/fs_command.h"
#include "src/services/mount/wiring/hosted_mounts.h"
#include "src/services/mount/wiring/mount_flags.h"
#include "src/services/mount/wiring/operator_calls.h"

namespace cairn::mount {
namespace {

constexpr env::Duration kDiscoveryTimeout = env::seconds(3);

class RunningMounts final : public s3::Guest::Running {
 public:
  RunningMounts(const frontend::Process& process, objects::Node& node,
                std::unique_ptr<HostedMounts> hosted)
      : executor_(process.env.executor),
        host_(process.host),
        hosted_(std::move(hosted)),
        calls_(executor_, host_, node, process.self) {}

  void OnCarrierStarted(frontend::Running& carrier) override;
  void Stop(env::Duration, env::Task done) override { hosted_->Shutdown(std::move(done)); }
  void Describe(cairnpb::Vitals* vitals) const override;
  void AddMetrics(frontend::MetricsText* page) const override;
  std::vector<frontend::RootCall> RootCalls() override {
    return {{kOperatorCall, std::bind_front(&OperatorCalls::Operate, &calls_)}};
  }
  Status MayResume() const override;

 private:
  void FindGateways(const etcd::Callers& callers, const http::CallInfo& info, std::string_view name,
                    http::UnaryCall call);
  uint64_t count() const {
    const auto is_ours = [](const auto& each) { return each.second.kind == kStoreKind; };
    return static_cast<uint64_t>(std::ranges::count_if(host_.stores().all(), is_ours));
  }

  env::Executor& executor_;
  member::Host& host_;
  const std::unique_ptr<HostedMounts> hosted_;
  OperatorCalls calls_;
};

void RunningMounts::OnCarrierStarted(frontend::Running& carrier) {
  etcd::EtcdFrontEnd& front_end = etcd::Carrier::Of(carrier).front_end();
  front_end.ExtendFirst([this](etcd::StoreApi& api) {
    api.site().HandleUnary(
        wire::kGatewaysCall,
        std::bind_front(&RunningMounts::FindGateways, this, std::cref(api.services().callers())));
  });
  if (hosted_->desk() == nullptr) return;
  hosted_->desk()->SetPasswordCheck([&front_end](const std::string& user,
                                                 const std::string& password,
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
  const Desk* desk = hosted_->desk();
  if (desk == nullptr || count() == 0) return;
  monitor::AddRow({.service = "Mounts",
                   .requests = desk->stats().steps + desk->stats().failures,
                   .failed = desk->stats().failures,
                   .time = desk->stats().step_time,
                   .own = {{"mounts", desk->links()}},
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
  gauge("dead_bytes", "Overwritten bytes that the cleaner has not freed",
        [](Of fs) { return fs.head().counts.dead_bytes(); });
  gauge("stashed_bytes", "Bytes of files that are still in the store",
        [](Of fs) { return fs.head().counts.stashed_bytes; });
  gauge("inodes", "Files and directories", [](Of fs) { return fs.head().counts.inodes; });
  gauge("sessions", "Sessions, also lapsed ones", [](Of fs) { return fs.sessions().size(); });
  gauge("waited_locks", "Locks for which a mount waits",
        [](Of fs) { return fs.head().counts.queues; });
  const auto counter = [page](const std::string& name, const char* help, uint64_t value) {
    page->Counter("cairn_fs_" + name + "_total", help, static_cast<double>(value));
  };
  counter("copied_bytes", "Bytes that this member's cleaners have moved", hosted_->copied_bytes());
  const Desk* desk = hosted_->desk();
  if (desk == nullptr) return;
  page->Gauge("cairn_fs_links", "Mounts that this member serves",
              static_cast<double>(desk->links()));
  counter("steps", "Commits for those mounts", desk->stats().steps);
  counter("items", "Changes that they have sent", desk->stats().items);
  counter("grants", "Locks that they have got", desk->stats().grants);
  counter("revocations", "Locks that they were asked to give back", desk->stats().revocations);
  counter("read_bytes", "Bytes that they have asked for", desk->stats().read_bytes);
  counter("written_bytes", "Bytes that they have written", desk->stats().written_bytes);
}

Status RunningMounts::MayResume() const {
  for (const auto& [id, record] : host_.stores().all()) {
    if (record.kind != kStoreKind) continue;
    member::GroupMember* group = host_.Find(id);
    // After `cairn recover`, only an entry of the new term shows that the log has been applied.
    if (group != nullptr && group->store().applied().term == group->replica().term() &&
        Machine::Of(group->kind_applier()).IsOpenIn(host_.group().cluster().id())) {
      continue;
    }
    return {StatusCode::kFailedPrecondition,
            "the file system " + Quoted(record.name) +
                " has not claimed its bytes yet; wait until `cairn fs ls` shows it as open"};
  }
  return OkStatus();
}

class MountGuest final : public s3::Guest {
 public:
  explicit MountGuest(config::MountConfig settings) : config_(std::move(settings)) {}

  bool writes() const override { return !config_.listen.empty(); }
  void AddStoreKinds(member::HostOptions& options) const override;
  Result<std::unique_ptr<Running>> Start(const frontend::Process& process, objects::Node& node,
                                         env::Duration trash_time) const override;

 private:
  const config::MountConfig config_;
  // The kinds are made before their host.
  const std::shared_ptr<member::Host*> host_ = std::make_shared<member::Host*>();
};

// Bytes that the saved records name may be dropped before `files` is saved. The hold keeps them.
void MountGuest::AddStoreKinds(member::HostOptions& options) const {
  AddStoreKind(options);
  options.kinds.at(std::string(kStoreKind)).before_save =
      [host = host_, hold = options.kinds.at(std::string(objects::kStoreName)).before_save](
          member::GroupMember& group, env::Time deadline, member::BeforeSaveDone done) {
        auto catch_up = [host, id = group.id(), deadline, done = std::move(done)](
                            const Status& held, const member::AfterSave& after) {
          member::GroupMember* saved = (*host)->Find(id);
          if (!held.ok()) return done(held, after);
          if (saved == nullptr) return;
          saved->replica().ReadIndex(deadline, [done, after](const Status& s) { done(s, after); });
        };
        const placement::StoreRecord* record = (*host)->stores().Find(objects::kStoreName);
        if (record == nullptr) return catch_up(OkStatus(), {});
        if (member::GroupMember* files = (*host)->Find(record->group)) {
          return hold(*files, deadline, std::move(catch_up));
        }
        group.env().executor.Post(std::bind_front(
            std::move(catch_up), Status(StatusCode::kUnavailable, "the store `files` is not open"),
            member::AfterSave()));
      };
}

Result<std::unique_ptr<s3::Guest::Running>> MountGuest::Start(const frontend::Process& process,
                                                              objects::Node& node,
                                                              env::Duration trash_time) const {
  *host_ = &process.host;
  HostedMountsOptions options{
      .self = process.self, .listen = config_.listen, .urls = config_.advertised};
  tls::Settings settings = process.config.client_tls;
  settings.protocols = {"cairn-mount"};
  options.gateway.max_connections = std::max<size_t>(process.budget.connections / 4, 8);
  // Handshakes that never end must not take the descriptors of the other ports.
  tls::Limits limits;
  limits.handshakes = std::min(options.gateway.max_connections / 4, limits.handshakes);
  options.wrap = [settings, limits](const env::Env& env) {
    return tls::Wrap(env, settings, limits);
  };
  options.gateway.memory_bytes = std::max<size_t>(process.budget.buffer_bytes / 5, 4 << 20);
  // An operator who wants deleted bytes back sooner wants the same of overwritten ones.
  CleanerOptions& cleaner = options.cleaner;
  cleaner.quiet = std::clamp<env::Duration>(trash_time / 2, env::seconds(1), cleaner.quiet);
  cleaner.sweep_delay =
      std::clamp<env::Duration>(trash_time / 4, env::seconds(2), cleaner.sweep_delay);
  auto hosted = HostedMounts::Make(process.env.executor, process.host, node, std::move(options));
  if (!hosted.ok()) return hosted.status();
  return std::unique_ptr<Running>(
      std::make_unique<RunningMounts>(process, node, *std::move(hosted)));
}

}  // namespace

Result<std::shared_ptr<const s3::Guest>> Configure(const config::FlagValues& values,
                                                   config::Common* member) {
  auto settings = config::ReadMount(values, member);
  if (!settings.ok()) return settings.status();
  return std::shared_ptr<const s3::Guest>(std::make_shared<MountGuest>(*std::move(settings)));
}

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
          .configure = nullptr};
}

}  // namespace cairn::mount
