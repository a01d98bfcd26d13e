#include "src/operations/stores/balance.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <vector>

namespace cairn::stores {
namespace {

// An empty, idle copy weighs 1. Each of these adds as much.
constexpr double kBytesOfAUnit = 256 << 20, kLoadOfAUnit = 1.0 / 32;
constexpr double kTolerance = 0.2;  // around the mean
constexpr uint64_t kSpareBytes = 1 << 30;

// The bytes that copies may take on a member's disk. A gibibyte or a tenth of it stays free.
uint64_t RoomOf(const cairnpb::Member& member) {
  for (const cairnpb::Disk& disk : member.machine().disks()) {
    if (disk.use() == "data")
      return disk.free_bytes() -
             std::min({disk.free_bytes(), kSpareBytes, disk.total_bytes() / 10});
  }
  return UINT64_MAX;
}

class Scales {
 public:
  // False: nothing may begin now.
  bool Weigh(const cairnpb::Report& report) {
    for (const cairnpb::Member& member : report.members()) {
      if (member.state() != cairnpb::Member::OK) return false;
      if (member.role() == cairnpb::Member::LEADER || member.role() == cairnpb::Member::FOLLOWER)
        members_[member.name()] = {.room = RoomOf(member), .zone = member.machine().zone()};
    }
    for (const cairnpb::Store& store : report.stores()) {
      const bool in_trouble = store.state() != cairnpb::Store::OK && store.alarms().empty();
      if (store.moving() || in_trouble) return false;
      // The operator must choose the right replica, and a move would copy the leader's.
      const bool movable = store.balanced() && std::ranges::count(store.alarms(), "CORRUPT") == 0;
      Add(store, movable);
      for (const cairnpb::Store& shard : store.shards()) {
        if (shard.range().role() != cairnpb::Store::Range::SERVING) return false;
        Add(shard, movable);
      }
    }
    for (const auto& [name, member] : members_)
      mean_ += member.weight / static_cast<double>(members_.size());
    return true;
  }

  std::optional<BalanceStep> Best() {
    for (const cairnpb::Store* group : movable_) {
      for (const cairnpb::Store::Copy& copy : group->copies()) {
        if (!members_.contains(copy.member())) continue;
        for (const auto& [to, member] : members_) Consider(*group, copy, to);
      }
    }
    return best_;
  }

 private:
  struct Burden {
    double weight = 0;
    int leads = 0;
    uint64_t room = 0;
    std::string zone;
  };

  static double WeightOf(const cairnpb::Store::Copy& copy) {
    return 1 + static_cast<double>(copy.data_bytes()) / kBytesOfAUnit + copy.load() / kLoadOfAUnit;
  }

  void Add(const cairnpb::Store& group, bool movable) {
    if (movable) movable_.push_back(&group);
    for (const cairnpb::Store::Copy& copy : group.copies()) {
      const auto member = members_.find(copy.member());
      if (member == members_.end()) continue;
      member->second.weight += WeightOf(copy);
      member->second.leads += copy.member() == group.leader() ? 1 : 0;
    }
  }

  // The copies of `group` in this zone, without `copy`.
  ptrdiff_t OthersIn(const std::string& zone, const cairnpb::Store& group,
                     const cairnpb::Store::Copy& copy) const {
    if (zone.empty()) return 0;
    return std::ranges::count_if(group.copies(), [&](const cairnpb::Store::Copy& other) {
      const auto member = members_.find(other.member());
      return &other != &copy && member != members_.end() && member->second.zone == zone;
    });
  }

  void Consider(const cairnpb::Store& group, const cairnpb::Store::Copy& copy,
                const std::string& to) {
    const Burden &giver = members_.at(copy.member()), &taker = members_.at(to);
    const bool uneven = giver.weight > (1 + kTolerance) * mean_ ||
                        (giver.weight > mean_ && taker.weight < (1 - kTolerance) * mean_);
    const auto there = std::ranges::find(group.copies(), to, &cairnpb::Store::Copy::member);
    const bool leader = there != group.copies().end();
    const ptrdiff_t spread =
        leader ? 0 : OthersIn(giver.zone, group, copy) - OthersIn(taker.zone, group, copy);
    if (spread < 0 || (spread == 0 && !uneven)) return;
    // Merges of its files need as much again.
    if (!leader && taker.room / 2 <= static_cast<uint64_t>(copy.data_bytes())) return;
    const double moved = leader ? (copy.load() - there->load()) / kLoadOfAUnit : WeightOf(copy);
    // Leaders also spread by their numbers, and that must not bring this one back.
    if (leader && (copy.member() != group.leader() || taker.leads >= giver.leads || moved < 1))
      return;
    const double gap = giver.weight - taker.weight;
    if (spread == 0 && gap < 1.5 * moved) return;  // with a margin, because loads waver
    const std::tuple rank(spread, giver.weight, leader, std::min(moved, gap - moved), gap);
    if (best_ && rank <= rank_) return;
    best_ = {GroupId(group.id()), copy.member(), to, leader};
    rank_ = rank;
  }

  std::map<std::string, Burden> members_;
  double mean_ = 0;
  std::vector<const cairnpb::Store*> movable_;
  std::optional<BalanceStep> best_;
  std::tuple<ptrdiff_t, double, bool, double, double> rank_;
};

}  // namespace

std::optional<BalanceStep> NextBalanceStep(const cairnpb::Report& report) {
  Scales scales;
  return scales.Weigh(report) ? scales.Best() : std::nullopt;
}

}  // namespace cairn::stores
