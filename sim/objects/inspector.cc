#include "sim/objects/inspector.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "src/objects/disk/blocks.h"

namespace cairn::sim::bucket {
namespace {

using objects::kBlockBytes;

std::string FileOf(const Records& records, uint64_t extent, const pb::Copy& copy) {
  return fmt::format("{}/extents/{:016x}-{:016x}-{:08x}", records.disks.at(copy.disk()).path,
                     extent, records.extents.at(extent).random(), copy.generation());
}

std::string Where(const Records& records, uint64_t extent, const pb::Copy& copy) {
  return fmt::format("{} on member {}", FileOf(records, extent, copy),
                     records.disks.at(copy.disk()).member);
}

std::string_view BlockIn(std::string_view file, uint32_t block) {
  return file.substr(std::min<size_t>(file.size(), size_t{block} * kBlockBytes), kBlockBytes);
}

bool CountsAsGood(const pb::Copy& copy) {
  return copy.state() == pb::Copy::GOOD || copy.state() == pb::Copy::AWAY;
}

template <class Container>
const auto& AnyOf(const Container& container, Random& random) {
  return *std::next(container.begin(), static_cast<ptrdiff_t>(random.Below(container.size())));
}

}  // namespace

env::sim::Disk& Inspector::MediumOf(const Records& records, uint64_t disk) {
  return world_.hosts()[records.disks.at(disk).member]->disk();
}

// ---- At every moment ----

void Inspector::Check(const Records& records) {
  CheckHolds(records);
  for (const auto& [extent, live] : records.LiveBlocks()) {
    ever_named_.insert(extent);
    CheckBlocks(records, extent, live);
  }
}

void Inspector::CheckHolds(const Records& records) {
  // A run begins only one backup or freeze, so this one has lasted since the last look.
  if (records.state.holds().empty() && records.state.cluster() != 0) return kept_.clear();
  const auto is_saved = [](const pb::BackupHold& hold) { return hold.last_list() != 0; };
  if (records.state.cluster() == 0 || !std::ranges::all_of(records.state.holds(), is_saved)) {
    kept_.insert(records.owned.begin(), records.owned.end());
  }
  for (const Named& slice : kept_) {
    if (records.references.contains(slice)) continue;
    return violations_.Report("backups", "purged although it was to be kept: " + slice.ToString());
  }
}

void Inspector::CheckBlocks(const Records& records, uint64_t extent,
                            const std::set<uint32_t>& live) {
  const pb::ExtentRecord& record = records.extents.at(extent);
  std::set<uint32_t> lacking = live;
  for (const pb::Copy& copy : record.copies()) {
    if (!CountsAsGood(copy) && copy.state() != pb::Copy::DAMAGED) continue;
    const std::string_view file =
        MediumOf(records, copy.disk()).Peek(FileOf(records, extent, copy));
    for (const uint32_t block : live) {
      const std::string_view bytes = BlockIn(file, block);
      if (!bytes.empty() && objects::VerifyBlocks({extent, record.random()}, block, bytes)) {
        lacking.erase(block);
      } else if (CountsAsGood(copy) && Intact(extent, copy)) {
        return violations_.Report(
            "named blocks", fmt::format("{} lacks block {}", Where(records, extent, copy), block));
      }
    }
  }
  if (lacking.empty()) return;
  violations_.Report("named blocks",
                     fmt::format("no copy of extent {} has block {}", extent, *lacking.begin()));
}

// ---- At rest ----

std::string Inspector::Unfinished(const Records& records) {
  const objects::Figures& figures = records.figures;
  if (records.state.trash_begin() != records.state.trash_end()) return "the trash is not empty";
  for (const Named& reference : records.references) {
    if (records.owned.count(reference) < records.references.count(reference)) {
      return "nobody owns " + reference.ToString();
    }
  }
  std::map<uint64_t, std::set<uint32_t>> live = records.LiveBlocks();
  for (const auto& [extent, record] : records.extents) {
    const std::string why = UnfinishedCopies(records, extent, live[extent]);
    if (!why.empty())
      return fmt::format("{}; extent {} is {}", why, extent, record.ShortDebugString());
  }
  if (figures.counting || figures.missing_copies > 0 || figures.queued_extents > 0) {
    return fmt::format("the status has {} missing copies and {} queued extents{}",
                       figures.missing_copies, figures.queued_extents,
                       figures.counting ? ", and is still counting" : "");
  }
  return StrayFile(records);
}

std::string Inspector::Unrepaired(const Records& records) {
  for (const auto& [extent, live] : records.LiveBlocks()) {
    const pb::ExtentRecord& record = records.extents.at(extent);
    for (const pb::Copy& copy : record.copies()) {
      const std::string_view file =
          MediumOf(records, copy.disk()).Peek(FileOf(records, extent, copy));
      const auto has = [&, id = objects::ExtentId{extent, record.random()}](uint32_t block) {
        const std::string_view bytes = BlockIn(file, block);
        return !bytes.empty() && objects::VerifyBlocks(id, block, bytes);
      };
      if (!CountsAsGood(copy) || std::ranges::all_of(live, has)) continue;
      return Where(records, extent, copy) + " is damaged, and counts as good";
    }
  }
  return "";
}

std::string Inspector::UnfinishedCopies(const Records& records, uint64_t extent,
                                        const std::set<uint32_t>& live) {
  const pb::ExtentRecord& record = records.extents.at(extent);
  if (record.session() == 0 && live.empty()) return "a dead extent is left";
  if (record.session() != 0 && !live.empty()) return "an extent with data is never released";
  if (live.empty()) return "";  // a writer keeps it ready
  std::set<size_t> members;
  for (const pb::Copy& copy : record.copies()) {
    if (copy.state() != pb::Copy::GOOD || copy.disk() == emptied_) return "a copy is not good";
    members.insert(records.disks.at(copy.disk()).member);
    const std::string_view file =
        MediumOf(records, copy.disk()).Peek(FileOf(records, extent, copy));
    for (uint32_t block = 0; !BlockIn(file, block).empty(); ++block) {
      if (live.contains(block)) continue;
      if (BlockIn(file, block).find_first_not_of('\0') != std::string_view::npos) {
        return fmt::format("{} has the dead block {}", Where(records, extent, copy), block);
      }
      counts_["holes"] = 1;
    }
    if (copy.generation() > 1) counts_["repairs"] = 1;
  }
  return members.size() == 3 && record.copies_size() == 3 ? "" : "it lacks three machines";
}

// A writer may create its file after its extent was deleted. That is an orphan, and is allowed.
std::string Inspector::StrayFile(const Records& records) {
  std::set<std::pair<size_t, std::string>> known;
  for (const auto& [extent, record] : records.extents) {
    for (const pb::Copy& copy : record.copies()) {
      known.emplace(records.disks.at(copy.disk()).member, FileOf(records, extent, copy));
    }
  }
  for (const auto& [id, disk] : records.disks) {
    const std::string folder = disk.path + "/extents/";
    for (const std::string& path : MediumOf(records, id).Paths()) {
      if (!path.starts_with(folder) || known.contains({disk.member, path})) continue;
      const uint64_t extent = std::stoull(path.substr(folder.size(), 16), nullptr, 16);
      if (path.ends_with("-00000001") && !ever_named_.contains(extent)) continue;
      return fmt::format("no record names {} on member {}", path, disk.member);
    }
  }
  return "";
}

// ---- Damage ----

bool Inspector::Intact(uint64_t extent, const pb::Copy& copy) const {
  const auto hit = damaged_.find(extent);
  return copy.disk() != emptied_ &&
         (hit == damaged_.end() || hit->second != std::pair(copy.disk(), copy.generation()));
}

// Each extent loses at most two copies in a run. So of three that count as good, one is intact.
bool Inspector::SurvivesLossOf(const Records& records, uint64_t extent, uint64_t disk) const {
  return std::ranges::any_of(records.extents.at(extent).copies(), [&](const pb::Copy& copy) {
    return copy.disk() != disk && CountsAsGood(copy) && Intact(extent, copy);
  });
}

void Inspector::DamageBlock(const Records& records, Random& random) {
  if (records.owned.empty()) return;
  const Named& slice = AnyOf(records.owned, random);
  const pb::Copy& copy = AnyOf(records.extents.at(slice.extent).copies(), random);
  if (damaged_.contains(slice.extent) || !SurvivesLossOf(records, slice.extent, copy.disk()))
    return;
  env::sim::Disk& medium = MediumOf(records, copy.disk());
  const std::string file = FileOf(records, slice.extent, copy);
  const uint64_t block = (slice.offset + random.Below(slice.length)) / objects::kBlockDataBytes;
  const uint64_t at = block * kBlockBytes + random.Below(kBlockBytes);
  const uint64_t kind = random.Below(10);
  const bool done = kind == 0   ? medium.Lose(file)
                    : kind == 1 ? medium.BreakBlock(file, at)
                                : medium.FlipBit(file, at, static_cast<int>(random.Below(8)));
  if (!done) return;
  damaged_[slice.extent] = {copy.disk(), copy.generation()};
  ++counts_["damaged copies"];
}

std::optional<size_t> Inspector::EmptyDisk(const Records& records, Random& random) {
  if (emptied_ != 0) return std::nullopt;
  const auto& [id, disk] = AnyOf(records.disks, random);
  for (const auto& [extent, record] : records.extents) {
    const bool dead = record.session() == 0 && record.references() == 0;
    if (!dead && !SurvivesLossOf(records, extent, id)) return std::nullopt;
  }
  MediumOf(records, id).Lose(disk.path);
  emptied_ = id;
  ++counts_["emptied disks"];
  return disk.member;
}

}  // namespace cairn::sim::bucket
