// The simulator's runs with erasure coding: `./x sim --stripes` (docs/internals/testing.md).
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "sim/log.h"
#include "sim/run.h"
#include "sim/stripes/site.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::sim::stripes {
namespace {

using env::milliseconds;
using objects::BlockRange;
using objects::kBlockBytes;

constexpr base::MutationInfo kMutations[] = {
    {"objects-fragments-swapped", "a decoder takes one fragment for another"},
    {"objects-half-live-column-punched",
     "a column is punched as soon as one of its blocks is dead"},
    {"objects-packed-column-punched",
     "a packed stripe frees dead blocks that its parity still covers"},
    {"objects-recode-drops-first", "a conversion gives up the old files at its beginning"},
    {"objects-restore-ignores-fragments", "restored records do not learn of later fragments"},
};

constexpr int kRounds = 4;

// Half of them have 4+2 and no place to spare.
Shape ShapeOf(const RunOptions& options) {
  constexpr Shape kShapes[] = {{6, 1, 6}, {1, 6, 1}, {8, 1, 4}, {6, 2, 3},
                               {1, 8, 1}, {4, 1, 4}, {9, 1, 3}, {6, 1, 1}};
  Shape shape = kShapes[options.seed % std::size(kShapes)];
  // With little memory, even these small extents take several steps.
  if (options.seed % 3 == 0) shape.memory_bytes = 16 << 20;
  return shape;
}

// The blocks that each file must keep for the extent's `blocks`, worked out one by one.
std::vector<std::set<uint32_t>> NeededBlocks(const pb::ExtentRecord& extent,
                                             const std::set<uint32_t>& blocks) {
  const objects::Scheme scheme = objects::SchemeOf(extent);
  std::vector<std::set<uint32_t>> needed(scheme.width());
  if (!extent.has_packing()) {
    for (const uint32_t block : blocks) {
      for (std::set<uint32_t>& file : needed) file.insert(scheme.ColumnOf(block));
    }
    return needed;
  }
  std::vector<std::vector<uint32_t>> covered(scheme.data);
  std::set<uint32_t> columns;
  const auto cover = objects::DecodeCover(extent.packing().cover());
  for (BlockRange rest : cover.value()) {
    for (; rest.begin < rest.end; ++rest.begin) {
      std::vector<uint32_t>& own = covered[scheme.IndexOf(rest.begin)];
      if (blocks.contains(rest.begin)) columns.insert(static_cast<uint32_t>(own.size()));
      own.push_back(scheme.ColumnOf(rest.begin));
    }
  }
  for (uint32_t index = 0; index < scheme.width(); ++index) {
    for (const uint32_t column : columns) {
      if (index >= scheme.data) {
        needed[index].insert({0, column + 1});
      } else if (column < covered[index].size()) {
        needed[index].insert(covered[index][column]);
      }
    }
  }
  return needed;
}

class StripesRun {
 public:
  explicit StripesRun(const RunOptions& options)
      : shape_(ShapeOf(options)), site_(options.seed, shape_), absent_(shape_.machines) {
    for (const char* name :
         {"drains", "losses in a conversion", "losses in a packing", "losses in a repair",
          "packed stripes", "restores", "rotten files", "stripes", "stripes that went back"})
      counts_[name] = 0;
    for (size_t i = 0; i < shape_.machines && options.seed % 5 == 0; ++i)
      site_.machine(i).disk().Spin();
  }

  RunResult Go(bool log) {
    SetLog(world_, log);
    pb::LedgerCommand command;
    command.mutable_coding()->set_on(true);
    site_.Apply(command);
    for (int round = 0; round < kRounds && violations_.empty(); ++round) Round();
    return site_.EndRun(violations_.found(), counts_);
  }

 private:
  struct Object {
    objects::Slice slice;
    std::string bytes;
  };

  // It begins and ends with all copies and fragments, and has two losses.
  void Round() {
    Write();
    DeleteSome();
    site_.ReleaseAll();
    if (random_.Chance(0.3)) Drain();
    const bool restores = random_.Chance(0.35);
    if (random_.Chance(0.5)) AwaitPull();
    if (restores) Hold(INT64_MAX);
    const size_t saved_entries = site_.entries();
    const auto saved_objects = objects_;
    if (random_.Chance(0.3)) Rest();
    for (int loss = 0; loss < 2; ++loss) {
      if (random_.Chance(0.3)) Crash();
      DeleteSome();
      Lose();
      if (random_.Chance(0.3)) Replace();
    }
    ReadAll();
    Replace();
    if (random_.Chance(0.5)) Crash();
    Rest();
    if (restores && violations_.empty()) {
      objects_ = saved_objects;
      Restore(saved_entries);
    }
    OrderDrain(pb::DiskRecord::NONE);
    Rest();
    ReadAll();
  }

  // ---- Clients and the operator

  void Write() {
    std::string bytes(random_.Between(600'000, 2'600'000), '\0');
    random_.Fill(bytes);
    const auto slices = site_.Write(bytes);
    if (!slices.ok()) return violations_.Report("writes", slices.status().message());
    size_t at = 0;
    for (objects::Slice rest : *slices) {
      while (rest.length > 0) {
        const auto length =
            std::min(rest.length, static_cast<uint32_t>(random_.Between(1, 600'000)));
        pb::LedgerCommand command;
        command.mutable_claim()->set_session(site_.session());
        pb::Slice& slice = *command.mutable_claim()->add_slices();
        slice.set_extent(rest.extent.number);
        slice.set_random(rest.extent.random);
        slice.set_offset(rest.offset);
        slice.set_length(length);
        objects_[site_.Apply(command).segment()] = {{rest.extent, rest.offset, length},
                                                    bytes.substr(at, length)};
        at += length;
        rest = {rest.extent, rest.offset + length, rest.length - length};
      }
    }
  }

  void DeleteSome() {
    const double share = random_.Chance(0.25) ? 0.35 : 0.05;
    std::erase_if(objects_, [&](const auto& object) {
      if (!random_.Chance(share)) return false;
      pb::LedgerCommand command;
      command.mutable_disclaim()->add_segments(object.first);
      site_.Apply(command);
      return true;
    });
  }

  void ReadAll() {
    for (const auto& [number, object] : objects_) {
      if (!violations_.empty()) return;
      const Result<std::string> bytes = site_.Read(object.slice);
      if (bytes.ok() && *bytes == object.bytes) continue;
      violations_.Report("contents",
                         (bytes.ok() ? "wrong bytes" : bytes.status().message()) + " in " +
                             site_.extents()[object.slice.extent.number].ShortDebugString());
    }
  }

  void Drain() {
    const pb::NodeRecord node = site_.nodes()[random_.Below(shape_.machines)];
    drained_ = node.disks(static_cast<int>(random_.Below(shape_.disks))).id();
    OrderDrain(pb::DiskRecord::ORDERED);
    ++counts_["drains"];
  }

  void OrderDrain(pb::DiskRecord::Drain drain) {
    pb::LedgerCommand command;
    command.mutable_drain()->add_disks(drained_);
    command.mutable_drain()->set_drain(drain);
    site_.Apply(command);
  }

  void Hold(int64_t until_ms) {
    pb::LedgerCommand command;
    command.mutable_hold()->set_id(1);
    command.mutable_hold()->set_until_ms(until_ms);
    site_.Apply(command);
  }

  void Restore(size_t entries) {
    ++counts_["restores"];
    for (size_t i = 0; i < shape_.machines; ++i) site_.machine(i).Kill(env::sim::CrashKind::kPower);
    site_.StartManager(entries);
    pb::LedgerCommand command;
    command.mutable_resume()->set_cluster(0);
    site_.Apply(command);
    // In half of the restores, the old disks are read as for a refill. That must harm nothing.
    command.set_mark_old_disks(kSiteCluster.value);
    if (entries % 2 == 0) site_.Apply(command);
    // Without one disk, reads need parity that the records may not know.
    const size_t late = random_.Below(shape_.machines);
    if (random_.Chance(0.5)) absent_[late].insert(random_.Below(shape_.disks));
    for (size_t i = 0; i < shape_.machines; ++i) site_.StartMachine(i, absent_[i]);
    if (!absent_[late].empty()) {
      const auto is_counted = [](const pb::NodeRecord& node) {
        return std::ranges::all_of(node.disks(), [](const pb::DiskRecord& disk) {
          return disk.surveyed() == disk.turn();
        });
      };
      for (int i = 0; i < 1000 && !std::ranges::all_of(site_.nodes(), is_counted); ++i)
        world_.RunFor(milliseconds(20));
      ReadAll();
      Replace();
    }
    Await([&] {
      return site_.state().recoding_extents() > 0 ? "a conversion is left" : BusyDisk(false);
    });
    ReadAll();
    command.mutable_resume()->set_cluster(kSiteCluster.value);
    site_.Apply(command);
    Hold(0);
  }

  // ---- Faults

  // Waits until some way into a pull, if one comes. If that makes fragments, it names their count.
  std::string_view AwaitPull() {
    for (int i = 0; i < 400; ++i) {
      world_.RunFor(milliseconds(5));
      for (const auto& [number, extent] : site_.extents()) {
        for (const pb::Copy& copy : extent.copies()) {
          const bool packs = copy.recodes() && extent.has_stripe();
          if (copy.state() != pb::Copy::PENDING ||
              !random_.Chance(copy.recodes() && !packs ? 0.05 : 0.3))
            continue;
          return !objects::IsFragment(copy.generation()) ? ""
                 : packs                                 ? "losses in a packing"
                 : copy.recodes()                        ? "losses in a conversion"
                                                         : "losses in a repair";
        }
      }
    }
    return {};
  }

  void Crash() {
    AwaitPull();
    const size_t i = random_.Below(shape_.machines);
    random_.Chance(0.5) ? site_.StartManager(site_.entries()) : site_.StartMachine(i, absent_[i]);
  }

  // A machine, a disk, or a block of each file on a disk.
  void Lose() {
    if (const std::string_view count = AwaitPull(); !count.empty()) ++counts_[count];
    const size_t i = random_.Below(shape_.machines), chosen = random_.Below(shape_.disks);
    env::sim::Disk& medium = site_.machine(i).disk();
    if (random_.Chance(0.2)) {
      for (const std::string& path : medium.Paths()) {
        if (!path.starts_with(Site::DiskPath(chosen) + "/extents/") || medium.Peek(path).empty())
          continue;
        counts_["rotten files"] +=
            medium.FlipBit(path, random_.Below(medium.Peek(path).size()), 1) ? 1 : 0;
      }
      return;
    }
    site_.machine(i).Kill(env::sim::CrashKind::kPower);
    world_.RunFor(milliseconds(1));
    const bool all = shape_.machines > 1 && random_.Chance(0.5);
    for (size_t disk = 0; disk < shape_.disks; ++disk) {
      if (!all && disk != chosen) continue;
      medium.Lose(Site::DiskPath(disk));
      absent_[i].insert(disk);
    }
    site_.StartMachine(i, absent_[i]);
  }

  void Replace() {
    for (size_t i = 0; i < shape_.machines; ++i) {
      if (!std::exchange(absent_[i], {}).empty()) site_.StartMachine(i, {});
    }
  }

  // ---- Rest. The functions with a text say what is not finished, or nothing.

  void Await(absl::FunctionRef<std::string()> unfinished) {
    for (const env::Time end = world_.now() + env::seconds(120); violations_.empty();) {
      world_.RunFor(milliseconds(700));
      const std::string why = unfinished();
      if (why.empty()) return;
      if (world_.now() > end) violations_.Report("rest", why);
    }
  }

  void Rest() {
    Await([&]() -> std::string {
      const pb::LedgerState state = site_.state();
      const objects::NodeRecords nodes = site_.nodes();
      uint64_t stripes = 0, reclaimable = 0;
      for (const auto& [number, extent] : site_.extents()) {
        if (const std::string why = Flaw(number, extent, nodes); !why.empty())
          return fmt::format("extent {} {}: {}", number, why, extent.ShortDebugString());
        stripes += extent.has_stripe() ? 1 : 0;
        if (extent.has_stripe() && coded_.insert(number).second) ++counts_["stripes"];
        if (extent.has_packing() && packed_.insert(number).second) ++counts_["packed stripes"];
        reclaimable += objects::ReclaimableBlocks(extent);
        if (!extent.has_stripe()) counts_["stripes that went back"] += coded_.erase(number);
      }
      for (const pb::Stripe& stripe : state.stripes()) stripes -= stripe.extents();
      const pb::Stripe weakest = objects::FindWeakest(state, nodes);
      if (stripes + state.recoding_extents() + objects::MissingCopies(state, nodes) != 0 ||
          state.reclaimable_blocks() != reclaimable || weakest.disks() != 3 ||
          weakest.machines() != (shape_.machines > 1 ? 3 : 1) ||
          (weakest.zones() > 1) != (shape_.zones > 1))
        return "the status is wrong: " + state.ShortDebugString();
      return BusyDisk(true);
    });
  }

  std::string BusyDisk(bool drains) {
    for (const pb::NodeRecord& node : site_.nodes()) {
      for (const pb::DiskRecord& disk : node.disks()) {
        if (disk.state() != pb::DiskRecord::UP || disk.surveyed() != disk.turn() ||
            (drains && disk.drain() != pb::DiskRecord::NONE && disk.copies() > 0))
          return "a disk is not done: " + disk.ShortDebugString();
      }
    }
    return "";
  }

  std::string Flaw(uint64_t number, const pb::ExtentRecord& extent,
                   const objects::NodeRecords& nodes) {
    const objects::Scheme scheme = objects::SchemeOf(extent);
    const auto is_good = [](const pb::Copy& copy) { return copy.state() == pb::Copy::GOOD; };
    if (extent.waiting() || !objects::HasAllCopies(extent, nodes) ||
        !std::ranges::all_of(extent.copies(), is_good))
      return "lacks a file, or has one too many";
    const objects::Scheme due = objects::ChooseScheme(site_.state().coding(), nodes);
    std::set<uint32_t> blocks, due_columns;
    uint64_t references = 0;
    for (const auto& [segment, object] : objects_) {
      if (object.slice.extent.number != number) continue;
      ++references;
      for (BlockRange rest = objects::BlocksOf(object.slice); rest.begin < rest.end; ++rest.begin) {
        blocks.insert(rest.begin);
        due_columns.insert(due.ColumnOf(rest.begin));
      }
    }
    const bool purged = references == extent.references();
    if (!purged && site_.state().holds().empty()) return "has trash";
    if (purged && due.coded() && !scheme.coded() &&
        due.width() * due_columns.size() <= 2 * blocks.size())
      return "is not coded";
    if (objects::ShouldPack(extent)) return "is not packed";
    const std::vector<std::set<uint32_t>> needed = NeededBlocks(extent, blocks);
    for (const pb::Copy& copy : extent.copies()) {
      const objects::FoundDisk at = objects::FindDisk(nodes, copy.disk());
      const std::string path = fmt::format("{}/extents/{:016x}-{:016x}-{:08x}", at.disk->path(),
                                           number, extent.random(), copy.generation());
      std::string_view file =
          site_.machine(std::stoul(at.node->name().substr(1))).disk().Peek(path);
      const std::set<uint32_t>& columns = needed[objects::FragmentOf(copy).index];
      size_t sound = 0;
      for (uint32_t column = 0; !file.empty(); ++column, file.remove_prefix(kBlockBytes)) {
        if (!objects::VerifyStoredBlocks({{number, extent.random()}, copy.generation()}, column,
                                         file.substr(0, kBlockBytes)))
          continue;
        if (purged && !columns.contains(column)) return "has a dead block in " + path;
        sound += columns.count(column);
      }
      if (sound < columns.size()) return "lacks a block in " + path;
    }
    return "";
  }

  const Shape shape_;
  Site site_;
  env::sim::World& world_ = site_.world();
  Random& random_ = world_.random();
  Counts counts_;
  Violations violations_;
  std::map<uint64_t, Object> objects_;    // by segment
  std::vector<std::set<size_t>> absent_;  // the lost disks of each machine
  std::set<uint64_t> coded_, packed_;     // extents
  uint64_t drained_ = 0;                  // a disk
};

std::string Describe(const RunOptions& options) {
  const Shape shape = ShapeOf(options);
  return fmt::format("{} machines with {} disks each, in {} zones", shape.machines, shape.disks,
                     shape.zones);
}

RunResult RunSeed(const RunOptions& options, bool log) {
  RunResult result = StripesRun(options).Go(log);
  result.workload = options.workload;
  return result;
}

constexpr Workload kWorkload{
    .name = "stripes",
    .help = "erasure coding and packing, with two losses at a time, drains and restores",
    .adapt = [](RunOptions*) {},
    .describe = Describe,
    .run = RunSeed,
    .runs_for_coverage = 20,
    .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::stripes
