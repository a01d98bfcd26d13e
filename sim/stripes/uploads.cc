// The simulator's runs with bodies that are coded as they arrive: `./x sim --uploads`
// (docs/internals/testing.md).
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <iterator>

#include "sim/log.h"
#include "sim/run.h"
#include "sim/stripes/gateway.h"
#include "sim/workload.h"
#include "src/base/probe.h"
#include "src/env/sim/process.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::sim::uploads {
namespace {

using env::milliseconds;
using env::sim::CrashKind;
using stripes::Site;

constexpr base::MutationInfo kMutations[] = {
    {"objects-ack-before-parity", "an upload is acknowledged before its parity is durable"},
};

constexpr int kRounds = 3;
constexpr uint32_t kLosses = 2;  // in each round

stripes::Shape ShapeOf(const RunOptions& options) {
  constexpr stripes::Shape kShapes[] = {{6, 1, 6}, {1, 6, 1}, {8, 1, 4},
                                        {4, 1, 4}, {9, 1, 3}, {6, 2, 3}};
  return kShapes[options.seed % std::size(kShapes)];
}

objects::PortOptions GatewayOptionsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x75706c);
  return {.memory_bytes = OneOf<size_t>(random, {12 << 20, 64 << 20}),
          .stall = milliseconds(400),
          .seal_after = milliseconds(OneOf(random, {150, 60'000}))};
}

bool Encrypts(const RunOptions& options) { return options.seed % 5 == 4; }

class UploadsRun {
 public:
  explicit UploadsRun(const RunOptions& options)
      : shape_(ShapeOf(options)),
        site_(options.seed, shape_),
        absent_(shape_.machines),
        gateway_(site_, GatewayOptionsOf(options), Encrypts(options)) {
    for (const char* name : {"bodies", "broken stripes", "coded slices", "killed gateways",
                             "lost disks", "power losses"})
      counts_[name] = 0;
  }

  RunResult Go(bool log) {
    SetLog(world_, log);
    // So each stripe is one from its birth.
    stripes::pb::LedgerCommand command;
    *command.mutable_coding() = objects::UsualCoding();
    site_.Apply(command);
    Rest();
    for (int round = 0; round < kRounds && violations_.empty(); ++round) Round();
    return site_.EndRun(violations_.found(), counts_);
  }

 private:
  struct Object {
    Slices slices;
    std::string bytes;
  };

  // It has one fault during the uploads, and two losses in all.
  void Round() {
    Upload();
    // Only what the disks have synced by the last acknowledgement survives this.
    if (random_.Chance(0.6)) CutPower();
    // Otherwise the losses meet stripes that are open, or that a dead gateway has left.
    if (random_.Chance(0.3)) gateway_.EndOldSessions();
    while (losses_ < kLosses) Lose();
    ReadAll();
    for (size_t i = 0; i < shape_.machines; ++i) {
      site_.machine(i).disk().faults() = {};
      if (!std::exchange(absent_[i], {}).empty()) site_.StartMachine(i, {});
    }
    losses_ = 0;
    // Those that are sealed are repaired while their session holds them.
    if (random_.Chance(0.5)) gateway_.Await(env::seconds(3), [] { return false; });
    gateway_.Restart(CrashKind::kProcess);
    bodies_.clear();
    gateway_.EndOldSessions();
    Rest();
  }

  // ---- Clients

  void Upload() {
    site_.machine(random_.Below(shape_.machines)).disk().faults().sync_slowdown = 200;
    size_t total = 0;
    for (uint64_t n = random_.Between(1, 2); n > 0; --n) {
      Body& body = bodies_.emplace_back();
      body.bytes.resize(random_.Between(2'100'000, 3'300'000));
      random_.Fill(body.bytes);
      body.part_bytes = random_.Between(20'000, 700'000);
      body.gap = milliseconds(OneOf(random_, {0, 1, 10}));
      body.tells_size = random_.Chance(0.7);
      gateway_.Begin(body);
      total += body.bytes.size();
    }
    const size_t moment = random_.Between(total / 2, total);
    AwaitBodies([&] {
      size_t sent = 0;
      for (const Body& body : bodies_) sent += body.sent;
      return sent >= moment;
    });
    const env::Time then = world_.now() + env::sim::Upto(random_, milliseconds(10));
    gateway_.Await(then - world_.now(), [] { return false; });
    if (random_.Chance(0.25)) return KillGateway();
    Disturb();
    AwaitBodies([&] {
      return std::ranges::all_of(bodies_, [](const Body& b) { return b.result.has_value(); });
    });
    counts_["broken stripes"] += gateway_.counters().failed_chains;
    ClaimFinished();
  }

  void AwaitBodies(absl::FunctionRef<bool()> done) {
    if (!gateway_.Await(env::seconds(60), done)) violations_.Report("writes", "an upload hangs");
  }

  void ClaimFinished() {
    for (const Body& body : bodies_) {
      if (!body.result) continue;
      if (!body.result->ok()) return violations_.Report("writes", body.result->status().message());
      if (body.copied != body.bytes) return violations_.Report("writes", "wrong bytes are hashed");
      gateway_.Claim(body);
      objects_.push_back({**body.result, body.bytes});
      ++counts_["bodies"];
      for (const objects::Slice& slice : **body.result)
        counts_["coded slices"] += site_.extents()[slice.extent.number].has_stripe() ? 1 : 0;
    }
  }

  void ReadAll() {
    for (const Object& object : objects_) {
      if (!violations_.empty()) return;
      const Result<std::string> bytes = gateway_.Read(object.slices);
      if (bytes.ok() && *bytes == object.bytes) continue;
      violations_.Report("contents",
                         (bytes.ok() ? "wrong bytes" : bytes.status().message()) + " in " +
                             site_.extents()[object.slices[0].extent.number].ShortDebugString());
    }
  }

  // ---- Faults

  // It dies with some bodies acknowledged, perhaps in the same stripe as those that are not.
  void KillGateway() {
    ClaimFinished();
    gateway_.Restart(random_.Chance(0.5) ? CrashKind::kPower : CrashKind::kProcess);
    ++counts_["killed gateways"];
  }

  void Disturb() {
    const size_t i = random_.Below(shape_.machines);
    const uint64_t kind = random_.Below(4);
    if (kind == 0) Lose();
    if (kind == 1) site_.StartMachine(i, {});
    if (kind == 2 && shape_.machines > 1)
      site_.machine(i).disk().faults().hangs_until = world_.now() + milliseconds(900);
    // One machine lags, but too little to break the stripe. Its fragment must still be awaited.
    env::sim::Process* lagging = site_.machine(random_.Below(shape_.machines)).process();
    if (lagging != nullptr) lagging->StallFor(milliseconds(250));
  }

  void CutPower() {
    for (size_t i = 0; i < shape_.machines; ++i) site_.machine(i).Kill(CrashKind::kPower);
    for (size_t i = 0; i < shape_.machines; ++i) {
      site_.machine(i).disk().faults() = {};
      site_.StartMachine(i, absent_[i]);
    }
    ++counts_["power losses"];
  }

  // A machine, or a disk of the only one.
  void Lose() {
    const size_t i = random_.Below(shape_.machines), chosen = random_.Below(shape_.disks);
    site_.machine(i).Kill(CrashKind::kPower);
    world_.RunFor(milliseconds(1));
    for (size_t disk = 0; disk < shape_.disks; ++disk) {
      if (shape_.machines == 1 && disk != chosen) continue;
      site_.machine(i).disk().Lose(Site::DiskPath(disk));
      counts_["lost disks"] += absent_[i].insert(disk).second ? 1 : 0;
    }
    site_.StartMachine(i, absent_[i]);
    ++losses_;
  }

  // ---- Rest

  void Rest() {
    std::string why;
    for (const env::Time end = world_.now() + env::seconds(120); violations_.empty();) {
      gateway_.Await(milliseconds(700), [] { return false; });
      if (why = Unfinished(); why.empty()) return;
      if (world_.now() > end) violations_.Report("rest", why);
    }
  }

  std::string Unfinished() {
    const objects::NodeRecords nodes = site_.nodes();
    for (const stripes::pb::NodeRecord& node : nodes) {
      for (const stripes::pb::DiskRecord& disk : node.disks()) {
        if (!objects::FindDisk(nodes, disk.id()).surveyed())
          return "a disk is not done: " + disk.ShortDebugString();
      }
    }
    for (const auto& [number, extent] : site_.extents()) {
      if (const std::string why = Flaw(number, extent, nodes); !why.empty())
        return fmt::format("extent {} {}: {}", number, why, extent.ShortDebugString());
    }
    return objects::MissingCopies(site_.state(), nodes) > 0 ? "the status misses copies" : "";
  }

  std::string Flaw(uint64_t number, const stripes::pb::ExtentRecord& extent,
                   const objects::NodeRecords& nodes) {
    if (extent.references() == 0 || extent.waiting()) return "is not collected";
    if (!objects::HasAllCopies(extent, nodes)) return "lacks a file";
    // An urgent repair may have put two files on one machine. The next round must not begin before
    // the manager has moved one of them.
    if (shape_.machines > 1 && objects::MeasureStripe(extent, nodes).machines() <= kLosses) {
      RARE_PROBE("uploads", "a repair has put two fragments on one machine");
      return "would not survive the next round's losses";
    }
    for (const stripes::pb::Copy& copy : extent.copies()) {
      if (copy.state() != stripes::pb::Copy::GOOD) return "has a file too many";
      const objects::FoundDisk at = objects::FindDisk(nodes, copy.disk());
      const std::string path = fmt::format("{}/extents/{:016x}-{:016x}-{:08x}", at.disk->path(),
                                           number, extent.random(), copy.generation());
      std::string_view file =
          site_.machine(std::stoul(at.node->name().substr(1))).disk().Peek(path);
      uint32_t blocks = 0;
      for (; !file.empty(); file.remove_prefix(std::min<size_t>(file.size(), objects::kBlockBytes)))
        blocks +=
            file.substr(0, objects::kBlockBytes).find_first_not_of('\0') != std::string_view::npos
                ? 1
                : 0;
      if (blocks != objects::BlocksOfEachCopy(extent))
        return fmt::format("has {} blocks in {}", blocks, path);
    }
    return "";
  }

  const stripes::Shape shape_;
  Site site_;
  env::sim::World& world_ = site_.world();
  Random& random_ = world_.random();
  Counts counts_;
  Violations violations_;
  std::vector<Object> objects_;
  std::vector<std::set<size_t>> absent_;  // the lost disks of each machine
  uint32_t losses_ = 0;
  std::deque<Body> bodies_;  // of this round
  Gateway gateway_;
};

std::string Describe(const RunOptions& options) {
  const stripes::Shape shape = ShapeOf(options);
  const objects::PortOptions port = GatewayOptionsOf(options);
  return fmt::format("{} machines with {} disks each, {} MiB, seal after {} ms{}", shape.machines,
                     shape.disks, port.memory_bytes >> 20, port.seal_after / milliseconds(1),
                     Encrypts(options) ? ", encrypted" : "");
}

RunResult RunSeed(const RunOptions& options, bool log) {
  RunResult result = UploadsRun(options).Go(log);
  result.workload = options.workload;
  return result;
}

constexpr Workload kWorkload{
    .name = "uploads",
    .help = "bodies that are coded as they arrive, while gateways and disks die",
    .adapt = [](RunOptions*) {},
    .describe = Describe,
    .run = RunSeed,
    .runs_for_coverage = 20,
    .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::uploads
