#include "sim/stores.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace cairn::sim {

using placement::StoreRecord;

Stores::Stores(env::sim::World& world, Cluster& cluster, const RunOptions& options)
    : world_(world), cluster_(cluster), options_(options), random_(options.seed ^ 0x73746f72) {
  options_.clients = 1;
  options_.keys = 2;
  options_.think_time_max = env::milliseconds(200);
}

void Stores::Start() {
  on_ = true;
  // Stores make a run dearer, so most runs have them only for the last third of the faults.
  const env::Duration wait = options_.safety_phase * (random_.Chance(0.2) ? 0 : 2) / 3;
  world_.After(wait, [this] { Strike(); });
}

void Stores::Strike() {
  if (!on_) return;
  const auto gap = static_cast<uint64_t>(options_.election.count()) * (random_.Chance(0.5) ? 1 : 3);
  world_.After(env::Duration(random_.Below(gap)), [this] { Strike(); });
  FollowMap();
  const auto& all = map_.all();
  if (all.empty()) return Create();
  const StoreRecord& store =
      std::next(all.begin(), static_cast<ptrdiff_t>(random_.Below(all.size())))->second;
  const uint64_t dice = random_.Below(100);
  if (dice < 12) return all.size() == 1 && random_.Chance(0.4) ? Create() : Remove(store);
  if (dice < 20) return Reopen(kFirstGroup);
  if (dice < 40) return Reopen(store.group);
  if (!store.moving() || random_.Chance(0.3)) Move(store);
}

void Stores::Create() {
  // Requests that wait for a leader would otherwise make many stores at once.
  if (world_.now() < asking_until_) return;
  const member::NewStore store{.name = "s" + std::to_string(++names_), .where = Anywhere()};
  Ask([store](member::StoreAdmin& admin, env::Time deadline, auto done) {
    admin.Create(store, deadline, std::move(done));
  });
}

void Stores::Move(const StoreRecord& store) {
  Ask([name = store.name, to = Anywhere()](member::StoreAdmin& admin, env::Time deadline,
                                           auto done) {
    admin.Move(name, to, deadline, std::move(done));
  });
}

void Stores::Remove(const StoreRecord& store) {
  Ask([name = store.name](member::StoreAdmin& admin, env::Time deadline, auto done) {
    admin.Remove(name, deadline, std::move(done));
  });
}

void Stores::Reopen(GroupId group) {
  const size_t i = cluster_.AnyMember(random_, group);
  if (!options_.AnyFault() || cluster_.member(i, group) == nullptr) return;
  cluster_.ReopenSoon(i, {group, random_.Below(6), random_.Chance(0.7)});
  ++counts_.reopened;
}

member::Where Stores::Anywhere() {
  static constexpr uint32_t kCopies[] = {placement::kEverywhere, 1, 1, 2, 2, 3, 3};
  member::Where where{.copies = kCopies[random_.Below(std::size(kCopies))]};
  if (random_.Chance(0.2)) return where;
  std::vector<size_t> voters = cluster_.Voters();
  while (voters.size() > where.copies) {
    voters.erase(voters.begin() + static_cast<ptrdiff_t>(random_.Below(voters.size())));
  }
  for (const size_t i : voters) where.members.push_back(cluster_.id(i));
  return where;
}

void Stores::Ask(Request request) {
  const size_t i = cluster_.AnyMember(random_);
  env::sim::Process* process = cluster_.LoopOf(i);
  if (process == nullptr) return;
  const env::Duration timeout = 4 * options_.election;
  asking_until_ = world_.now() + timeout;
  process->Post([this, i, process, timeout, request = std::move(request)] {
    if (cluster_.process(i) == nullptr || cluster_.process(i)->lane() != process->lane()) return;
    request(cluster_.process(i)->admin(), process->Now() + timeout, [this, process](const auto&) {
      world_.At(process->Moment(), [this] {
        asking_until_ = {};
        FollowMap();
      });
    });
  });
}

void Stores::FollowMap() {
  for (size_t i = 0; i < cluster_.size(); ++i) {
    const member::Host* host = cluster_.process(i);
    if (host == nullptr || host->stores().version() <= map_.version()) continue;
    const placement::StoreMap before = std::exchange(map_, host->stores());
    for (const auto& [group, store] : before.all()) {
      const StoreRecord* now = map_.Find(group);
      if (now == nullptr) clients_.at(group)->Stop();
      if (now != nullptr && store.moving() && !now->moving()) ++counts_.moved;
    }
    for (const auto& [group, store] : map_.all()) {
      if (clients_.contains(group)) continue;
      cluster_.ChecksOf(store);
      clients_[group] = std::make_unique<Clients>(world_, cluster_, options_, group);
      clients_[group]->Start();
      ++counts_.made;
    }
  }
}

// ---- The end of a run ----

bool Stores::Repeat(Must must, const char* what, absl::FunctionRef<bool()> step) {
  env::Time next;
  bool done = false;
  return must(what, [&] {
    if (done || world_.now() < std::max(next, asking_until_)) return done;
    next = world_.now() + options_.heartbeat;
    FollowMap();
    return done = step();
  });
}

bool Stores::Finish(Must must) {
  for (const auto& [group, clients] : clients_) clients->ResetProgress();
  if (!Repeat(must, "a store did not work, or its move did not end", [&] { return AllWork(); })) {
    return false;
  }
  const auto one_has_moved = [&] {
    if (!AllWork()) return false;
    if (counts_.moved > 0 || (counts_.made > 0 && cluster_.Voters().size() == 1)) return true;
    map_.all().empty() ? Create() : Move(map_.all().begin()->second);
    return false;
  };
  return Repeat(must, "no store could be made and moved", one_has_moved) &&
         Repeat(must, "the copies of a store did not agree", [&] { return AllAgree(); }) &&
         Repeat(must, "something of a removed store stayed", [&] { return AllGone(); });
}

// The nemesis only takes care that the first group survives. Another may lose its majority for
// good, to removals and damage. It must still be safe, and its removal must work.
bool Stores::IsLost(const StoreRecord& store) {
  const GroupChecks& checks = cluster_.ChecksOf(store);
  const auto is_out = [&](NodeId id) {
    const size_t i = cluster_.NumberOf(id);
    if (cluster_.removed(i)) return true;
    if (!cluster_.was_damaged(i) || cluster_.process(i) == nullptr) return false;
    if (checks.member(i) != nullptr) return !checks.member(i)->whole();
    return cluster_.process(i)->StatusOf(store.group).failure.code() == StatusCode::kDataLoss;
  };
  const auto lacks_majority = [&](const std::vector<NodeId>& voters) {
    return !voters.empty() && 2 * std::ranges::count_if(voters, is_out) >= std::ssize(voters);
  };
  std::vector<raft::ConfState> confs{checks.committed_conf()};
  for (size_t i = 0; i < cluster_.size(); ++i) {
    member::GroupMember* copy = checks.member(i);
    if (copy != nullptr && copy->whole()) confs.push_back(copy->replica().status().conf);
  }
  return std::ranges::any_of(confs, [&](const raft::ConfState& conf) {
    return lacks_majority(conf.voters) || lacks_majority(conf.voters_outgoing);
  });
}

bool Stores::AllWork() {
  return std::ranges::all_of(map_.all(), [&](const auto& entry) {
    const StoreRecord& store = entry.second;
    if (!IsLost(store)) return !store.moving() && clients_.at(store.group)->AllMadeProgress(1);
    counts_.lost = true;
    Remove(store);
    return false;
  });
}

bool Stores::AllAgree() {
  for (const auto& [group, clients] : clients_) clients->Stop();
  return std::ranges::all_of(map_.all(), [&](const auto& entry) {
    const StoreRecord& store = entry.second;
    const GroupChecks& checks = cluster_.ChecksOf(store);
    const auto agrees = [&](NodeId id) {
      const size_t i = cluster_.NumberOf(id);
      return checks.CaughtUp(i) && checks.member(i)->serves();
    };
    return IsLost(store) || (checks.committed_conf() == placement::ConfOf(store.wanted) &&
                             std::ranges::all_of(store.holders, agrees));
  });
}

bool Stores::AllGone() {
  for (const auto& [group, store] : map_.all()) Remove(store);
  if (!map_.all().empty()) return false;
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.IsMember(i)) continue;
    member::Host* host = cluster_.process(i);
    if (host == nullptr || host->wal().Groups() != std::vector{kFirstGroup}) return false;
    for (const std::string& path : cluster_.host(i).disk().Paths()) {
      if (path.starts_with("/data/groups/") && !path.starts_with("/data/groups/catalog"))
        return false;
    }
  }
  return true;
}

}  // namespace cairn::sim
