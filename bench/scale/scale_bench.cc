// Measures whether the metadata of objects costs more in a large cluster. The store `files`, its
// state machine and the manager are those that ship, on real files. There is no Raft and no HTTP,
// whose costs do not depend on the size, and the disks are lists of names.
//
// The caches hold the tables' indexes and little else, as with a billion objects. Times are the CPU
// of the store's loop. It measures one cluster, and then three that are larger in one way each.
#include <absl/strings/numbers.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/apply/context.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/env/posix/real_env.h"
#include "src/env/routine.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/machine.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/client/inspections.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/manager/figures.h"
#include "src/objects/manager/manager.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::objects {
namespace {

constexpr ClusterId kCluster{1};
constexpr uint64_t kDisksOfAMachine = 12, kDiskBytes = uint64_t{20} << 40;
constexpr uint64_t kPutsAtOnce = 100, kRequests = 10'000;

struct Shape {
  uint64_t objects = 500'000, per_extent = 100, disks = 60;
  // Of keys, values and blocks, each. If more fitted, only the smaller cluster would gain by it.
  uint64_t cache_kib = 128;
};

// Microseconds of CPU, but for the bytes.
struct Costs {
  double put = 0, put_in_all = 0, get = 0, remove = 0, sweep = 0, start = 0, reboot = 0;
  double object_bytes = 0, reboot_log_bytes = 0;
};

double CpuMicros(clockid_t clock = CLOCK_THREAD_CPUTIME_ID) {
  timespec now{};
  clock_gettime(clock, &now);
  return 1e6 * static_cast<double>(now.tv_sec) + 1e-3 * static_cast<double>(now.tv_nsec);
}

double Each(double sum, uint64_t count) {
  return sum / static_cast<double>(std::max<uint64_t>(count, 1));
}

std::string MachineOf(uint64_t disk) {
  return fmt::format("m{:04}", (disk - 1) / kDisksOfAMachine);
}

// Neighbours in time are far apart in the bucket.
std::string KeyOf(uint64_t object) {
  return fmt::format("photos/{:016x}", object * 0x9e3779b97f4a7c15);
}

class Disks final : public NodeClient {
 public:
  explicit Disks(env::Executor& executor) : executor_(executor) {}

  void Report(const env::Address& node, Answer<NodeReport> done) override {
    NodeReport report;
    for (const uint64_t disk : machines[node.text]) {
      if (node.text != stopped)
        report.disks.push_back({DiskId(disk), kDiskBytes, kDiskBytes, {}, {}});
    }
    Give(std::move(report), std::move(done));
  }
  void List(const env::Address&, DiskId disk, CopyId after,
            Answer<std::vector<CopyId>> done) override {
    const std::set<CopyId>& all = files[disk.value];
    std::vector<CopyId> page;
    for (auto at = all.upper_bound(after); at != all.end() && page.size() < kListPage; ++at)
      page.push_back(*at);
    Give(std::move(page), std::move(done));
  }
  void Punch(ExtentId, const Place&, std::vector<BlockRange>, Confirm done) override {
    Give(OkStatus(), std::move(done));
  }
  void Delete(ExtentId extent, const Place& place, Confirm done) override {
    files[place.disk.value].erase({extent, place.generation});
    Give(OkStatus(), std::move(done));
  }
  void Make(MakeOrder order, absl::AnyInvocable<void(MakeOutcome)> done) override {
    for (const Place& to : order.to) files[to.disk.value].insert({order.extent, to.generation});
    Give(MakeOutcome(), std::move(done));
  }
  void Verify(ExtentId, const Place&, std::vector<BlockRange>,
              Answer<std::vector<BlockRange>> done) override {
    Give(std::vector<BlockRange>(), std::move(done));
  }

  std::map<std::string, std::vector<uint64_t>> machines;
  std::map<uint64_t, std::set<CopyId>> files;
  std::string stopped;

 private:
  void Give(auto answer, auto done) {
    executor_.Post(
        [value = std::move(answer), then = std::move(done)]() mutable { then(std::move(value)); });
  }

  env::Executor& executor_;
};

class Run {
 public:
  Run(env::Env env, std::string folder, Shape shape)
      : env_(env), folder_(std::move(folder)), shape_(shape) {}

  env::Routine<Costs> Measure() {
    Open();
    Begin();
    co_await Load();
    StartManager(std::chrono::hours(24));
    co_await Rest();  // it evens the disks out
    manager_.reset();
    co_await Restart();
    Get();  // it reads the indexes
    const double began = CpuMicros();
    Get();
    costs_.get = Each(CpuMicros() - began, kRequests);
    StartManager(std::chrono::hours(24));
    co_await Rest();
    // The mover may only have paused. Its work would count as that of the reboot.
    for (uint64_t moved = UINT64_MAX; moved != ReadLedgerState(*store_).moved_copies();) {
      moved = ReadLedgerState(*store_).moved_copies();
      co_await Reboot();
    }
    co_await Delete();
    co_await Sweep();
    manager_.reset();
    co_await Rest();
    co_return costs_;
  }

 private:
  void Open() {
    const size_t cache = shape_.cache_kib << 10;
    const mvcc::tables::Options tables{.table_cache =
                                           mvcc::tables::NewTableCache(cache, 512, 1 << 30)};
    store_ =
        mvcc::Store::Open(env_.executor, mvcc::tables::Open(env_.files, folder_, tables).value(),
                          {.key_table_bytes = cache, .value_cache_bytes = cache})
            .value();
    CHECK(lessor_.emplace(*store_).Load().ok());
    machine_ = NewMachine(*store_, *lessor_, alarms_.emplace(*store_)).value();
  }

  Result<std::string> Apply(std::string_view command) {
    log_bytes_ += command.size();
    apply::Context context(*store_, {Term(1), store_->applied().index.Next()}, kCluster, NodeId(1),
                           true, 1000, 1 << 20, stats_);
    Result<std::string> reply = machine_->Apply(
        context, command::Kind{static_cast<uint8_t>(command[0])}, command.substr(1));
    CHECK(context.store_failure.ok() && context.rest == nullptr);
    context.txn().Commit();
    return reply;
  }
  pb::LedgerReply Order(const pb::LedgerCommand& command) {
    return DecodeLedgerReply(Apply(EncodeCommand(command))).value();
  }
  catalogpb::Write& AddWrite() {
    catalogpb::Write& write = *batch_.add_writes();
    write.mutable_caller()->set_access_key("key");
    write.set_bucket("bucket");
    return write;
  }
  void ApplyWrites() {
    catalogpb::BatchReply all;
    CHECK(ParseRecord(Apply(EncodeBatch(batch_)).value(), &all));
    for (const auto& reply : all.replies()) CHECK(reply.outcome() == catalogpb::OK);
    batch_.clear_writes();
  }
  void Compact() {
    mvcc::WriteTxn& txn = store_->Begin({Term(1), store_->applied().index.Next()});
    (void)txn.Compact(store_->revision());
    txn.Commit();
  }

  void Register(const std::string& machine) {
    pb::LedgerCommand command;
    pb::NodeRecord& node = *command.mutable_register_node();
    node.set_name(machine);
    node.set_address(machine);
    for (const uint64_t id : disks_.machines[machine]) {
      pb::DiskRecord& disk = *node.add_disks();
      disk.set_id(id);
      disk.set_path(fmt::format("/srv/disk{}", id));
      disk.set_total_bytes(kDiskBytes);
      disk.set_free_bytes(kDiskBytes);
    }
    Order(command);
  }

  void Begin() {
    pb::LedgerCommand command;
    command.mutable_start()->set_store_id(1);
    command.mutable_start()->set_secret("secret");
    command.mutable_start()->set_cluster(kCluster.value);
    Order(command);
    command.set_share_machines(true);
    Order(command);
    for (uint64_t disk = 1; disk <= shape_.disks; ++disk)
      disks_.machines[MachineOf(disk)].push_back(disk);
    for (const auto& machine : disks_.machines) Register(machine.first);
    command.mutable_open_session()->set_ttl_seconds(10);
    batch_.set_session(Order(command).session());
    batch_.set_time(env_.executor.UnixNanos() / 1'000'000);
    catalogpb::Write& write = *batch_.add_writes();
    write.mutable_caller()->set_is_operator(true);
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id("key");
    key.set_name("name");
    key.set_secret("secret");
    key.set_account("account");
    AddWrite().set_create_bucket(true);
    ApplyWrites();
  }

  // Each object takes one block.
  void FillExtent(uint64_t first, uint64_t count) {
    pb::LedgerCommand command;
    pb::LedgerCommand::CreateExtent& create = *command.mutable_create_extent();
    create.set_session(batch_.session());
    create.set_handle(first + 1);
    create.set_random(random_.Next());
    const pb::LedgerReply made = Order(command);
    const ExtentId extent{made.extent(), create.random()};
    for (const auto& place : made.chain()) disks_.files[place.disk()].insert({extent, 1});
    for (uint32_t i = 0; i < count; ++i) {
      catalogpb::Write& write = AddWrite();
      write.set_key(KeyOf(first + i));
      write.mutable_put()->set_etag(fmt::format("{:016x}{:016x}", random_.Next(), random_.Next()));
      SetSlice({extent, i * kBlockDataBytes, kBlockDataBytes},
               write.mutable_put()->mutable_body()->add_slices());
      if ((i + 1) % kPutsAtOnce == 0 || i + 1 == count) ApplyWrites();
    }
    command.mutable_seal()->set_session(batch_.session());
    command.mutable_seal()->set_extent(extent.number);
    command.mutable_seal()->set_blocks(static_cast<uint32_t>(count));
    Order(command);
    command.mutable_release()->set_session(batch_.session());
    command.mutable_release()->add_handles(first + 1);
    Order(command);
    // As the collector would, which finds nothing dead.
    pb::LedgerCommand::Collected::Item& item = *command.mutable_collected()->add_items();
    item.set_extent(extent.number);
    item.set_queued(1);
    item.set_live_blocks(static_cast<uint32_t>(count));
    for (const auto& place : made.chain()) {
      pb::Copy& copy = *item.add_confirmed();
      copy.set_disk(place.disk());
      copy.set_generation(1);
    }
    Order(command);
  }

  env::Routine<> Load() {
    const double began = CpuMicros(), all_began = CpuMicros(CLOCK_PROCESS_CPUTIME_ID);
    for (uint64_t first = 0; first < shape_.objects; first += shape_.per_extent) {
      FillExtent(first, std::min(shape_.per_extent, shape_.objects - first));
      if (first % 100'000 < shape_.per_extent) Compact();
      co_await env::NextTurn(env_.executor);
      while (store_->overloaded()) co_await env::Sleep(env_.executor, env::milliseconds(10));
    }
    Compact();
    store_->Flush();
    co_await Rest();
    costs_.put = Each(CpuMicros() - began, shape_.objects);
    costs_.put_in_all = Each(CpuMicros(CLOCK_PROCESS_CPUTIME_ID) - all_began, shape_.objects);
    costs_.object_bytes = Each(static_cast<double>(store_->stats().files_bytes), shape_.objects);
  }

  // Until the log stands still, and the workers too.
  env::Routine<> Rest() {
    const auto workers = [] { return CpuMicros(CLOCK_PROCESS_CPUTIME_ID) - CpuMicros(); };
    for (bool busy = true; busy;) {
      const uint64_t log_bytes = log_bytes_;
      const double worked = workers();
      co_await env::Sleep(env_.executor, env::seconds(2));
      busy = log_bytes_ != log_bytes || workers() > worked + 5000;
    }
  }
  env::Routine<> Until(std::function<bool()> done) {
    while (!done()) co_await env::Sleep(env_.executor, env::milliseconds(100));
  }

  env::Routine<> Restart() {
    store_->Flush();
    const auto flushed = [this] { return store_->durable() == store_->applied(); };
    co_await Until(flushed);
    machine_.reset();
    alarms_.reset();
    lessor_.reset();
    store_.reset();
    const double began = CpuMicros();
    Open();
    costs_.start = CpuMicros() - began;
    co_await Rest();
  }

  void StartManager(env::Duration sweep_interval) {
    const auto propose = [this](std::string command, Manager::Applied done) {
      env_.executor.Post([this, bytes = std::move(command), then = std::move(done)]() mutable {
        then(Apply(bytes));
      });
    };
    const auto catch_up = [this](absl::AnyInvocable<void(Status)> done) {
      env_.executor.Post([then = std::move(done)]() mutable { then(OkStatus()); });
    };
    const auto always = [](auto...) { return true; };
    manager_.emplace(Manager::Parts{env_.executor, *store_, disks_, kCluster, always, propose,
                                    catch_up, always, clock_},
                     ManagerOptions{.trash_time = {},
                                    .away_after = env::seconds(1),
                                    .scrub_interval = {},
                                    .sweep_interval = sweep_interval});
  }

  // The reads that a member serves for a GET, if the gateway does not know the extent yet.
  void Get() {
    catalogpb::Read read;
    read.mutable_caller()->set_access_key("key");
    read.set_bucket("bucket");
    read.mutable_get();
    for (uint64_t i = 0; i < kRequests; ++i) {
      read.set_key(KeyOf(random_.Below(shape_.objects)));
      const ExtentId extent = SliceOf(ReadAtOnce(*store_, read).value().slices(0)).extent;
      CHECK(AnswerInspection(*store_, EncodeInspection(Inspection::kLocate, {&extent, 1})).ok());
    }
  }

  // With the purge of the trash, and the collections that it causes.
  env::Routine<> Delete() {
    const double began = CpuMicros();
    for (uint64_t i = 0; i < kRequests; ++i) {
      AddWrite().mutable_delete_objects()->add_targets()->set_key(
          KeyOf(random_.Below(shape_.objects)));
      ApplyWrites();
    }
    const auto freed = [this] {
      const pb::LedgerState state = ReadLedgerState(*store_);
      return state.trash_begin() == state.trash_end() && state.queued_extents() == 0;
    };
    co_await Until(freed);
    costs_.remove = Each(CpuMicros() - began, kRequests);
  }

  env::Routine<> Sweep() {
    const LedgerKey from = LedgerKey::Unswept(0), to = LedgerKey::Unswept(UINT64_MAX);
    const mvcc::RangeSpec range{.keys = {from.view(), to.view()}, .count_only = true};
    const int64_t extents = store_->Range(range, [](const auto&) {}).value().count;
    const double began = CpuMicros();
    StartManager({});
    co_await Rest();
    costs_.sweep = extents > 0 ? Each(CpuMicros() - began, extents) : 0;
  }

  // A machine stops, counts as away, and starts again.
  env::Routine<> Reboot() {
    const double began = CpuMicros();
    const uint64_t log_bytes = log_bytes_;
    const auto is_counted = [this] {
      const Figures figures = ReadFigures(*store_, kCluster);
      return !figures.counting && (figures.missing_copies > 0) == !disks_.stopped.empty();
    };
    disks_.stopped = MachineOf(1);
    co_await Until(is_counted);
    Register(std::exchange(disks_.stopped, ""));
    co_await Until(is_counted);
    costs_.reboot = CpuMicros() - began;
    costs_.reboot_log_bytes = static_cast<double>(log_bytes_ - log_bytes);
    co_await Rest();
  }

  const env::Env env_;
  const std::string folder_;
  const Shape shape_;
  Random random_{1};
  Costs costs_;
  uint64_t log_bytes_ = 0;
  catalogpb::Batch batch_;
  apply::Stats stats_;
  Disks disks_{env_.executor};
  membership::MajorityClock clock_{env_.executor};
  std::unique_ptr<mvcc::Store> store_;
  std::optional<lease::Lessor> lessor_;
  std::optional<alarm::Alarms> alarms_;
  std::unique_ptr<apply::KindApplier> machine_;
  std::optional<Manager> manager_;
};

Costs MeasureAndPrint(Shape shape) {
  const std::filesystem::path folder =
      std::filesystem::temp_directory_path() / fmt::format("cairn-scale-bench-{}", getpid());
  Costs costs;
  {
    env::posix::RealEnv real;
    Run run(real.env(), folder, shape);
    env::Routine<Costs> measured = run.Measure();
    real.loop().Post([&] { measured.Start([&real] { real.loop().Stop(); }); });
    real.loop().Run();
    costs = measured.result();
  }
  std::filesystem::remove_all(folder);
  fmt::print(
      "{:9} {:8} {:5} | {:5.1f} {:6.1f} {:5.1f} {:6.1f} {:6.0f} | {:5.0f} | {:6.0f} {:6.0f} | "
      "{:5.1f}\n",
      shape.objects, shape.objects / shape.per_extent, shape.disks, costs.put, costs.put_in_all,
      costs.get, costs.remove, costs.sweep, costs.object_bytes, costs.reboot_log_bytes,
      costs.reboot / 1000, costs.start / 1000);
  std::fflush(stdout);
  return costs;
}

int Main(std::span<char*> arguments) {
  Shape shape;
  bool alone = false;
  const std::map<std::string_view, uint64_t*> numbers = {{"--objects", &shape.objects},
                                                         {"--per-extent", &shape.per_extent},
                                                         {"--disks", &shape.disks},
                                                         {"--cache-kib", &shape.cache_kib}};
  bool understood = true;
  for (size_t i = 1; i < arguments.size() && understood; ++i) {
    const auto number = numbers.find(arguments[i]);
    if (number != numbers.end() && ++i < arguments.size()) {
      understood = absl::SimpleAtoi(arguments[i], number->second) && *number->second > 0;
    } else {
      understood = alone = number == numbers.end() && arguments[i] == std::string_view("--alone");
    }
  }
  if (!understood || shape.disks < 3 * kDisksOfAMachine ||
      shape.per_extent > kExtentBlocks / (alone ? 1 : 10)) {
    fmt::print(
        "usage: ./x endurance --scale [--objects N] [--per-extent N] [--disks N] [--cache-kib N]\n"
        "                             [--alone]\n\n"
        "The defaults are 500000, 100, 60 and 128. It takes at least 36 disks, and at most 16384\n"
        "objects in an extent. Without --alone, it also measures ten times the disks, the objects\n"
        "in an extent, and the objects. The store's files go to $TMPDIR.\n");
    return 2;
  }
  log::SetSink([](auto...) {}, log::Level::kError);
  fmt::print(
      "                         | us of the loop for each            | bytes | a reboot      | ms "
      "to\n"
      "  objects  extents disks |   PUT (+all)   GET DELETE  sweep | / obj | log, B     ms |  "
      "open\n");
  const Costs base = MeasureAndPrint(shape);
  if (alone) return 0;
  double worst = 0;
  for (const auto grown : {&Shape::disks, &Shape::per_extent, &Shape::objects}) {
    Shape larger = shape;
    larger.*grown *= 10;
    const Costs costs = MeasureAndPrint(larger);
    worst = std::max({worst, costs.get / base.get, costs.remove / base.remove,
                      costs.reboot_log_bytes / base.reboot_log_bytes});
  }
  fmt::print("A GET, a DELETE and the log of a reboot cost at most {:.2f} times as much.\n", worst);
  return worst <= 1.5 ? 0 : 1;
}

}  // namespace
}  // namespace cairn::objects

int main(int argc, char** argv) { return cairn::objects::Main({argv, static_cast<size_t>(argc)}); }
