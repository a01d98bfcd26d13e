#include "sim/s3/run.h"

#include <deque>
#include <functional>

#include "sim/s3/archivist.h"
#include "sim/s3/client.h"
#include "sim/s3/historian.h"
#include "sim/s3/producer.h"
#include "sim/s3/quitter.h"
#include "sim/s3/subscriber.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/events.h"
#include "src/objects/node/store_kind.h"
#include "src/services/s3/wiring/hosted_gateway.h"

namespace cairn::sim::bucket {
namespace {

using env::milliseconds;

std::string HoldCommand(int64_t until_ms) {
  pb::LedgerCommand command;
  command.mutable_hold()->set_id(1);
  command.mutable_hold()->set_until_ms(until_ms);
  return objects::EncodeCommand(command);
}

class S3Run final : public StoreRun {
 public:
  S3Run(const RunOptions& options, const Settings& settings)
      : StoreRun(options, settings.store,
                 {"appends",
                  "backups",
                  "completed uploads",
                  "conditional puts",
                  "copies",
                  "damaged copies",
                  "emptied disks",
                  "further pages",
                  "gets",
                  "hangs",
                  "holes",
                  "repairs",
                  "records",
                  "repeated records",
                  "versions",
                  "removed versions",
                  "expired objects",
                  "archived objects",
                  "abandoned puts",
                  "posted events",
                  "repeated events"}),
        settings_(settings) {
    Extend({}, std::bind_front(&S3Run::Serve, this));
    cluster_.host(settings_.wrong_clock.member).SetWallClockOffset(settings_.wrong_clock.ahead);
  }

 private:
  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    s3::HostedGatewayOptions options;
    options.gateway.pin_after = settings_.store.trash_time / 2;
    options.gateway.lifecycle_day = milliseconds(300);
    options.webhook_timeout = env::seconds(1);
    auto gateway = NewGateway(i, process, host, NodeOptionsOf(i), options);
    gateway->node().Start();
    return gateway;
  }

  void SetUp() override {
    if (!AwaitStore()) return;
    for (size_t n = 0; n < options_.clients; ++n) {
      std::optional<Client>& client = clients_.emplace_back();
      env::sim::Host& host = world_.AddHost("c" + std::to_string(n));
      StartClient(host, client, [this, &client](env::sim::Process& process) {
        const Client::Setting setting{options_,
                                      history_,
                                      violations_,
                                      counts_,
                                      settings_.wrong_clock,
                                      settings_.hang_in == "copies",
                                      std::bind_front(&S3Run::MaybeHang, this)};
        client.emplace(process, setting).Work();
      });
    }
    AddErrand<Subscriber>(Subscriber::kHost);
    AddErrand<Producer>("p0");
    settings_.versions ? AddErrand<Historian>("h") : AddErrand<Producer>("p1");
    if (settings_.wrong_clock.exists()) AddErrand<Archivist>("a");
  }

  void UnderFaults() override {
    UntilRecords(options_.safety_phase, [this](const Records& records) {
      if (objects::ReadWebhooks(store().store()).empty()) Propose(Subscriber::WebhooksCommand());
      Disturb(records);
      return false;
    });
  }

  template <class Kind, class... More>
  void AddErrand(const std::string& name, const More&... more) {
    std::unique_ptr<Errand>& errand = errands_.emplace_back();
    env::sim::Host& host = world_.AddHost(name);
    StartClient(host, errand, [this, name, &errand, more...](env::sim::Process& process) {
      const Errand::Setting setting{name, options_, violations_, counts_, settings_.wrong_clock};
      errand = std::make_unique<Kind>(process, setting, more...);
      errand->Next();
    });
  }

  // Faults beyond those of the nemesis.
  void Disturb(const Records& records) {
    if (settings_.backup && counts_["backups"] == 0 && random_.Chance(0.05)) {
      Propose(random_.Chance(0.5) ? HoldCommand(INT64_MAX) : objects::ResumeCommand({}));
      ++counts_["backups"];
    } else if (random_.Chance(0.05)) {
      EndBackup(records);
    }
    if (!options_.AnyFault()) return;
    if (settings_.damage && random_.Chance(0.2)) inspector_.DamageBlock(records, random_);
    if (!settings_.emptied_disk || !random_.Chance(0.05)) return;
    const std::optional<size_t> member = inspector_.EmptyDisk(records, random_);
    if (member && random_.Chance(0.5)) cluster_.host(*member).Kill(env::sim::CrashKind::kProcess);
  }

  // A fault at a random moment hardly ever falls between two steps of a change. This one does, and
  // often lasts until the trash is purged or the session has ended.
  void MaybeHang(size_t member, std::string_view kind, env::Duration usual) {
    if (!options_.AnyFault() || kind != settings_.hang_in || world_.now() < next_hang_) return;
    const env::Duration delay = env::sim::Upto(random_, usual);
    const env::Duration outlasted = kind == "copies" ? settings_.store.trash_time : kSessionTtl;
    const env::Duration length = outlasted + milliseconds(random_.Between(700, 1500));
    next_hang_ = world_.now() + length + env::sim::Upto(random_, milliseconds(500));
    world_.After(delay, [this, member, length] {
      const env::sim::Process* process = cluster_.host(member).process();
      if (process == nullptr || cluster_.process(member) == nullptr) return;
      const env::Lane files = cluster_.process(member)->OfKind(objects::kStoreName).lane();
      // The gateway's loops are the last.
      const std::span all(process->loops());
      const size_t gateways = std::min(NodeOptionsOf(member).loops, all.size());
      const std::span loops = random_.Chance(0.8) ? all.last(gateways) : all.subspan(files, 1);
      if (loops.front()->stopped()) return;
      for (env::sim::Process* loop : loops) loop->StallFor(length);
      ++counts_["hangs"];
    });
  }

  void EndBackup(const Records& records) {
    if (!records.state.holds().empty()) Propose(HoldCommand(0));
    if (records.state.cluster() == 0) Propose(objects::ResumeCommand(cluster_id_));
  }

  void AfterFaults() override {
    if (!BreakLink() || !ProgressPhase() || !QuittingPhase()) return;
    history_.Check(violations_);
    if (violations_.empty() && AwaitRest(std::bind_front(&S3Run::EndBackup, this))) CheckEvents();
  }

  void CheckEvents() {
    const auto posted = [this](const Records& records) {
      EndBackup(records);
      return Subscriber::HasGotAll(store().store());
    };
    if (UntilRecords(patience(), posted) || Stalls("liveness", "events are not posted"))
      static_cast<const Subscriber&>(*errands_.front()).Check();
  }

  bool ProgressPhase() {
    for (std::optional<Client>& client : clients_) client->Stop();
    for (const std::unique_ptr<Errand>& errand : errands_) errand->Stop();
    const auto idle = [this](const Records&) {
      return std::ranges::all_of(clients_, [](const auto& client) { return client->idle(); }) &&
             std::ranges::all_of(errands_, [](const auto& errand) { return errand->idle(); });
    };
    if (!UntilRecords(patience(), idle))
      return Stalls("liveness", "a client does not come to an end");
    Client& surveyor = *clients_.front();
    world_.hosts()[cluster_.size()]->process()->Post([&surveyor] { surveyor.Survey(); });
    return UntilRecords(patience(), idle) ||
           Stalls("liveness", "without faults, " + surveyor.trouble());
  }

  bool QuittingPhase() {
    AddErrand<Quitter>("q", Quitter::Stall([this](size_t member, env::Duration time) {
                         const env::sim::Process* process = cluster_.host(member).process();
                         if (process == nullptr) return;
                         for (env::sim::Process* loop : process->loops()) loop->StallFor(time);
                       }));
    const auto idle = [this](const Records&) { return errands_.back() && errands_.back()->idle(); };
    return UntilRecords(patience(), idle) ||
           Stalls("liveness", "no put passes a member that stands still");
  }

  const Settings settings_;
  KeyHistory history_;
  std::deque<std::optional<Client>> clients_;
  std::deque<std::unique_ptr<Errand>> errands_;
  env::Time next_hang_{};
};

}  // namespace

RunResult RunS3(const RunOptions& options, const Settings& settings, bool log) {
  return S3Run(options, settings).Go(log);
}

}  // namespace cairn::sim::bucket
