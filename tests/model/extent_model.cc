#include "tests/model/extent_model.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <array>
#include <bit>
#include <string_view>
#include <type_traits>

#include "src/base/checksum.h"

namespace cairn::objects::model {
namespace {

using Blocks = uint8_t;  // a set, one bit for each block
constexpr int kBlocks = 2;
constexpr uint8_t kUnsealed = 0xff;

constexpr Blocks First(int count) { return static_cast<Blocks>((1 << count) - 1); }
constexpr Blocks Without(int all, int some) { return static_cast<Blocks>(all & ~some); }
constexpr uint8_t EndOf(Blocks blocks) { return static_cast<uint8_t>(std::bit_width(blocks)); }

enum class Record : uint8_t { kUnused, kGood, kDamaged, kPending, kDropped };

struct Copy {
  Record record = Record::kUnused;
  uint8_t disk = 0;
  bool visible = false;  // its disk has the file, under its final name
  bool faulty = false;
  Blocks has = 0;
  Blocks wanted = 0;  // by the pull
};

struct State {
  std::array<Copy, 5> copies;        // by generation, the chain first
  std::array<uint8_t, 3> written{};  // how many blocks each disk of the chain has made durable
  bool held = true;
  uint8_t length = kUnsealed;
  std::array<Blocks, 2> live{};  // by owner
  Blocks trash = 0;
  Blocks seen = 0;  // what the second owner has read of the first, to copy it later
  Blocks backup = 0;
  Blocks orders = 0;  // what the disks were told to free

  Blocks Named() const { return live[0] | live[1] | trash; }
  Blocks Needed() const { return live[0] | live[1] | backup; }
  template <class Predicate>
  int Count(Predicate is) const {
    return static_cast<int>(std::count_if(copies.begin(), copies.end(), is));
  }
  uint64_t Hash() const { return Checksum({reinterpret_cast<const char*>(this), sizeof *this}); }
};
static_assert(std::has_unique_object_representations_v<State>);

struct Step {
  State after;
  uint8_t which = 0;  // a copy or a block
  uint32_t from = 0;  // the position of the step before it
  const char* what = "";
};

// The steps that one state allows.
class Rules {
 public:
  Rules(const ExtentWorld& world, const State& state, std::vector<Step>& steps)
      : world_(world), s_(state), steps_(steps) {}

  void AddAll() {
    Writer();
    for (int block = 0; block < kBlocks; ++block) Owners(block);
    Collector();
    for (int c = 0; c < world_.chain + world_.new_copies; ++c) {
      if (s_.copies[c].record == Record::kUnused) return BeginCopy(c);
      Disk(c);
      Pull(c);
      Drop(c);
    }
  }

 private:
  // Returns the state after the step, for the caller to change.
  State& Add(const char* what, int which) {
    return steps_.emplace_back(Step{s_, static_cast<uint8_t>(which), 0, what}).after;
  }
  bool Has(Bug bug) const { return world_.bug == bug; }
  uint8_t Acknowledged() const {
    const int disks = world_.chain - (Has(Bug::kAckBeforeTail) ? 1 : 0);
    return *std::min_element(s_.written.begin(), s_.written.begin() + disks);
  }

  void Writer() {
    for (int c = 0; c < world_.chain; ++c) {
      // It may go on after the seal, and after its session has ended.
      if (s_.written[c] == kBlocks) continue;
      State& next = Add("an append reaches copy", c);
      if (s_.copies[c].visible) next.copies[c].has |= static_cast<Blocks>(1 << s_.written[c]);
      ++next.written[c];
    }
    if (!s_.held) return;
    if (s_.length == kUnsealed) Add("the writer seals at", Acknowledged()).length = Acknowledged();
    const auto release = [&](uint8_t length) {
      if (s_.length != kUnsealed) length = s_.length;
      State& next = Add("the extent is released at", length);
      next.held = false;
      next.length = length;
    };
    if (!Has(Bug::kLengthFromADisk)) return release(EndOf(s_.Named()));
    for (int c = 0; c < world_.chain; ++c) release(EndOf(s_.copies[c].has));
  }

  void Owners(int block) {
    const auto bit = static_cast<Blocks>(1 << block);
    if (block < Acknowledged() && block < s_.length && (s_.held || Has(Bug::kCommitAfterRelease))) {
      Add("the writer names block", block).live[0] |= bit;
    }
    if (world_.second_owner && (s_.live[0] & bit) != 0)
      Add("a copy reads block", block).seen |= bit;
    if ((s_.seen & bit) != 0 && ((s_.Named() & bit) != 0 || Has(Bug::kCopyNotChecked))) {
      Add("the second owner names block", block).live[1] |= bit;
    }
    for (const int owner : {0, 1}) {
      if ((s_.live[owner] & bit) == 0) continue;
      State& next = Add("an owner drops block", block);
      next.live[owner] = Without(s_.live[owner], bit);
      next.trash |= bit;
    }
    if ((s_.trash & bit) != 0 && ((s_.backup & bit) == 0 || Has(Bug::kBackupIgnored))) {
      Add("the trash loses block", block).trash = Without(s_.trash, bit);
    }
  }

  void Collector() {
    if (world_.backup) {
      const Blocks live = s_.live[0] | s_.live[1];
      Add("a backup holds the set", live).backup = live;
      Add("a backup holds the set", 0).backup = 0;
    }
    if (s_.held && !Has(Bug::kFreeWhileHeld)) return;
    const int kept = Has(Bug::kOtherOwnerIgnored) ? s_.live[0] | s_.trash : s_.Named();
    const Blocks dead = Without(First(kBlocks), kept);
    Add("the collector frees the set", dead).orders |= dead;
  }

  void Disk(int c) {
    const Copy& copy = s_.copies[c];
    if (!copy.visible) return;
    const int faulty = s_.Count([](const Copy& other) { return other.faulty; });
    if (copy.has != 0 && (copy.faulty || faulty < world_.chain - 1)) {
      Copy& next = Add("the last block is lost in copy", c).copies[c];
      next.has &= First(EndOf(copy.has) - 1);
      next.faulty = true;
    }
    Add("holes are punched in copy", c).copies[c].has = Without(copy.has, s_.orders);
    if (s_.length != kUnsealed) Add("the seal cuts copy", c).copies[c].has &= First(s_.length);
    if (world_.new_copies > 0 && copy.faulty && copy.record == Record::kGood) {
      Add("a reader reports copy", c).copies[c].record = Record::kDamaged;
    }
  }

  // While the extent is held, an upload may still name any of its blocks.
  Blocks Live() const {
    if (!s_.held || Has(Bug::kHeldRepairedByReferences)) return s_.Named();
    return First(s_.length == kUnsealed ? Acknowledged() : s_.length);
  }

  // To repair or to drain: at any time, and on any disk without a good or pending copy.
  void BeginCopy(int c) {
    if (s_.length == kUnsealed && !Has(Bug::kRepairBeforeSeal)) return;
    for (uint8_t disk = 0; disk <= world_.chain; ++disk) {
      const auto serves = [disk](const Copy& other) {
        return other.disk == disk &&
               (other.record == Record::kGood || other.record == Record::kPending);
      };
      if (s_.Count(serves) > 0) continue;
      Add("a copy begins on disk", disk).copies[c] = {
          Record::kPending, disk, false, false, 0, Live()};
    }
  }

  void Pull(int c) {
    const Copy& copy = s_.copies[c];
    if (copy.record != Record::kPending) return;
    if (copy.visible || Has(Bug::kGoodBeforeComplete)) {
      Add("the record calls good copy", c).copies[c].record = Record::kGood;
    }
    if (copy.visible) return;
    Copy& again = Add("the pull starts again for copy", c).copies[c];
    again.has = 0;
    again.wanted = Live();
    for (const Copy& source : s_.copies) {
      if (!source.visible) continue;
      Add("blocks are pulled into copy", c).copies[c].has |= source.has & copy.wanted;
    }
    if (copy.has == copy.wanted) {
      Copy& next = Add("its disk publishes copy", c).copies[c];
      next.visible = true;
      next.wanted = 0;
    }
  }

  void Drop(int c) {
    const Copy& copy = s_.copies[c];
    const int good = s_.Count([&](const Copy& other) {
      return &other != &copy &&
             (other.record == Record::kGood ||
              (other.record == Record::kPending && Has(Bug::kDropBeforeSuccessor)));
    });
    if (good >= world_.chain && copy.record != Record::kPending) {
      Add("the record drops copy", c).copies[c].record = Record::kDropped;
    }
    if (copy.record != Record::kDropped) return;
    State& next = Add("an order deletes copy", c);
    for (Copy& hit : next.copies) {
      if (&hit != &next.copies[c] && !(Has(Bug::kDeleteOfAnyGeneration) && hit.disk == copy.disk)) {
        continue;
      }
      hit.visible = false;
      hit.has = 0;
    }
  }

  const ExtentWorld& world_;
  const State& s_;
  std::vector<Step>& steps_;
};

const char* LossIn(const State& state) {
  Blocks readable = 0;
  for (const Copy& copy : state.copies) {
    if (copy.record != Record::kGood && copy.record != Record::kDamaged) continue;
    const Blocks has = copy.visible ? copy.has : Blocks{0};
    if (!copy.faulty && Without(state.Needed(), has) != 0) return "a good copy lacks a named block";
    readable |= has;
  }
  return Without(state.Needed(), readable) != 0 ? "no copy has a named block" : nullptr;
}

bool IsDrained(const Copy& copy) {
  return copy.record == Record::kDropped && !copy.visible && !copy.faulty;
}

std::string WayTo(const std::vector<Step>& found, size_t position) {
  std::string way;
  for (; position != 0; position = found[position].from) {
    const Step& step = found[position];
    way.insert(0, "\n  " + std::string(step.what) + " " + std::to_string(step.which));
  }
  return way;
}

}  // namespace

// Breadth first, so that the way to a loss is a shortest one.
ExtentSearch Search(const ExtentWorld& world, uint64_t max_states) {
  std::vector<Step> found(1);
  for (uint8_t c = 0; c < world.chain; ++c) found[0].after.copies[c] = {Record::kGood, c, true};
  absl::flat_hash_set<uint64_t> seen{found[0].after.Hash()};
  ExtentSearch result;
  std::vector<Step> steps;
  uint32_t next = 0;
  for (; next < found.size() && found.size() < max_states && result.loss.empty(); ++next) {
    steps.clear();
    Rules(world, found[next].after, steps).AddAll();
    result.steps += steps.size();
    for (Step& step : steps) {
      if (!seen.insert(step.after.Hash()).second) continue;
      step.from = next;
      found.push_back(step);
      result.drained |= step.after.Needed() != 0 && step.after.Count(IsDrained) > 0;
      if (const char* loss = LossIn(step.after))
        result.loss = loss + WayTo(found, found.size() - 1);
    }
  }
  result.states = found.size();
  result.complete = next == found.size();
  return result;
}

std::vector<ExtentWorld> ExtentWorlds(int scale) {
  std::vector<ExtentWorld> all = {{"extent: seal and free", 3, 0, true, true},
                                  {"extent: repair and drain", 2, scale > 0 ? 2 : 1}};
  if (scale > 0) all.push_back({"extent: all together", 3, 1, true, true});
  return all;
}

}  // namespace cairn::objects::model
