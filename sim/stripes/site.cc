#include "sim/stripes/site.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/apply/context.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/routine.h"
#include "src/env/sim/process.h"
#include "src/objects/chain/new_extents.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/disk/disk.h"
#include "src/objects/ledger/invariants.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/records.h"
#include "src/objects/manager/manager.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::sim::stripes {
namespace {

using env::milliseconds;
using objects::ExtentId;

// Runs `begin` in the process, and waits for what it gives to its callback.
template <class T>
T Await(env::sim::Host& host, auto begin) {
  std::optional<T> result;
  host.process()->Post([&] { begin([&result](T value) { result.emplace(std::move(value)); }); });
  env::sim::World& world = host.world();
  CHECK(world.RunUntil(world.now() + env::seconds(300), [&] { return result.has_value(); }),
        "a call never ends");
  return *std::move(result);
}

env::sim::Process& Restart(env::sim::Host& host) {
  host.Kill(env::sim::CrashKind::kPower);
  host.world().RunFor(milliseconds(1));
  return host.Start([](env::sim::Process&) {});
}

}  // namespace

objects::PortKey SiteKey() { return {kSiteCluster, 1, "secret"}; }

struct Site::Machine {
  Machine(const env::Env& env, size_t memory_bytes)
      : port{env.executor, env.network, {.memory_bytes = memory_bytes}, SiteKey()} {}

  objects::Port port;
  std::vector<std::unique_ptr<objects::Disk>> disks;
  objects::DataNode node{port};
};

struct Site::Leader final : objects::LedgerClient {
  Leader(Site& owner, const env::Env& env)
      : site(owner),
        port{env.executor, env.network, {}, SiteKey()},
        store(*mvcc::Store::Open(
            env.executor, *mvcc::tables::Open(env.files, "/store" + std::to_string(++site.starts_)),
            {})) {
    for (const std::string& command : std::exchange(site.log_, {})) (void)Apply(command);
    const auto propose = [this](std::string command, objects::Manager::Applied done) {
      Later([this, bytes = std::move(command), then = std::move(done)]() mutable {
        then(Apply(bytes));
      });
    };
    const auto catch_up = [this](absl::AnyInvocable<void(Status)> done) {
      Later([then = std::move(done)]() mutable { then(OkStatus()); });
    };
    const auto always = [](auto...) { return true; };
    manager.emplace(
        objects::Manager::Parts{env.executor, *store, *nodes, kSiteCluster, always, propose,
                                catch_up, always, clock},
        objects::ManagerOptions{.trash_time = milliseconds(100),
                                .repair_after = env::seconds(2),
                                .away_after = milliseconds(800),
                                .tick = milliseconds(150),
                                .scrub_interval = env::seconds(site.shape_.scrubs ? 20 : 0),
                                .failing_faults = 1000,
                                .sweep_interval = env::seconds(3)});
  }

  void Later(env::Task task) {
    env::Executor& executor = port.executor;
    executor.Schedule(executor.Now() + env::sim::Upto(executor.random(), milliseconds(20)),
                      std::move(task));
  }

  Result<std::string> Apply(const std::string& command) {
    site.log_.push_back(command);
    apply::Context context(*store, {Term(1), store->applied().index.Next()}, kSiteCluster,
                           NodeId(1), true, 1000, 1 << 20, stats);
    Result<std::string> reply =
        ledger->Apply(context, objects::kLedgerCommand, std::string_view(command).substr(1));
    CHECK(context.store_failure.ok());
    context.txn().Commit();
    audit.Follow(*store);
    if (manager) {  // earlier commands are replayed, and were checked before
      objects::CheckLedgerInvariants(audit, objects::ReadLedgerState(*store), lessor, {});
      CHECK(audit.broken().empty(), "the ledger breaks the rule: " + audit.broken());
    }
    return reply;
  }

  void Create(objects::ExtentWish, objects::Done<objects::Chain> done) override {
    pb::LedgerCommand command;
    command.mutable_create_extent()->set_session(site.session_);
    command.mutable_create_extent()->set_handle(++site.last_handle_);
    command.mutable_create_extent()->set_random(port.executor.random().Next());
    Locate({site.Apply(command).extent(), command.create_extent().random()}, std::move(done));
  }
  void Seal(ExtentId, uint32_t) override {}
  void Release(ExtentId) override {}
  void Locate(ExtentId extent, objects::Done<objects::Chain> done) override {
    objects::Chain chain{extent, {}};
    for (const pb::Copy& copy : objects::ReadableCopies(site.extents()[extent.number]))
      chain.places.push_back(objects::PlaceOf(copy, site.nodes()));
    Later([chain, then = std::move(done)]() mutable { then(chain); });
  }
  void ReportDamage(objects::CopyId copy, objects::DiskId disk, objects::BlockRange) override {
    site.Apply(objects::DamageCommand(copy, disk));
  }

  env::Routine<> ReadForEver(std::function<objects::Slice()> next) const {
    for (;;) {
      const auto download = reader->BeginDownload({next()});
      for (bool more = true; more;) {
        const env::Future<Result<std::vector<SharedBytes>>> answer;
        download->Next(answer.Setter());
        const Result<std::vector<SharedBytes>> pieces = co_await answer;
        CHECK(pieces.ok(), pieces.status().message());
        more = !pieces->empty();
      }
    }
  }

  Site& site;
  objects::Port port;
  std::unique_ptr<mvcc::Store> store;
  apply::Stats stats;
  mvcc::Audit audit;
  lease::Lessor lessor{*store};
  std::unique_ptr<objects::Ledger> ledger = *objects::Ledger::Open(*store, lessor);
  membership::MajorityClock clock{port.executor};
  std::unique_ptr<objects::NodeClient> nodes = objects::NewNodeClient(port);
  std::unique_ptr<objects::Extents> reader = objects::NewExtents(port, *this, nullptr);
  std::optional<objects::Manager> manager;
  env::RoutineSet<size_t> readers;
};

Site::Site(uint64_t seed, Shape shape) : shape_(shape), machines_(shape.machines), world_(seed) {
  for (size_t i = 0; i <= shape.machines; ++i) world_.AddHost("m" + std::to_string(i));
  StartManager(0);
  pb::LedgerCommand command;
  command.mutable_start()->set_store_id(SiteKey().store);
  command.mutable_start()->set_secret(SiteKey().secret);
  command.mutable_start()->set_cluster(kSiteCluster.value);
  Apply(command);
  command.set_refuse_twins(true);
  Apply(command);
  command.set_share_machines(true);
  Apply(command);
  command.mutable_open_session()->set_ttl_seconds(10);
  session_ = Apply(command).session();
  for (size_t i = 0; i < shape.machines; ++i) StartMachine(i, {});
}

Site::~Site() = default;

void Site::StartManager(size_t entries) {
  env::sim::Process& process = Restart(machine(shape_.machines));
  process.OnDeath([this] { leader_.reset(); });
  log_.resize(entries);
  leader_ = std::make_unique<Leader>(*this, process.env());
}

void Site::StartMachine(size_t i, const std::set<size_t>& absent_disks) {
  if (absent_disks.size() == shape_.disks) return machine(i).Kill(env::sim::CrashKind::kPower);
  env::sim::Process& process = Restart(machine(i));
  process.OnDeath([this, i] { machines_[i].reset(); });
  Machine& started =
      *(machines_[i] = std::make_unique<Machine>(process.env(), shape_.memory_bytes));
  pb::LedgerCommand command;
  pb::NodeRecord& node = *command.mutable_register_node();
  node.set_name(machine(i).name());
  node.set_zone("z" + std::to_string(i % shape_.zones));
  node.set_address(node.name() + ":1");
  node.set_disk_copies(objects::kMaxCopies);
  for (size_t n = 0; n < shape_.disks; ++n) {
    if (absent_disks.contains(n)) continue;
    objects::DiskOptions options;
    options.path = DiskPath(n);
    options.store_id = SiteKey().store;
    objects::Disk& disk = *started.disks.emplace_back(objects::NewDisk(process.env(), options));
    CHECK(Await<Status>(machine(i), [&](auto done) { disk.Open(done); }).ok());
    started.node.AddDisk(disk);
    pb::DiskRecord& record = *node.add_disks();
    record.set_id(disk.id().value);
    record.set_path(disk.path());
  }
  CHECK(started.node.Listen({node.address()}).ok());
  Apply(command);
}

Result<pb::LedgerReply> Site::Try(const pb::LedgerCommand& command) {
  return objects::DecodeLedgerReply(leader_->Apply(objects::EncodeCommand(command)));
}

pb::LedgerState Site::state() const { return objects::ReadLedgerState(*leader_->store); }
objects::NodeRecords Site::nodes() const { return objects::ReadNodes(*leader_->store); }

std::map<uint64_t, pb::ExtentRecord> Site::extents() const {
  std::map<uint64_t, pb::ExtentRecord> all;
  const auto note = [&](const mvcc::KeyValue& kv) {
    CHECK(objects::ParseRecord(kv.value, &all[objects::LedgerKey::LastNumber(kv.key)]));
  };
  CHECK(leader_->store->Range({.keys = {"Le", "Lf"}}, note).ok());
  return all;
}

uint64_t Site::syncs() const {
  uint64_t sum = 0;
  for (const auto& running : machines_) {
    for (const auto& disk : running->disks) sum += running->node.disks().Find(disk->id())->syncs();
  }
  return sum;
}

Result<std::vector<objects::Slice>> Site::Write(const std::string& bytes) {
  const auto writer = objects::NewExtents(leader_->port, *leader_, nullptr);
  std::unique_ptr<objects::Upload> upload;
  return Await<Result<std::vector<objects::Slice>>>(machine(shape_.machines), [&](auto done) {
    upload = writer->BeginUpload(bytes.size());
    upload->Write(bytes, nullptr);
    upload->Finish(done);
  });
}

void Site::ReleaseAll() {
  pb::LedgerCommand command;
  command.mutable_release()->set_session(session_);
  while (released_ < last_handle_) command.mutable_release()->add_handles(++released_);
  Apply(command);
}

Result<std::string> Site::Read(const objects::Slice& slice) {
  const auto download = leader_->reader->BeginDownload({slice});
  for (std::string bytes;;) {
    const auto pieces = Await<Result<std::vector<SharedBytes>>>(
        machine(shape_.machines), [&](auto done) { download->Next(done); });
    if (!pieces.ok()) return pieces.status();
    if (pieces->empty()) return bytes;
    for (const SharedBytes& piece : *pieces) bytes += piece.view();
  }
}

void Site::KeepReading(std::function<objects::Slice()> next) {
  machine(shape_.machines).process()->Post([leader = leader_.get(), choose = std::move(next)] {
    leader->readers.Start(leader->readers.size(), leader->ReadForEver(choose));
  });
}

uint64_t Site::downloaded_bytes() const { return leader_->port.counters.downloaded_bytes; }
uint64_t Site::second_reads() const { return leader_->port.counters.second_reads; }

RunResult Site::EndRun(const std::vector<Violation>& violations, const Counts& counts) {
  RunResult result;
  result.violations = violations;
  result.hash = world_.hash();
  result.events = world_.events();
  result.virtual_time = world_.now().since_start;
  result.counts = counts;
  result.summary = fmt::format("{} events", result.events);
  for (const auto& [name, count] : counts) result.summary += fmt::format(", {} {}", count, name);
  log::SetSink(nullptr, log::Level::kWarn);
  return result;
}

}  // namespace cairn::sim::stripes
