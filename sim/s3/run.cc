#include "sim/s3/run.h"

#include <fmt/format.h>

#include <chrono>
#include <deque>
#include <functional>

#include "sim/cluster.h"
#include "sim/nemesis.h"
#include "sim/s3/client.h"
#include "sim/s3/inspector.h"
#include "src/env/sim/loops.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/reads.h"
#include "src/services/s3/wiring/hosted_gateway.h"

namespace cairn::sim::bucket {
namespace {

using env::milliseconds;
using env::seconds;

constexpr env::Duration kLookInterval = milliseconds(150);
constexpr std::chrono::seconds kSessionTtl{2};

std::string SetUpCommand() {
  catalogpb::Batch batch;
  catalogpb::Write& add = *batch.add_writes();
  add.mutable_caller()->set_is_operator(true);
  add.mutable_add_access_key()->set_id(std::string(kAccessKey));
  add.mutable_add_access_key()->set_secret(std::string(kSecret));
  add.mutable_add_access_key()->set_name("sim");
  add.mutable_add_access_key()->set_account("sim");
  catalogpb::Write& create = *batch.add_writes();
  create.mutable_caller()->set_access_key(std::string(kAccessKey));
  create.set_bucket(std::string(kBucket));
  create.set_create_bucket(true);
  return objects::EncodeBatch(batch);
}

std::string HoldCommand(int64_t until_ms) {
  pb::LedgerCommand command;
  command.mutable_hold()->set_id(1);
  command.mutable_hold()->set_until_ms(until_ms);
  return objects::EncodeCommand(command);
}

class S3Run {
 public:
  S3Run(const RunOptions& options, const Settings& settings)
      : options_(options), settings_(settings), world_(options.seed, options.world) {
    const auto adjust = [](size_t i, member::MemberOptions& member) {
      member.name = "m" + std::to_string(i);
      objects::AddStoreKind(member);
    };
    const auto whole = [this](size_t i) {
      member::GroupMember* copy = cluster_.member(i, group_);
      return copy != nullptr && copy->whole();
    };
    cluster_.SetExtension({adjust, std::bind_front(&S3Run::Serve, this), whole});
  }
  ~S3Run() {
    for (size_t i = cluster_.size(); i < world_.hosts().size(); ++i) {
      world_.hosts()[i]->Kill(env::sim::CrashKind::kProcess);
    }
  }

  const env::sim::World& world() const { return world_; }

  RunResult Go() {
    if (Start() && FaultsPhase() && ProgressPhase()) {
      history_.Check(violations_);
      if (violations_.empty()) RestPhase();
    }
    RunResult result = ResultOf(world_, cluster_, nemesis_, violations_);
    result.counts = counts_;
    result.summary =
        fmt::format("{} s, {} events", result.virtual_time / seconds(1), result.events);
    for (const auto& [name, count] : counts_) result.summary += fmt::format(", {} {}", count, name);
    result.summary += "; " + nemesis_.Summary();
    return result;
  }

 private:
  // The times are so short that faults outlast them.
  objects::NodeOptions NodeOptionsOf(size_t i) const {
    const std::string name = "m" + std::to_string(i);
    objects::NodeOptions o{.self = cluster_.id(i),
                           .name = name,
                           .disks = {"/disk"},
                           .mounts_folder = "/data/mounts",
                           .open_files = 4,
                           .listen = {env::Address{name + ":2390"}}};
    if (i == 0) o.disks.emplace_back("/second-disk");
    o.port.memory_bytes = settings_.memory_bytes;
    o.port.seal_after = settings_.seal_after;
    o.port.stall = std::max<env::Duration>(milliseconds(300), options_.election);
    o.session.ttl = kSessionTtl;
    o.session.keep_alive = milliseconds(400);
    o.manager = {.trash_time = settings_.trash_time,
                 .repair_after = settings_.repair_after,
                 .away_after = milliseconds(800),
                 .tick = milliseconds(150)};
    return o;
  }

  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    env::sim::SimLoops loops(process);
    s3::HostedGatewayOptions options{.node = NodeOptionsOf(i), .listen = {GatewayOf(i)}};
    options.gateway.pin_after = settings_.trash_time / 2;
    return *s3::HostedGateway::Make(loops, host, std::move(options));
  }

  env::Duration Patience() const { return 40 * options_.election + seconds(40); }

  // Calls `done` only now and then, with the records if some member has all of them.
  bool Until(env::Duration bound, absl::FunctionRef<bool(const Records&)> done) {
    for (const env::Time end = world_.now() + bound; world_.now() < end && violations_.empty();) {
      world_.RunUntil(world_.now() + kLookInterval, [this] { return !violations_.empty(); });
      std::optional<size_t> member;
      world_.RunUntil(world_.now() + kLookInterval,
                      [&] { return (member = CaughtUp()).has_value(); });
      if (!member || !violations_.empty()) continue;
      current_ = *member;
      env::sim::Process& process = *cluster_.host(current_).process();
      process.SetInspecting(true);
      const std::optional<Records> records = ReadRecords(store().store(), cluster_id_);
      process.SetInspecting(false);
      if (!records || records->state.store_id() == 0) continue;
      inspector_.Check(*records);
      if (violations_.empty() && done(*records)) return true;
    }
    return false;
  }
  // Returns false.
  bool Stalls(std::string_view checker, const std::string& what) {
    if (violations_.empty()) violations_.Report(checker, what);
    return false;
  }

  std::optional<size_t> CaughtUp() {
    if (group_ == kFirstGroup && cluster_.member(0) != nullptr) {
      group_ = cluster_.process(0)->OpenGroups().back()->id();
    }
    for (size_t i = 0; group_ != kFirstGroup && i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, group_);
      if (copy == nullptr || cluster_.host(i).process() == nullptr || !copy->serves()) continue;
      if (copy->store().applied().index.value ==
          cluster_.checks(group_).committed().entries().size())
        return i;
    }
    return std::nullopt;
  }
  member::GroupMember& store() { return *cluster_.member(current_, group_); }

  // As an operator would. The records show the outcome.
  void Propose(std::string command) {
    env::sim::Process& process = *cluster_.host(current_).process();
    process.Post([this, &process, i = current_, bytes = std::move(command)] {
      member::GroupMember* copy = cluster_.member(i, group_);
      if (copy == nullptr) return;
      copy->replica().Propose(bytes, process.Now() + seconds(2), [](const Result<std::string>&) {});
    });
  }

  bool Start() {
    for (size_t i = 0; i < options_.members; ++i) cluster_.Start(i);
    const auto ready = [this](const Records& records) {
      cluster_id_ = ClusterId(records.state.cluster());
      catalogpb::Read read;
      read.mutable_caller()->set_access_key(std::string(kAccessKey));
      read.set_bucket(std::string(kBucket));
      read.set_get_bucket(true);
      if (objects::ReadAtOnce(store().store(), read)->outcome() == catalogpb::OK) {
        return records.disks.size() == options_.members + 1;
      }
      Propose(SetUpCommand());
      return false;
    };
    return Until(Patience(), ready) || Stalls("liveness", "the store or a disk does not come up");
  }

  bool FaultsPhase() {
    for (size_t n = 0; n < options_.clients; ++n) {
      std::optional<Client>& client = clients_.emplace_back();
      world_.AddHost("c" + std::to_string(n)).Start([this, &client](env::sim::Process& process) {
        process.OnDeath([&client] { client.reset(); });
        const Client::Setting setting{options_,
                                      history_,
                                      violations_,
                                      counts_,
                                      settings_.hang_in == "copies",
                                      std::bind_front(&S3Run::MaybeHang, this)};
        client.emplace(process, setting).Work();
      });
    }
    nemesis_.Start();
    Until(options_.safety_phase, [this](const Records& records) {
      Disturb(records);
      return false;
    });
    return violations_.empty();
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
    const env::Duration outlasted = kind == "copies" ? settings_.trash_time : kSessionTtl;
    const env::Duration length = outlasted + milliseconds(random_.Between(700, 1500));
    next_hang_ = world_.now() + length + env::sim::Upto(random_, milliseconds(500));
    world_.After(delay, [this, member, length] {
      const env::sim::Process* process = cluster_.host(member).process();
      if (process == nullptr) return;
      // The gateway's loop is the last.
      env::sim::Process& loop =
          *(random_.Chance(0.8) ? process->loops().back() : process->loops().front());
      if (loop.stopped()) return;
      loop.StallFor(length);
      ++counts_["hangs"];
    });
  }

  void EndBackup(const Records& records) {
    if (!records.state.holds().empty()) Propose(HoldCommand(0));
    if (records.state.cluster() == 0) Propose(objects::ResumeCommand(cluster_id_));
  }

  bool ProgressPhase() {
    nemesis_.Heal();
    for (std::optional<Client>& client : clients_) client->Stop();
    const auto idle = [this](const Records&) {
      return std::ranges::all_of(clients_, [](const auto& client) { return client->idle(); });
    };
    if (!Until(Patience(), idle)) return Stalls("liveness", "a client does not come to an end");
    Client& surveyor = *clients_.front();
    world_.hosts()[cluster_.size()]->process()->Post([&surveyor] { surveyor.Survey(); });
    return Until(Patience(), idle) || Stalls("liveness", "without faults, " + surveyor.trouble());
  }

  void RestPhase() {
    std::string unfinished = "no member has all records";
    const auto finished = [&](const Records& records) {
      EndBackup(records);
      unfinished = inspector_.Unfinished(records);
      return unfinished.empty();
    };
    if (!Until(Patience(), finished)) Stalls("rest", unfinished);
  }

  const RunOptions& options_;
  const Settings settings_;
  Counts counts_{{"appends", 0}, {"backups", 0},        {"completed uploads", 0},
                 {"copies", 0},  {"damaged copies", 0}, {"emptied disks", 0},
                 {"gets", 0},    {"further pages", 0},  {"conditional puts", 0},
                 {"holes", 0},   {"repairs", 0},        {"hangs", 0}};
  Violations violations_;
  KeyHistory history_;
  std::deque<std::optional<Client>> clients_;
  env::sim::World world_;
  Random random_ = world_.random().Fork();
  Cluster cluster_{world_, options_, violations_};
  Nemesis nemesis_{world_, cluster_, options_};
  Inspector inspector_{world_, violations_, counts_};
  GroupId group_ = kFirstGroup;  // that of the store, once it is made
  ClusterId cluster_id_;
  size_t current_ = 0;  // the member whose records were read last
  env::Time next_hang_{};
};

}  // namespace

RunResult RunS3(const RunOptions& options, const Settings& settings, bool log) {
  return RunWithLog<S3Run>(options, log, settings);
}

}  // namespace cairn::sim::bucket
