// The member opens the repository, because its key would give a user all data. Reads block, so they run
// on a few threads, off the loops.
#include "src/operations/past/service.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/env/worker.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/own_cluster.h"
#include "src/operations/past/answer.h"
#include "src/operations/past/copies.h"
#include "src/operations/past/past_command.h"
#include "src/services/console/calls.h"

namespace cairn::past {
namespace {

constexpr size_t kReaders = 4, kMostOpenOfReader = 8;
constexpr env::Duration kRepositoryOutage = env::seconds(5);  // a client is waiting

using Settings = std::shared_ptr<const config::BackupConfig>;

// One thread, with the repository that it has open.
class ReaderThread {
 public:
  Result<PastReply> Answer(const RunningStores& running, env::FileSystem& files,
                           const Settings& settings, const PastQuery& query, const Name& name,
                           const Permit& permit) {
    if (std::exchange(settings_, settings) != settings) backups_.reset();
    const Places places{&running, [&] { return Open(running, files); }};
    Result<PastReply> reply = AnswerQuery(places, query, name, permit);
    // The repository's key or credentials may have changed, and a young cluster gets an identity.
    const StatusCode code = reply.status().code();
    const bool works =
        reply.ok() || code == StatusCode::kNotFound || code == StatusCode::kPermissionDenied;
    if (backups_ != nullptr && (!works || backups_->failed() || !has_identity_)) backups_.reset();
    return reply;
  }

  // These two belong to the loop.
  size_t open = 0;
  std::unique_ptr<env::Worker> worker;

 private:
  Result<Backups*> Open(const RunningStores& running, env::FileSystem& files) {
    if (backups_ != nullptr || settings_ == nullptr || settings_->access.place.empty())
      return backups_.get();
    backup::Cluster& cluster = running.cluster();
    const Result<cairnpb::BackupPlan> plan = cluster.Ask(frontend::kPlanBackupCall);
    if (!plan.ok()) return plan.status();
    Result<backup::Access> access = settings_->PresentAccess(files);
    if (!access.ok()) return access.status();
    access->outage = kRepositoryOutage;
    auto repository = access->Open(files, backup::Repository::Mode::kOpen,
                                   [&cluster] { return cluster.stops(); });
    if (!repository.ok()) return repository.status();
    backup::Manifest own;
    own.id = {UINT64_MAX, UINT64_MAX};
    own.cluster = plan->cluster();
    own.identity = plan->head().identity();
    own.upgraded = plan->head().upgraded();
    has_identity_ = own.identity != 0;
    backups_ = std::make_unique<Backups>(*std::move(repository), std::move(own),
                                         [&running](const auto&) { return running.Keys(); });
    return backups_.get();
  }

  Settings settings_;
  std::unique_ptr<Backups> backups_;
  bool has_identity_ = false;
};

std::string ItemAsJson(const Item& item) {
  JsonObject json;
  json.Bytes("name", item.name).Bool("has_bytes", item.has_bytes).Bool("is_folder", item.is_folder);
  json.Number("bytes", item.size).Number("changed_ms", item.changed_ns / 1'000'000);
  return json.Text("stamp", PaddedHex(item.stamp)).Text("target", item.target).End();
}

std::string ReplyAsJson(const PastReply& reply) {
  std::vector<std::string> versions, items;
  for (const auto& [origin, item] : reply.versions) {
    JsonObject row;
    row.Text("origin", Hex(codec::Encode(origin))).Text("from", OriginText(origin));
    versions.push_back(row.Number("time_ms", origin.time_ms).Raw("item", ItemAsJson(item)).End());
  }
  for (const Item& item : reply.page.items) items.push_back(ItemAsJson(item));
  JsonObject json;
  json.List("versions", versions).Number("next_ms", reply.next_ms).Text("warning", reply.warning);
  json.List("items", items);
  if (reply.page.next) json.Bytes("next", *reply.page.next);
  json.Text("stamp", PaddedHex(reply.read.stamp)).Number("zeros", reply.read.zeros);
  return json.Bytes("data", reply.read.bytes).End();
}

class RunningPast final : public frontend::Running {
 public:
  explicit RunningPast(const frontend::Process& process)
      : env_(process.env),
        host_(process.host),
        objects_(process.objects),
        tls_(std::ranges::all_of(process.config.listen_client_urls, &membership::Url::tls)),
        copies_(process),
        cluster_(process) {
    process.calls.Add(kReadPastCall, [this](const frontend::Incoming<kReadPastCall>& call) {
      return Answer(call.request, ViewerOf(call.root, call.caller, call.peer, tls_));
    });
  }

  ~RunningPast() override {
    cluster_.Stop();
    for (ReaderThread& reader : readers_) reader.worker.reset();
  }

  void Stop(env::Duration, env::Task done) override {
    cluster_.Stop();
    done();
  }

  void Describe(cairnpb::Vitals*) const override {}

  void OnSettings(const config::FlagValues& values) override {
    Result<config::BackupConfig> parsed = config::ParseBackup(values);
    if (parsed.ok()) settings_ = std::make_shared<config::BackupConfig>(*std::move(parsed));
  }

  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    constexpr console::ConsoleCall kFind{"past", "target at", console::Level::kRead,
                                         audit::Kind::kAccess};
    constexpr console::ConsoleCall kVersions{"past/versions", "target at", console::Level::kRead,
                                             audit::Kind::kAccess};
    constexpr console::ConsoleCall kList{"past/list", "target origin from", console::Level::kRead,
                                         audit::Kind::kAccess};
    constexpr console::ConsoleCall kRead{"past/read", "target origin offset", console::Level::kRead,
                                         audit::Kind::kAccess};
    const auto with = [this](PastQuery::Verb verb) {
      return std::bind_front(&RunningPast::AnswerConsole, this, verb);
    };
    calls.Add(kFind, with(PastQuery::Verb::kFind));
    calls.Add(kVersions, with(PastQuery::Verb::kVersions));
    calls.Add(kList, with(PastQuery::Verb::kList));
    calls.Add(kRead, with(PastQuery::Verb::kRead));
  }

 private:
  std::optional<Viewer> ViewerOf(bool root, const auth::Caller& caller, const std::string& peer,
                                 bool tls) const {
    if (root) return std::nullopt;
    return Viewer{caller.name, caller.since, host_.group().directory().closed(), peer, tls};
  }

  env::Routine<Result<PastReply>> Answer(PastQuery query, std::optional<Viewer> viewer) {
    const Result<Name> name = Name::Parse(query.name);
    if (!name.ok()) co_return name.status();
    const auto judging = copies_.PermitFor(*name, std::move(viewer));
    const Result<Permit> permit = co_await judging;
    if (!permit.ok()) co_return permit.status();
    ReaderThread& reader = *std::ranges::min_element(readers_, {}, &ReaderThread::open);
    if (reader.open == kMostOpenOfReader)
      co_return Status(StatusCode::kUnavailable, "too many clients read the past; try again");
    if (!running_) running_.emplace(cluster_, env_.files, objects_.master_key_file);
    if (reader.worker == nullptr)
      reader.worker = env_.executor.NewWorker("past", env::Priority::kOrdinary);
    ++reader.open;
    const auto read = [this, &reader, settings = settings_, query, name, permit] {
      return reader.Answer(*running_, env_.files, settings, query, *name, *permit);
    };
    const auto reading = env::OnWorker(*reader.worker, read);
    Result<PastReply> reply = co_await reading;
    --reader.open;
    if (!reply.ok() && cluster_.stops())
      co_return Status(StatusCode::kUnavailable, "the member stops");
    co_return std::move(reply);
  }

  // The console has no Unix user, so it counts as the root of a mount.
  console::ConsoleAnswer AnswerConsole(PastQuery::Verb verb,
                                       const console::ConsoleRequest& request) {
    PastQuery query{.verb = verb,
                    .name = request.Get("target"),
                    .at_ms = static_cast<int64_t>(request.Number("at")),
                    .from = request.Get("from"),
                    .offset = request.Number("offset")};
    const std::optional<std::string> origin = FromHex(request.Get("origin"));
    if (!origin || (!origin->empty() && !codec::Decode(*origin, query.origin)))
      co_return Invalid("the origin does not come from here");
    const auto viewer = ViewerOf(request.root, request.user, request.peer, request.tls);
    const auto answering = Answer(std::move(query), viewer);
    const Result<PastReply> reply = co_await answering;
    if (!reply.ok()) co_return reply.status();
    co_return ReplyAsJson(*reply);
  }

  const env::Env env_;
  member::HostView& host_;
  const frontend::ObjectStore& objects_;
  const bool tls_;
  Copies copies_;
  backup::OwnCluster cluster_;
  std::optional<RunningStores> running_;
  Settings settings_;
  std::array<ReaderThread, kReaders> readers_;
};

}  // namespace

frontend::Service AsService() {
  return {.commands = PastCommands(),
          .configure = frontend::WithoutFlags({.start = frontend::Start<RunningPast>})};
}

}  // namespace cairn::past
