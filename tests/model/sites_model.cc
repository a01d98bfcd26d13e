#include "tests/model/sites_model.h"

#include <absl/hash/hash.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "src/operations/sites/protocol/invariants.h"
#include "src/operations/sites/protocol/machine.h"
#include "src/operations/sites/protocol/orders.h"

namespace cairn::standby::model {
namespace {

using apply::SitePhase;
using apply::SiteRecord;
using apply::SiteRole;
using Writes = uint8_t;  // a bit for each

// The numbers of changes are left out, or else each detour would give new states.
uint64_t HashOf(SiteRecord record) {
  record.number = 0;
  record.order = std::min<uint64_t>(record.order, 1);
  std::ranges::sort(record.done);
  for (auto& [id, obstacle] : record.obstacles) obstacle.repeats = 0;
  return absl::HashOf(codec::Encode(record));
}

struct Record {
  explicit Record(SiteRecord made) : value(std::move(made)), hash(HashOf(value)) {}
  SiteRecord value;
  uint64_t hash;
};

// It waits before `step`.
struct Pass {
  SiteView view;
  Findings found;
  Step step;
  uint64_t hash = 0;
};

struct Member {
  std::shared_ptr<const Pass> pass;
  uint64_t staged = 0;    // a backup's number
  bool has_lone = false;  // the store with one replica
  bool has_plan = false, down = false;
};

struct Site {
  const SiteRecord& site() const { return record->value; }
  bool takes_writes() const { return site().fence == NodeId() || !fenced; }

  std::shared_ptr<const Record> record;
  std::vector<Member> members;
  Writes stored = 0, in_mount = 0;  // both are acknowledged
  bool fenced = false;              // its second store; the first follows the record at once
  bool paused = false;
  uint64_t fetched = 0;  // a backup's number
  bool has_key = true;
  // What really happened, for the invariants:
  bool follows = false, has_switched = false;
  std::vector<uint64_t> identities;
};

struct Backup {
  uint64_t identity = 0;
  Writes writes = 0;
  bool rotten = false;
};

struct State {
  uint64_t Hash() const {
    uint64_t hash = absl::HashOf(announced, verdicts, successors, switches, next_identity,
                                 std::tuple(orders, writes, saves, failures, harms, recoveries));
    for (const Backup& b : backups) hash = absl::HashOf(hash, b.identity, b.writes, b.rotten);
    for (const Site& s : sites) {
      hash = absl::HashOf(hash, s.record->hash, s.stored, s.in_mount, s.fenced, s.paused, s.fetched,
                          s.has_key, s.follows, s.has_switched, s.identities);
      for (const Member& m : s.members) {
        hash = absl::HashOf(hash, m.staged, m.has_lone, m.has_plan, m.down);
        if (m.pass)
          hash = absl::HashOf(hash, m.pass->hash, m.pass->view.site.number == s.site().number);
      }
    }
    return hash;
  }

  std::vector<Site> sites;
  std::vector<Backup> backups;                                  // the first has the number 1
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> announced;  // a fence and a backup
  std::map<std::pair<uint64_t, uint64_t>, Verdict> verdicts;
  std::map<uint64_t, uint64_t> successors, switches;
  uint64_t next_identity = 10;
  int orders = 0, writes = 0, saves = 0, failures = 0, harms = 0, recoveries = 0;
};

apply::SiteBackup Numbered(uint64_t number) { return {.number = number, .run = number}; }

template <class Map>
typename Map::mapped_type ValueIn(const Map& map, const typename Map::key_type& key) {
  const auto found = map.find(key);
  return found != map.end() ? found->second : typename Map::mapped_type();
}

// Other sites can see these, so a member may stop before each. A late change of the record loses,
// unless the record is the same, and then it might as well have come at once.
const char* NameIfShared(Task task) {
  switch (task) {
    case Task::kSaveLast:
      return "save";
    case Task::kAnnounce:
      return "announce";
    case Task::kCancelHandOver:
      return "cancel";
    case Task::kTakeHandOver:
      return "take the hand-over";
    case Task::kTakeOver:
      return "take over";
    case Task::kOrderSwitch:
      return "order the switch";
    default:
      return nullptr;
  }
}

// One step of one site, on a copy of the state.
class Move {
 public:
  Move(const SitesWorld& world, State before, size_t site)
      : state(std::move(before)), world_(world), site_(state.sites[site]) {}

  void Change(SiteRecord next) {
    const SiteRecord& now = site_.site();
    if (next.owner == now.owner) Judge(BrokenBy(now, next));
    if (next.phase == SitePhase::kClaim && now.phase != SitePhase::kClaim) JudgeTakeover(next);
    if (next.follows() && next.source != 0) site_.follows = true;
    site_.fenced &= next.fence != NodeId();
    site_.paused &= next.pauses_mounts() || next.fence != NodeId();
    site_.record = std::make_shared<const Record>(std::move(next));
  }

  // The mount has one write, and the other store another.
  void Write(bool in_mount) {
    Judge(BrokenBy(Writer{site_.follows && site_.site().fence == NodeId(), site_.has_switched}));
    (in_mount ? site_.in_mount : site_.stored) |= static_cast<Writes>(1 << state.writes++);
  }

  uint64_t Save() {
    const Backup made{site_.site().owner, site_.stored};
    const Backup& last = state.backups.back();
    if (last.identity != made.identity || last.writes != made.writes) state.backups.push_back(made);
    return state.backups.size();
  }

  // As FenceKeeper does.
  void KeepFences() {
    SiteRecord next = site_.site();
    if (next.pauses_mounts() && world_.bug != Bug::kMountsGoOn) {
      site_.stored |= std::exchange(site_.in_mount, 0);
      site_.paused = true;
    }
    site_.fenced = next.fence != NodeId();
    if (!next.pauses_mounts() || !next.done.empty()) return;
    next.done = {kFirstGroup.value};
    ++next.number;
    Change(next);
  }

  void Look() {
    for (const uint64_t identity : IdentitiesToWatch(ViewOf(0))) {
      const uint64_t successor = ValueIn(state.successors, identity);
      if (successor == 0) continue;
      if (world_.bug == Bug::kFormersUnwatched && identity != site_.site().owner) continue;
      return Change(Superseded(site_.site(), identity, successor));
    }
  }

  bool Recover() {
    const uint64_t identity = state.next_identity++;
    Result<SiteRecord> next = site_.site().Recovered(identity);
    if (!next.ok()) return false;
    if (world_.bug == Bug::kRecoveryLiftsFence) next = SiteRecord{.owner = identity};
    site_.members.resize(1);
    site_.members[0].pass.reset();
    site_.identities.push_back(identity);
    site_.in_mount = 0;
    Change(*next);
    return true;
  }

  void Begin(size_t member, bool leads, std::optional<Task> fails) {
    Pass pass{ViewOf(member), {}, {}};
    if (!leads) pass.view.leader = NodeId((member + 1) % site_.members.size() + 1);
    Continue(member, std::move(pass), fails);
  }

  // A task that fails may still have had its effect.
  void Resume(size_t member, bool has_effect, bool fails) {
    Pass pass = *std::exchange(site_.members[member].pass, nullptr);
    const Status outcome = has_effect ? Perform(member, pass) : OkStatus();
    pass.found.Note(pass.step.task, fails ? Failure() : outcome);
    Continue(member, std::move(pass), std::nullopt);
  }

  State state;
  const char* fault = nullptr;
  bool has_failed = false;

 private:
  void Judge(const char* broken) { fault = fault != nullptr ? fault : broken; }
  Status Failure() {
    has_failed = true;
    return {StatusCode::kUnavailable, "fails"};
  }

  SiteView ViewOf(size_t member) const {
    SiteView view;
    view.site = site_.site();
    view.self = view.leader = NodeId(member + 1);
    view.voters = site_.members.size();
    view.groups[kFirstGroup] = "default";
    view.has_plan = site_.members[member].has_plan;
    for (size_t i = 0; i < site_.members.size(); ++i) {
      view.members[NodeId(i + 1)] = "m";
      if (site_.members[i].down && world_.bug != Bug::kDownMembersUnseen)
        view.unreached.emplace_back(i + 1);
    }
    return view;
  }

  void Continue(size_t member, Pass pass, std::optional<Task> fails) {
    const bool is_current = pass.view.site.number == site_.site().number;
    for (;;) {
      pass.step = Decide(pass.view, pass.found);
      const Task task = pass.step.task;
      if (task == Task::kRest || (task == Task::kChange && !is_current)) return;
      if (task == Task::kChange) return Change(pass.step.record);
      if (task == Task::kSwitch) return Switch(pass.step.identity);
      if (NameIfShared(task) != nullptr) break;
      pass.found.Note(task, task == fails ? Failure() : Perform(member, pass));
    }
    pass.hash = absl::HashOf(HashOf(pass.view.site), pass.step.task);
    site_.members[member].pass = std::make_shared<const Pass>(std::move(pass));
  }

  // The store with one replica is on the last member, unless that is away.
  size_t HolderIn(const SiteRecord& site) const {
    size_t holder = site_.members.size();
    while (holder > 1 && std::ranges::count(site.away, NodeId(holder)) > 0) --holder;
    return holder;
  }

  Offer Survey(const SiteRecord& site) const {
    std::vector<uint64_t> chain = {site.source};
    for (uint64_t next = 0;
         (next = ValueIn(state.successors, chain.back())) != 0 && next != site.successor;)
      chain.push_back(next);
    Offer offer;
    apply::Candidate& candidate = offer.candidate;
    candidate.from = chain.back();
    for (const uint64_t identity : chain) {
      for (size_t i = 0; i < state.backups.size(); ++i) {
        if (state.backups[i].identity == identity) candidate.backup = Numbered(i + 1);
      }
    }
    for (size_t i = candidate.backup.number; i < state.backups.size(); ++i) {
      const uint64_t maker = state.backups[i].identity;
      if (std::ranges::count(chain, maker) + std::ranges::count(site_.identities, maker) == 0)
        offer.rival = {maker, i + 1};
    }
    const auto [fence, last] = ValueIn(state.announced, candidate.from);
    if (fence != 0 && ValueIn(state.verdicts, {candidate.from, fence}) != Verdict::kCancelled) {
      candidate.hand_over = NodeId(fence);
      candidate.backup = Numbered(last);
    }
    if (!site.wanted_backup.empty()) candidate.backup = Numbered(1);
    candidate.planned = candidate.hand_over != NodeId() && candidate.backup.number == last;
    return offer;
  }

  template <class Map>
  typename Map::mapped_type ClaimIn(Map& map, const typename Map::key_type& key,
                                    typename Map::mapped_type wanted) {
    if (world_.bug == Bug::kLastClaimWins) map.erase(key);
    return map.emplace(key, wanted).first->second;
  }

  Status Perform(size_t index, Pass& pass) {
    const SiteRecord& site = pass.view.site;
    const uint64_t backup = pass.step.backup.number;
    Findings& found = pass.found;
    Member& member = site_.members[index];
    switch (pass.step.task) {
      case Task::kSaveLast:
        found.last_backup = Numbered(Save());
        break;
      case Task::kAnnounce:
        state.announced[site.name()] = {site.fence.value, backup};
        break;
      case Task::kCancelHandOver:
        found.verdict =
            ClaimIn(state.verdicts, {site.name(), site.fence.value}, Verdict::kCancelled);
        break;
      case Task::kReadSwitch:
        found.switch_to = ValueIn(state.switches, site.owner);
        break;
      case Task::kChooseSource:
        found.source = site.wanted_source;
        if (std::ranges::count(state.backups, found.source, &Backup::identity) == 0)
          return {StatusCode::kNotFound, "no such site"};
        break;
      case Task::kSurvey:
        found.offer = Survey(site);
        if (world_.bug == Bug::kRivalUnseen) found.offer.rival = {};
        break;
      case Task::kPrepare:
        member.has_plan = true;
        [[fallthrough]];
      case Task::kStage:
        member.staged = backup;
        member.has_lone = HolderIn(site) == index + 1;
        found.stores = {{"lone", {NodeId(HolderIn(site))}}};
        break;
      case Task::kFetch:
        if (site_.fetched == backup) break;
        if (!state.backups[backup - 1].rotten) site_.fetched = backup;
        if (site_.fetched == backup || world_.bug == Bug::kRotUnseen) break;
        return {StatusCode::kDataLoss, "rot"};
      case Task::kCheckKey:
        if (site_.has_key || world_.bug == Bug::kKeyUnchecked) break;
        return {StatusCode::kFailedPrecondition, "no key"};
      case Task::kVerifyBytes:
        found.rehearsal.switch_ms = 1;
        break;
      case Task::kTakeHandOver:
        found.verdict = ClaimIn(
            state.verdicts, {site.candidate.from, site.candidate.hand_over.value}, Verdict::kTaken);
        if (found.verdict == Verdict::kTaken) NoteSwitched(site.candidate.from);
        break;
      case Task::kTakeOver:
        found.successor = ClaimIn(state.successors, site.candidate.from, site.successor);
        break;
      case Task::kMakePlan:
        found.plan = "plan";
        break;
      case Task::kOrderSwitch:
        state.switches[site.owner] = site.successor;
        break;
      default:
        break;
    }
    return OkStatus();
  }

  Site* SiteThatWas(uint64_t identity) {
    const auto found = std::ranges::find_if(state.sites, [&](const Site& site) {
      return std::ranges::count(site.identities, identity) > 0;
    });
    return found != state.sites.end() ? &*found : nullptr;
  }

  void NoteSwitched(uint64_t identity) {
    Site* const old = SiteThatWas(identity);
    if (old == nullptr) return;
    old->has_switched = true;
    if (old->takes_writes()) Judge(BrokenBy(Writer{.has_switched = true}));
  }

  // A member that has gone since the actor's look is no fault of the proof.
  void JudgeTakeover(const SiteRecord& next) {
    const apply::Candidate& candidate = next.candidate;
    const uint64_t number = candidate.backup.number;
    const Site* const old = SiteThatWas(candidate.from);
    const bool is_open =
        ValueIn(state.verdicts, {candidate.from, candidate.hand_over.value}) != Verdict::kCancelled;
    const Writes acknowledged =
        old != nullptr && is_open ? static_cast<Writes>(old->stored | old->in_mount) : Writes{0};
    size_t ready = 0;
    bool lone = false;
    for (const Member& member : site_.members) {
      const bool has = member.staged == number && !member.down;
      ready += has ? 1 : 0;
      lone |= has && member.has_lone;
    }
    Judge(BrokenBy(
        Takeover{.planned = candidate.planned,
                 .names_lacks = !next.lacks.empty(),
                 .chosen = !next.wanted_backup.empty(),
                 .has_all_acknowledged = (acknowledged & ~state.backups[number - 1].writes) == 0,
                 .has_majorities = lone && 2 * ready > site_.members.size(),
                 .has_bytes = site_.fetched == number,
                 .has_key = site_.has_key,
                 .passes_over_rival = Survey(next).rival.identity != 0}));
  }

  void Switch(uint64_t identity) {
    const SiteRecord before = site_.site();
    site_.stored = state.backups[before.backup.number - 1].writes;
    site_.in_mount = 0;
    site_.follows = site_.has_switched = false;
    site_.identities = {identity};
    for (Member& member : site_.members) member = {.pass = nullptr, .down = member.down};
    Change({.number = 1, .owner = identity, .backup = before.backup, .planned = before.planned});
  }

  const SitesWorld& world_;
  Site& site_;
};

// All steps from one state.
class Rules {
 public:
  using Visit = std::function<void(State, const char* what, const char* fault)>;

  Rules(const SitesWorld& world, const State& state, Visit visit)
      : world_(world), state_(state), hash_(state.Hash()), visit_(std::move(visit)) {}

  void AddAll() {
    for (at_ = 0; at_ < state_.sites.size(); ++at_) AddWork();
    if (!moves_) visit_(state_, "nothing more happens", FaultAtRest());
    for (at_ = 0; at_ < state_.sites.size(); ++at_) {
      AddOrders();
      AddLoad();
      AddFaults();
    }
  }

 private:
  const Site& site() const { return state_.sites[at_]; }

  // `make` may return false if that step is not possible.
  template <class Make>
  void Add(const char* what, Make make) {
    Move move(world_, state_, at_);
    if constexpr (std::is_void_v<decltype(make(move))>) {
      make(move);
    } else if (!make(move)) {
      return;
    }
    if (move.fault == nullptr && move.state.Hash() == hash_) return;
    moves_ = true;
    visit_(std::move(move.state), what, move.fault);
  }

  void AddWork() {
    Add("fence", [](Move& move) { move.KeepFences(); });
    Add("look", [](Move& move) { move.Look(); });
    for (size_t i = 0; i < site().members.size(); ++i) {
      const Member& member = site().members[i];
      if (member.down) continue;
      if (member.pass != nullptr) {
        Add(NameIfShared(member.pass->step.task), [i](Move& move) { move.Resume(i, true, false); });
        continue;
      }
      // Two that believe so at once are enough.
      Add("pass", [i](Move& move) { move.Begin(i, i < 2, std::nullopt); });
    }
  }

  void AddOrders() {
    if (state_.orders == world_.orders) return;
    using Kind = SiteOrder::Kind;
    const std::pair<const char*, SiteOrder> orders[] = {
        {"`hand-over`", {Kind::kHandOver}},
        {"`promote`", {.kind = Kind::kPromote, .only_planned = true}},
        {"`promote --yes`", {Kind::kPromote}},
        {"`promote --backup=1`", {.kind = Kind::kPromote, .wanted_backup = "1"}},
        {"`resume`", {Kind::kResume}},
        {"`rehearse`", {Kind::kRehearse}},
        {"`follow --from=NEWEST`", {Kind::kFollow, state_.backups.back().identity}},
        {"`follow --from=TYPO`", {Kind::kFollow, 99}}};
    for (const auto& each : orders) {
      const Result<SiteRecord> next = Obey(site().site(), each.second, state_.next_identity);
      if (!next.ok() || next->number == site().site().number) continue;
      Add(each.first, [&](Move& move) {
        ++move.state.orders;
        move.state.next_identity += next->successor == state_.next_identity ? 1 : 0;
        move.Change(*next);
      });
    }
  }

  void AddLoad() {
    if (site().takes_writes() && state_.writes < world_.writes) {
      Add("write", [](Move& move) { move.Write(/*in_mount=*/false); });
      if (!site().paused) Add("close a file", [](Move& move) { move.Write(/*in_mount=*/true); });
    }
    if (site().site().fence != NodeId() || state_.saves == world_.backups) return;
    Add("back up", [this](Move& move) {
      ++move.state.saves;
      return move.Save() > state_.backups.size();
    });
  }

  void AddFaults() {
    if (state_.recoveries < world_.recoveries) {
      Add("`recover`", [](Move& move) {
        ++move.state.recoveries;
        return move.Recover();
      });
    }
    if (state_.harms < world_.harms) AddHarms();
    if (state_.failures == world_.failures) return;
    for (size_t i = 0; i < site().members.size(); ++i) {
      const Member& member = site().members[i];
      if (member.down) continue;
      const auto fail = [this](const char* what, const auto& make) {
        Add(what, [&](Move& move) {
          ++move.state.failures;
          make(move);
          return move.has_failed;
        });
      };
      if (member.pass == nullptr) {
        for (const Task task : {Task::kOpen, Task::kStage, Task::kFetch})
          fail("pass, and fail", [&](Move& move) { move.Begin(i, i < 2, task); });
      } else {
        fail("fail", [i](Move& move) { move.Resume(i, false, true); });
        fail("succeed, and see a failure", [i](Move& move) { move.Resume(i, true, true); });
      }
    }
  }

  // They come before the order, because no proof foresees the future.
  void AddHarms() {
    if (site().site().role != SiteRole::kStandby || site().site().order != 0) return;
    const auto harm = [this](const char* what, const auto& make) {
      Add(what, [&](Move& move) {
        ++move.state.harms;
        make(move.state, move.state.sites[at_]);
      });
    };
    harm("rot", [](State& state, Site&) { state.backups.back().rotten = true; });
    harm("lose the key", [](State&, Site& own) { own.has_key = false; });
    if (site().members.size() < 3) return;
    harm("lose a member", [](State&, Site& own) { own.members.back().down = true; });
  }

  // All members have done what they can, and have looked into the repository.
  const char* FaultAtRest() const {
    int writers = 0;
    bool has_way_on = false;
    for (const Site& each : state_.sites) {
      const SiteRecord& record = each.site();
      writers += each.takes_writes() ? 1 : 0;
      const bool waits = record.has_order();
      if (waits && record.obstacles.empty()) return "an order waits for ever, and names no cause";
      if (waits && !record.revocable && record.source != 0)
        return "an order waits for ever, and cannot be taken back";
      has_way_on |= record.follows() || Obey(record, {SiteOrder::Kind::kResume}, 0).ok();
    }
    if (writers > 1) return BrokenBy(Writer{.overlap = env::Duration::max()});
    return has_way_on ? nullptr : "no order makes a site take writes";
  }

  const SitesWorld& world_;
  const State& state_;
  const uint64_t hash_;
  const Visit visit_;
  size_t at_ = 0;
  bool moves_ = false;
};

State FirstState(const SitesWorld& world) {
  State state;
  state.backups = {{.identity = 1}};
  for (const int members : world.members) {
    const uint64_t identity = state.sites.size() + 1;
    Site& site = state.sites.emplace_back();
    SiteRecord record{.owner = identity};
    site.follows = site.fenced = identity != 1;
    if (site.follows) {
      record = record.Become(SiteRole::kStandby);
      record.source = 1;
      record.replaces_data = true;
    }
    site.record = std::make_shared<const Record>(record);
    site.members.resize(static_cast<size_t>(members));
    site.identities = {identity};
  }
  return state;
}

}  // namespace

SitesSearch Search(const SitesWorld& world, uint64_t max_states) {
  SitesSearch search;
  const auto expand = [&](const State& state, const auto& visit) {
    for (const Site& each : state.sites) {
      const SiteRecord& site = each.site();
      const bool promoted = site.role == SiteRole::kActive && site.backup.number != 0;
      search.switched |= promoted && site.planned;
      search.forced |= promoted && !site.planned;
      search.rehearsed |= site.rehearsal.switch_ms != 0;
    }
    Rules(world, state, visit).AddAll();
  };
  static_cast<cairn::model::Searched&>(search) =
      cairn::model::SearchAll(FirstState(world), max_states, expand);
  return search;
}

std::vector<SitesWorld> SitesWorlds(int scale) {
  return {{.name = "sites: switch", .members = {1, 1}, .orders = 3 + scale, .failures = 1},
          {.name = "sites: two leaders", .members = {2, 2}, .orders = 2 + scale},
          {.name = "sites: harm", .members = {1, 3}, .orders = 2, .writes = scale, .harms = 1},
          {.name = "sites: recovery",
           .members = {1, 1},
           .orders = 3,
           .writes = scale,
           .backups = 1,
           .recoveries = 1},
          {.name = "sites: two standbys", .members = {1, 1, 1}, .orders = 3, .writes = scale}};
}

}  // namespace cairn::standby::model
