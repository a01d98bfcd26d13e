#include "tests/model/sharding_model.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "src/base/random.h"
#include "tests/model/sharding_world.h"

namespace cairn::sharding::model {
namespace {

constexpr int kStepsWithFaults = 1500, kMostSteps = 40'000;
constexpr int kMostTries = 4;
constexpr Keys kAllKeys = (1 << kKeys) - 1;

bool Has(Keys keys, int key) { return (keys >> key & 1) != 0; }
bool Contains(const std::vector<int>& all, int one) { return std::ranges::count(all, one) > 0; }
template <class T>
int Size(const T& all) {
  return static_cast<int>(all.size());
}

int ValueAt(const ShardState& state, int key, int revision = kNever) {
  int value = kDeleted;
  for (const Version& version : state.history) {
    if (version.key == key && version.revision <= revision) value = version.value;
  }
  return value;
}

void DropHidden(ShardState& state) {
  const std::vector<Version> all = state.history;
  std::erase_if(state.history, [&](const Version& version) {
    const auto hides = [&](const Version& other) {
      return other.key == version.key && other.revision > version.revision &&
             other.revision <= state.compacted;
    };
    return version.revision < state.compacted &&
           (version.value == kDeleted || std::ranges::any_of(all, hides));
  });
}

// The state of a history, and the steps of its root and shards.
class Groups {
 public:
  Groups(Bug bug, uint64_t seed, Walks* walks) : bug_(bug), random_(seed), walks_(*walks) {}

 protected:
  bool Is(Bug bug) const { return bug_ == bug; }
  int Pick(int n) { return static_cast<int>(random_.Below(static_cast<uint64_t>(n))); }
  bool OneIn(int n) { return Pick(n) == 0; }
  void Fail(std::string_view why) { walks_.failure = why; }
  int root_term() const { return Size(leaders_) - 1; }

  // ---- The root

  // 0: a deposed leader has used up its block.
  int Draw(int term, int count) {
    RootLeader& leader = leaders_[term];
    if (leader.next + count > leader.limit) {
      if (leader.frozen) return 0;
      reserved_ = leader.limit = leader.next + count + 20;  // stands for an entry that is awaited
    }
    return (leader.next += count) - count;
  }

  void Propose(Entry::Kind kind, int subject) {
    leaders_.back().tail.push_back({kind, subject, Draw(root_term(), 1), root_term()});
  }

  void CommitInRoot() {
    std::deque<Entry>& tail = leaders_.back().tail;
    if (tail.empty()) return;
    const Entry entry = tail.front();
    tail.pop_front();
    if (entry.term != root_term() && !Is(Bug::kItemInAnotherTerm)) return;
    root_.applied = entry.revision;
    if (entry.kind == Entry::kCommit) return Decide(entry);
    if (entry.kind >= Entry::kSeal) return Replace(entry);
    if (entry.kind == Entry::kHorizon) root_.horizon = std::max(root_.horizon, entry.subject);
    if (entry.kind == Entry::kLeaseEnd) root_.lease_ended = true;
    if (entry.kind == Entry::kUsers) ++root_.users;
    if (entry.kind == Entry::kLeaseEnd || entry.kind == Entry::kUsers)
      Happen(calls_[entry.subject], entry.revision);
    Feed(root_.list, entry);
  }

  void Happen(Call& call, int revision) {
    if (call.revision != 0) Fail("a call is applied twice");
    call.revision = revision;
    if (!call.dead) call.answered = clock_;
  }

  void Feed(const std::vector<int>& to, Entry item) {
    for (const int s : to) {
      item.after = std::exchange(root_.newest_item[s], item.revision);
      root_.feed[s].push_back(item);
    }
  }

  void Decide(const Entry& commit) {
    Try& attempt = tries_[commit.subject];
    const auto is_sealed = [this](int s) { return root_.sealed_at[s] != 0; };
    if ((attempt.oldest < root_.horizon && !Is(Bug::kCommitAfterHorizon)) ||
        (attempt.leased && root_.lease_ended && !Is(Bug::kCommitIgnoresLease)) ||
        (attempt.users != root_.users && !Is(Bug::kCommitIgnoresUsers)) ||
        (std::ranges::any_of(attempt.shards, is_sealed) && !Is(Bug::kCommitPassesSeal))) {
      attempt.refused = true;
      return;
    }
    Call& call = calls_[attempt.call];
    call.holds = attempt.holds;
    call.users = attempt.users;
    Happen(call, commit.revision);
    Feed(attempt.shards, commit);
    ++walks_.commits;
  }

  void Replace(const Entry& entry) {
    const Replacement& plan = replacements_[entry.subject];
    if (entry.kind == Entry::kBegin) {
      const auto is_listed = [this](int s) { return Contains(root_.list, s); };
      if (!root_.replacement && std::ranges::all_of(plan.old, is_listed))
        root_.replacement = entry.subject;
      return;
    }
    if (root_.replacement != entry.subject) return;
    if (entry.kind == Entry::kSeal) return Seal(plan, entry);
    root_.replacement.reset();
    if (entry.kind == Entry::kSwitch) return Switch(plan);
    for (const int s : plan.old) {
      if (std::exchange(root_.sealed_at[s], 0) == 0) continue;
      if (!Is(Bug::kCommitAfterUnseal)) root_.horizon = entry.revision;
      Feed({s}, entry);
      ++walks_.unseals;
    }
  }

  void Seal(const Replacement& plan, const Entry& entry) {
    for (const int s : plan.old) {
      if (root_.sealed_at[s] != 0) continue;
      root_.sealed_at[s] = entry.revision;
      Feed({s}, entry);
      if (Is(Bug::kMergeSealsTwice)) return;
    }
  }

  void Switch(const Replacement& plan) {
    const int from = plan.old.back();
    for (const int s : plan.fresh) {
      root_.newest_item[s] = root_.sealed_at[from];
      for (const Entry& item : root_.feed[from]) {
        if (item.revision > root_.sealed_at[from] && !Is(Bug::kSwitchSkipsItem)) Feed({s}, item);
      }
    }
    const auto first = std::ranges::find(root_.list, plan.old.front());
    root_.list.insert(root_.list.erase(first, first + Size(plan.old)), plan.fresh.begin(),
                      plan.fresh.end());
    ++walks_.switches;
  }

  void NewRootLeader() {
    const RootState before = root_;
    const std::deque<Entry> open = leaders_.back().tail;
    for (const Entry& entry : open) {
      if (entry.kind == Entry::kCommit) tries_[entry.subject].unknown = true;
    }
    for (int kept = Pick(Size(open) + 1); kept > 0; --kept) CommitInRoot();
    const std::deque<Entry> lost = std::exchange(leaders_.back().tail, open);
    leaders_.back().frozen = before;
    const int next = Is(Bug::kRootReusesRevisions) ? root_.applied + 1 : reserved_;
    leaders_.push_back({next, next, {}, {}});
    for (const Entry& entry : lost) late_.emplace_back(kRoot, entry);
  }

  // A question is confirmed, gets its revision, and is answered, in three steps.
  void Answer() {
    if (questions_.empty()) return;
    const auto at = questions_.begin() + Pick(Size(questions_));
    if (!at->leader || (leaders_[*at->leader].frozen && OneIn(4))) {
      at->leader = Is(Bug::kRootUnconfirmed) ? Pick(Size(leaders_)) : root_term();
      at->revision = 0;
      return;
    }
    RootLeader& leader = leaders_[*at->leader];
    if (at->revision == 0) {
      at->revision = at->call >= 0 ? leader.next - 1 : Draw(*at->leader, at->count + 4);
      return;
    }
    const auto is_before = [&](const Entry& entry) { return entry.revision <= at->revision; };
    if (std::ranges::any_of(leader.tail, is_before) && !Is(Bug::kTicketPassesFeed)) return;
    const Question question = *at;
    questions_.erase(at);
    RootState& root = leader.frozen ? *leader.frozen : root_;
    if (question.call < 0) return GiveTicket(root, question);
    Round& round = calls_[question.call].round;
    round.now = question.revision;
    round.list = root.list;
    round.newest_item = root.newest_item;
  }

  // The root holds back what follows a seal.
  int LastItemFor(const RootState& root, int s) const {
    return root.sealed_at[s] != 0 && !Is(Bug::kItemPassesSeal) ? root.sealed_at[s]
                                                               : root.newest_item[s];
  }

  void GiveTicket(RootState& root, const Question& question) {
    Gate& gate = shards_[question.shard].gates[question.gate];
    std::vector<Entry>& feed = root.feed[question.shard];
    const int last = std::min(question.revision, LastItemFor(root, question.shard));
    int after = question.position;
    std::erase_if(feed, [&](const Entry& item) { return item.revision <= after; });
    for (const Entry& item : feed) {
      if (item.revision > last) break;
      if (!faults_ || !OneIn(12)) gate.tail.push_back(item);  // a full replica refuses it
      after = item.revision;
    }
    if (Is(Bug::kFeedForgottenOnSend))
      std::erase_if(feed, [&](const Entry& item) { return item.revision <= last; });
    if (Is(Bug::kWriteJoinsEarlierTicket))
      std::ranges::move(std::exchange(gate.waiting, {}), std::back_inserter(gate.batch));
    int revision = question.revision;
    for (const Entry& command : std::exchange(gate.batch, {}))
      gate.tail.push_back({command.kind, command.subject, revision++, question.gate, after});
    gate.asking = false;
  }

  // ---- Shards

  void Submit(int s, const Entry& command) {
    Gate& gate = shards_[s].gates.back();
    gate.waiting.push_back(command);
    ++gate.taken;
  }

  void AskTicket(int s, int term) {
    Gate& gate = shards_[s].gates[term];
    const int position = shards_[s].SeenIn(term).position;
    const bool is_behind = position < LastItemFor(root_, s) && gate.tail.empty() && !gate.frozen;
    if (gate.asking || (gate.waiting.empty() && !is_behind)) return;
    gate.asking = true;
    gate.batch = std::exchange(gate.waiting, {});
    questions_.push_back({-1, s, term, position, Size(gate.batch)});
  }

  void NewShardLeader(int s) {
    Shard& shard = shards_[s];
    Gate deposed = shard.gates.back();
    deposed.frozen = shard.state;
    for (int kept = Pick(Size(deposed.tail) + 1); kept > 0; --kept) CommitInShard(s);
    for (const Entry& lost : shard.gates.back().tail) late_.emplace_back(s, lost);
    shard.gates.back() = deposed;
    shard.gates.emplace_back();
  }

  void CommitInShard(int s) {
    Shard& shard = shards_[s];
    Gate& gate = shard.gates.back();
    if (gate.tail.empty()) return;
    const Entry entry = gate.tail.front();
    gate.tail.pop_front();
    if (entry.kind == Entry::kImport) return ApplyImport(shard.state, imports_[entry.subject]);
    if (entry.is_item()) return ApplyItem(shard, entry);
    if (entry.term == shard.term()) ++gate.settled;
    const bool fits = (entry.term == shard.term() || Is(Bug::kRevisionInAnotherTerm)) &&
                      (entry.after == shard.state.position || Is(Bug::kCommandPassesLostItem)) &&
                      (!shard.state.sealed || Is(Bug::kSealedShardWrites));
    if (fits && ApplyCommand(shard, entry)) return;
    if (entry.kind == Entry::kPut) calls_[entry.subject].sent = false;
    if (entry.kind == Entry::kPrepare) tries_[entry.subject].refused = true;
  }

  void Write(Shard& shard, int revision, Keys keys, int value) {
    for (int key = 0; key < kKeys; ++key) {
      if (Has(keys & shard.keys, key)) shard.state.history.push_back({revision, key, value});
    }
  }

  void Advance(ShardState& state, int revision) {
    if (std::exchange(state.revision, revision) >= revision)
      Fail("a shard's revisions do not rise");
  }

  // The only conflict is between a condition and a write.
  bool Conflicts(const Shard& shard, const Call& call) const {
    return std::ranges::any_of(shard.state.parts, [&](const auto& part) {
      const Call& other = calls_[tries_[part.first].call];
      return (((call.then | call.otherwise) & other.compares) |
              (call.compares & (other.then | other.otherwise))) &
             shard.keys;
    });
  }

  // False: it is refused.
  bool ApplyCommand(Shard& shard, const Entry& command) {
    ShardState& state = shard.state;
    Advance(state, command.revision);
    if (command.kind == Entry::kRelease) {
      std::erase_if(state.parts, [&](const auto& part) {
        return Is(Bug::kReleaseHitsNextTry)
                   ? tries_[part.first].call == tries_[command.subject].call
                   : part.first == command.subject;
      });
      return true;
    }
    if (command.kind == Entry::kPut) {
      Call& put = calls_[command.subject];
      if (Conflicts(shard, put) && !Is(Bug::kWritePassesPart)) return false;
      Write(shard, command.revision, put.then, put.value);
      put.users = state.users;
      Happen(put, command.revision);
      return true;
    }
    const Call& txn = calls_[tries_[command.subject].call];
    if (Conflicts(shard, txn) && !Is(Bug::kPartPassesPart)) return false;
    ShardState::Part part{command.revision, state.users, true, false};
    for (int key = 0; key < kKeys; ++key) {
      if (!Has(txn.compares & shard.keys, key)) continue;
      part.holds &= ValueAt(state, key) == txn.expected[key];
      part.leased |= ValueAt(state, key) == kLeased;
    }
    state.parts[command.subject] = part;
    return true;
  }

  void ApplyItem(Shard& shard, const Entry& item) {
    ShardState& state = shard.state;
    if (item.after != state.position) return;
    Advance(state, state.position = item.revision);
    state.sealed = item.kind == Entry::kSeal;
    if (state.sealed) state.parts.clear();
    if (item.kind == Entry::kUsers) ++state.users;
    if (item.kind == Entry::kHorizon)
      std::erase_if(state.parts, [&](auto& part) { return part.second.revision < item.subject; });
    if (item.kind == Entry::kCompact) {
      state.compacted = std::max(state.compacted, item.subject);
      DropHidden(state);
    }
    for (int key = 0; key < kKeys && item.kind == Entry::kLeaseEnd; ++key) {
      if (ValueAt(state, key) == kLeased) Write(shard, item.revision, 1 << key, kDeleted);
    }
    if (item.kind == Entry::kCommit && state.parts.erase(item.subject) > 0) {
      const Try& attempt = tries_[item.subject];
      const Call& txn = calls_[attempt.call];
      Write(shard, item.revision, attempt.holds ? txn.then : txn.otherwise, txn.value);
    }
  }

  static void ApplyImport(ShardState& state, const Import& import) {
    if (state.live || import.after != state.imported) return;
    if (import.after > 0 && import.base != state.base) return;
    state.base = import.base;
    state.revision = state.imported = import.through;
    state.history.insert(state.history.end(), import.versions.begin(), import.versions.end());
    if (!import.last) return;
    state.live = true;
    state.position = import.through;
    state.users = import.users;
    state.compacted = import.compacted;
  }

  // ---- Messages that take their time

  void Deliver() {
    if (late_.empty()) return;
    const auto at = late_.begin() + Pick(Size(late_));
    const auto [to, entry] = *at;
    late_.erase(at);
    // One with a revision is an entry that a replica sends again.
    if (to == kRoot && entry.revision == 0) return Propose(entry.kind, entry.subject);
    if (to == kRoot) return leaders_.back().tail.push_back(entry);
    if (entry.kind == Entry::kRelease && entry.revision == 0) return Submit(to, entry);
    shards_[to].gates.back().tail.push_back(entry);
  }

  static constexpr int kRoot = -1;
  const Bug bug_;
  Random random_;
  Walks& walks_;
  int clock_ = 0;
  bool faults_ = true;
  std::vector<Call> calls_;
  std::vector<Try> tries_;
  std::vector<Import> imports_;
  std::vector<Replacement> replacements_;
  std::vector<Shard> shards_;
  RootState root_;
  int reserved_ = 2;
  std::vector<RootLeader> leaders_ = std::vector<RootLeader>(1);  // by term
  std::vector<Question> questions_;
  std::vector<std::pair<int, Entry>> late_;  // for a shard, or kRoot
};

// The steps of gateways, and those of the root's leader while it replaces shards.
class Actors : public Groups {
 public:
  using Groups::Groups;

 protected:
  void Act(int id) {
    Call& call = calls_[id];
    if (call.dead || call.answered != kNever) return;
    if (call.invoked < 0) {
      if (OneIn(patience_)) call.invoked = clock_;
      return;
    }
    if (OneIn(3)) call.list = root_.list;
    if (call.kind == Call::kRead) return Read(id);
    if (call.kind == Call::kWatch) return Watch(id);
    if (call.kind == Call::kTxn) return Coordinate(id);
    if (std::exchange(call.sent, true)) return;
    if (call.kind == Call::kRevoke) return Propose(Entry::kLeaseEnd, id);
    if (call.kind == Call::kChangeUsers) return Propose(Entry::kUsers, id);
    Submit(Owners(call.list, call.then).front(), {Entry::kPut, id});
  }

  std::vector<int> Owners(std::vector<int> list, Keys keys) const {
    std::erase_if(list, [&](int s) { return (shards_[s].keys & keys) == 0; });
    return list;
  }

  void Coordinate(int id) {
    Call& call = calls_[id];
    if (OneIn(150)) call.dead = true;
    if (call.current < 0) {
      call.dead |= ++call.tries > kMostTries;
      call.current = Size(tries_);
      return tries_.push_back({.call = id, .shards = Owners(call.list, call.keys())});
    }
    const int number = call.current;
    Try& attempt = tries_[number];
    attempt.unknown |= attempt.proposed && OneIn(30);      // it has run out of patience
    const bool gives_in = !attempt.proposed && OneIn(25);  // to an older one, or a shard is slow
    if (attempt.refused || gives_in || (attempt.unknown && Is(Bug::kReleaseWhenUnknown))) {
      for (const int s : attempt.shards) late_.emplace_back(s, Entry{Entry::kRelease, number});
      call.dead |= attempt.unknown;
      call.current = -1;
      return;
    }
    const int s = attempt.shards[Pick(Size(attempt.shards))];
    const Keys keys = shards_[s].keys & call.keys();
    if ((attempt.sent & keys) == 0) {
      attempt.sent |= keys;
      return Submit(s, {Entry::kPrepare, number});
    }
    const auto part = shards_[s].state.parts.find(number);
    if ((attempt.voted & keys) == 0 && part != shards_[s].state.parts.end()) {
      attempt.voted |= keys;
      attempt.holds &= part->second.holds;
      attempt.leased |= part->second.leased;
      attempt.oldest = std::min(attempt.oldest, part->second.revision);
      attempt.users = std::min(attempt.users, part->second.users);
    } else if (attempt.voted == call.keys() && !std::exchange(attempt.proposed, true)) {
      late_.emplace_back(kRoot, Entry{Entry::kCommit, number});
    }
  }

  // One step of a round. If a shard has closed in it, this returns that shard and its state.
  std::pair<const Shard*, const ShardState*> Close(int id) {
    Round& round = calls_[id].round;
    if (!std::exchange(round.asked, true)) questions_.push_back({.call = id});
    if (round.now == 0) return {};
    const std::vector<int> open = Owners(Is(Bug::kNowWithAnotherList) ? root_.list : round.list,
                                         calls_[id].compares & ~round.closed);
    const int s = open[Pick(Size(open))];
    const Shard& shard = shards_[s];
    if (!round.leader[s] || OneIn(10)) {  // a majority confirms it after `now` was drawn
      round.leader[s] = Is(Bug::kCloseUnconfirmed) ? Pick(shard.term() + 1) : shard.term();
      const Gate& gate = shard.gates[*round.leader[s]];
      round.waits_for[s] = gate.taken - Size(gate.waiting);
      return {};
    }
    const ShardState& state = shard.SeenIn(*round.leader[s]);
    if ((state.sealed && !Is(Bug::kSealedShardCloses)) || state.compacted > round.now) {
      round = {};
      return {};
    }
    if (shard.gates[*round.leader[s]].settled < round.waits_for[s] && !Is(Bug::kCloseSkipsGate))
      return {};
    if (state.position < round.newest_item[s] && !state.sealed && !Is(Bug::kCloseSkipsFeed))
      return {};
    round.closed |= shard.keys & calls_[id].compares;
    return {&shard, &state};
  }

  void Read(int id) {
    Call& call = calls_[id];
    const auto [shard, state] = Close(id);
    for (int key = 0; key < kKeys && shard != nullptr; ++key) {
      if (Has(shard->keys, key)) call.got[key] = ValueAt(*state, key, call.round.now);
    }
    if (call.round.closed == call.compares) Happen(call, call.round.now);
  }

  void Watch(int id) {
    Call& call = calls_[id];
    if (OneIn(3)) {
      const Shard& shard = shards_[call.list[Pick(Size(call.list))]];
      Receive(call, shard.keys, shard.state, shard.state.revision);
    } else if (const auto [shard, state] = Close(id); shard != nullptr) {
      Receive(call, shard->keys, *state, call.round.now);
      if (call.round.closed == call.compares) call.round = {};
    }
    if (call.dead) return;
    int through = kNever;
    for (int key = 0; key < kKeys; ++key) {
      const bool is_quiet = std::ranges::count(call.held, key, &Version::key) == 0;
      if (Has(call.compares, key) && !(is_quiet && Is(Bug::kWatchSkipsQuietShard)))
        through = std::min(through, call.complete[key]);
    }
    if (through == kNever) return;
    std::ranges::sort(call.held);
    const auto rest = std::ranges::upper_bound(call.held, through, {}, &Version::revision);
    call.events.insert(call.events.end(), call.held.begin(), rest);
    call.held.erase(call.held.begin(), rest);
    call.events_through = std::max(call.events_through, through);
  }

  // An inner watch gets all events of its shard up to `through`.
  static void Receive(Call& call, Keys keys, const ShardState& state, int through) {
    for (int key = 0; key < kKeys; ++key) {
      if (!Has(keys & call.compares, key)) continue;
      call.dead |= call.complete[key] + 1 < state.compacted;
      for (const Version& event : state.history) {
        if (event.key == key && event.revision > call.complete[key] && event.revision <= through)
          call.held.push_back(event);
      }
      call.complete[key] = std::max(call.complete[key], through);
    }
  }

  // ---- Replacing shards

  void Drive() {
    if (!root_.replacement) return Begin();
    const int number = *root_.replacement;
    const Replacement& plan = replacements_[number];
    if (faults_ && OneIn(150)) return Propose(Entry::kGiveUp, number);
    if (const int seal = root_.sealed_at[plan.old.back()]; seal != 0) {
      const auto has_seal = [this](int s) {
        return shards_[s].state.position >= root_.sealed_at[s];
      };
      if (std::ranges::all_of(plan.old, has_seal) && Copy(number, seal, /*last=*/true))
        Propose(Entry::kSwitch, number);
      return;
    }
    Call& reader = calls_.back();
    if (reader.round.now == 0 || (reader.round.closed != kAllKeys && !Is(Bug::kCopySkipsClose))) {
      if (OneIn(8)) Propose(Entry::kSeal, number);
      Close(Size(calls_) - 1);
    } else if (Copy(number, reader.round.now, /*last=*/false)) {
      reader.round = {};
    }
  }

  void Begin() {
    if (!faults_ || Size(shards_) + 2 > kMostShards || !OneIn(6)) return;
    const int at = Pick(Size(root_.list));
    Replacement plan{{root_.list[at]}, {}};
    if (at + 1 < Size(root_.list) && OneIn(2)) plan.old.push_back(root_.list[at + 1]);
    Keys keys = 0;
    for (const int s : plan.old) keys |= shards_[s].keys;
    const Keys low = OneIn(2) ? keys & -keys : keys;
    for (const Keys part : {low, keys & ~low}) {
      if (part == 0) continue;
      plan.fresh.push_back(Size(shards_));
      shards_.emplace_back().keys = part;
    }
    replacements_.push_back(plan);
    Propose(Entry::kBegin, Size(replacements_) - 1);
  }

  // Sends one piece to a new shard. True: all of them have everything up to `goal`.
  bool Copy(int number, int goal, bool last) {
    const Replacement& plan = replacements_[number];
    const auto lacks = [&](int s) { return shards_[s].state.imported < goal; };
    const auto target = std::ranges::find_if(plan.fresh, lacks);
    if (target == plan.fresh.end()) return true;
    const Shard& to = shards_[*target];
    if (to.gates.back().tail.size() > 1) {
      CommitInShard(*target);
      return false;
    }
    const ShardState& first = shards_[plan.old.back()].state;
    const int after = to.state.imported;
    const int through = OneIn(2) ? goal : after + 1 + Pick(goal - after);
    Import import{after == 0 ? first.compacted : to.state.base,
                  after,
                  through,
                  {},
                  last && through == goal,
                  first.users,
                  first.compacted};
    for (const int s : plan.old) {
      const ShardState& from = shards_[s].state;
      if (after == 0 && from.compacted != import.base) return false;
      if (from.compacted != import.base && from.compacted > after + 1 &&
          !Is(Bug::kImportLosesTombstones)) {
        Propose(Entry::kGiveUp, number);
        return false;
      }
      std::ranges::copy_if(from.history, std::back_inserter(import.versions), [&](const auto& v) {
        return Has(to.keys, v.key) && v.revision > after && v.revision <= through;
      });
    }
    std::ranges::sort(import.versions);
    imports_.push_back(std::move(import));
    shards_[*target].gates.back().tail.push_back({Entry::kImport, Size(imports_) - 1});
    return false;
  }

  const int patience_ = OneIn(2) ? 4 : 30;  // of clients, before they call
};

class History final : public Actors {
 public:
  using Actors::Actors;

  void Run() {
    Invent();
    for (; clock_ < kStepsWithFaults; ++clock_) Step();
    faults_ = false;
    for (Call& call : calls_) call.dead = true;
    for (; clock_ < kMostSteps && !IsQuiet(); ++clock_) Step();
    if (!IsQuiet()) return Fail("a part, an item or a replacement stays for ever");
    Replay();
  }

 private:
  void Invent() {
    const int cuts = Pick(4);
    for (int key = 0; key < kKeys; ++key) {
      if (key == 0 || (cuts != key && cuts + key != 0)) {
        root_.list.push_back(Size(shards_));
        shards_.emplace_back().state.live = true;
      }
      shards_.back().keys |= 1 << key;
      shards_.back().state.history.push_back({1, key, kLeased});
    }
    for (int count = 6 + Pick(5); count > 0; --count) InventCall(calls_.emplace_back());
    calls_.emplace_back().kind = Call::kCopy;
    calls_.back().compares = kAllKeys;
  }

  void InventCall(Call& call) {
    constexpr std::array kKinds = {Call::kPut,  Call::kPut,   Call::kPut,    Call::kTxn,
                                   Call::kTxn,  Call::kTxn,   Call::kTxn,    Call::kRead,
                                   Call::kRead, Call::kWatch, Call::kRevoke, Call::kChangeUsers};
    const int a = Pick(kKeys), b = (a + 1 + Pick(kKeys - 1)) % kKeys;
    call.kind = kKinds[Pick(Size(kKinds))];
    call.value = kLeased + Size(calls_);
    call.list = root_.list;
    if (call.kind == Call::kPut) call.then = 1 << a;
    if (call.kind == Call::kRead || call.kind == Call::kWatch) call.compares = 1 + Pick(kAllKeys);
    if (call.kind != Call::kTxn) return;
    call.compares = OneIn(4) ? 0 : 1 << a;
    call.then = 1 << b | (call.compares == 0 || OneIn(2) ? 1 << a : 0);
    call.otherwise = OneIn(2) ? 1 << Pick(kKeys) : 0;
    call.expected[a] = OneIn(3) ? kDeleted : kLeased;
  }

  void Step() {
    const int s = OneIn(2) ? root_.list[Pick(Size(root_.list))] : Pick(Size(shards_));
    const int term = shards_[s].term(), choice = Pick(120);
    const int recent = leaders_.back().next - 1 - Pick(16);
    if (choice < 36) return Act(Pick(Size(calls_) - 1));
    if (choice < 48) return AskTicket(s, OneIn(4) ? Pick(term + 1) : term);
    if (choice < 78) return Answer();
    if (choice < 98) return CommitInShard(s);
    if (choice < 106) return CommitInRoot();
    if (choice < 110) return Deliver();
    if (choice < 116 && replaces_) return Drive();
    if (choice == 116 && OneIn(4) && !Is(Bug::kNoHorizon)) return Propose(Entry::kHorizon, recent);
    if (!faults_) return;
    if (choice == 117 && compacts_ && OneIn(3)) return Propose(Entry::kCompact, recent);
    if (choice == 118 && OneIn(2)) return NewShardLeader(s);
    if (choice == 119 && OneIn(4)) return NewRootLeader();
  }

  bool IsQuiet() const {
    const auto is_quiet = [this](int s) {
      const Gate& gate = shards_[s].gates.back();
      return gate.taken == gate.settled && gate.tail.empty() && shards_[s].state.parts.empty() &&
             shards_[s].state.position == root_.newest_item[s];
    };
    return late_.empty() && leaders_.back().tail.empty() && !root_.replacement &&
           std::ranges::all_of(root_.list, is_quiet);
  }

  void Replay() {
    std::vector<const Call*> order;
    for (const Call& call : calls_) {
      if (call.revision != 0) order.push_back(&call);
    }
    const auto place = [](const Call* c) { return 2 * c->revision + (c->kind == Call::kRead); };
    std::ranges::sort(order, {}, place);
    for (const Call* call : order) {
      for (const Call* other : order) {
        if (call->answered < other->invoked && place(call) > place(other))
          Fail("the revisions contradict real time");
      }
      Replay(*call);
    }
    for (int key = 0; key < kKeys; ++key) {
      if (ValueAt(shards_[Owners(root_.list, 1 << key).front()].state, key) != values_[key])
        Fail("a key ends with another value");
    }
    for (const Call& call : calls_) {
      std::vector<Version> due;
      std::ranges::copy_if(changes_, std::back_inserter(due), [&](const Version& change) {
        return Has(call.compares, change.key) && change.revision <= call.events_through;
      });
      if (call.events != due) Fail("a watch has got other events");
      walks_.events += due.size();
    }
  }

  void Replay(const Call& call) {
    if (call.kind == Call::kChangeUsers) ++users_;
    if (call.then != 0 && call.users != users_) Fail("other users have judged a write");
    bool holds = true;
    for (int key = 0; key < kKeys; ++key) {
      if (!Has(call.compares, key)) continue;
      if (call.kind == Call::kRead && call.got[key] != values_[key]) Fail("a read is wrong");
      if (call.kind == Call::kTxn) holds &= values_[key] == call.expected[key];
    }
    if (holds != call.holds) Fail("a transaction has taken the wrong branch");
    for (int key = 0; key < kKeys; ++key) {
      const bool ends = call.kind == Call::kRevoke && values_[key] == kLeased;
      if (!ends && !Has(holds ? call.then : call.otherwise, key)) continue;
      values_[key] = ends ? kDeleted : call.value;
      changes_.push_back({call.revision, key, values_[key]});
    }
  }

  const bool replaces_ = !OneIn(3), compacts_ = OneIn(2);
  // Of the replay.
  Values values_ = {kLeased, kLeased, kLeased};
  int users_ = 0;
  std::vector<Version> changes_;
};

}  // namespace

Walks Walk(Bug bug, uint64_t histories) {
  Walks walks;
  while (walks.histories < histories && walks.failure.empty())
    History(bug, ++walks.histories, &walks).Run();
  return walks;
}

}  // namespace cairn::sharding::model
