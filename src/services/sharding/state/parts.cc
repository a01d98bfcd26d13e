#include "src/services/sharding/state/parts.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/check.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/applied_point.h"

namespace cairn::sharding {
namespace {

bool IsOfARange(Reason reason) {
  return reason == Reason::kCompacted || reason == Reason::kFutureRevision;
}

Status ErrorOf(Reason problem) {
  if (problem == Reason::kCompacted) return mvcc::RevisionIsCompacted();
  if (problem == Reason::kFutureRevision) return mvcc::FutureRevision();
  return problem == Reason::kLeaseNotFound ? lease::LeaseNotFound() : etcd::KeyNotFound();
}

// Goes through all conditions in the order in which the shards have voted.
class VoteCount {
 public:
  VoteCount(std::span<const Shard> shards, std::span<const Vote> votes)
      : shards_(shards), votes_(votes), next_(votes.size()) {}

  void Decide(const etcd::TxnRequest& txn, bool reached) {
    bool holds = true;
    for (const etcd::Compare& compare : txn.compare) holds = Holds(compare) && holds;
    if (reached) path.push_back(holds);
    taken.push_back(reached && holds);
    taken.push_back(reached && !holds);
    for (const bool success : {true, false}) {
      for (const etcd::RequestOp& op : success ? txn.success : txn.failure) {
        const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op);
        if (inner != nullptr) Decide(**inner, reached && holds == success);
      }
    }
  }
  // Whether each vote had exactly the conditions of its shard.
  bool fits() const { return std::ranges::equal(next_, votes_, {}, {}, Conditions); }

  etcd::TxnPath path;
  std::vector<bool> taken;  // by Vote::Problem::list

 private:
  static size_t Conditions(const Vote& vote) { return vote.conditions.size(); }

  bool Holds(const etcd::Compare& compare) {
    Vote::Result result = Vote::Result::kNoKey;
    for (size_t i = 0; i < votes_.size(); ++i) {
      if (!shards_[i].bounds.Clip({compare.key, compare.range_end})) continue;
      const size_t at = next_[i]++;
      if (at < Conditions(votes_[i])) result = std::max(result, votes_[i].conditions[at]);
    }
    return result == Vote::Result::kNoKey ? HoldsWithoutKey(compare)
                                          : result == Vote::Result::kHolds;
  }

  const std::span<const Shard> shards_;
  const std::span<const Vote> votes_;
  std::vector<size_t> next_;
};

}  // namespace

void Fields(auto& io, Is<LeaseNeeds> auto& v) { io(v.ids, v.all, v.root_index); }
void Fields(auto& io, Is<Vote::Problem> auto& v) { io(v.list, codec::Fixed(v.reason)); }
// Vote::repeated follows these, if there is one.
void Fields(auto& io, Is<Vote> auto& v) {
  io(v.prepared, codec::Fixed(v.conditions), v.problems, v.leases);
}
void Fields(auto& io, Is<Commit> auto& v) {
  io(v.id, v.path, v.prepared, v.leases, codec::Rest(v.shards));
}

std::string ReleaseCommand(const TryId& id) { return coding::Command(kRelease, id); }

void LeaseNeeds::Add(int64_t id) {
  if (id == 0 || all) return;
  const auto at = std::ranges::lower_bound(ids, id);
  if (at == ids.end() || *at != id) ids.insert(at, id);
  all = ids.size() > kMost;
  if (all) ids.clear();
}

std::string Encode(const Vote& vote) {
  std::string bytes = codec::Encode(vote);
  WireWriter writer(&bytes);
  if (vote.repeated.has_value()) Write(writer, *vote.repeated);
  return bytes;
}

std::optional<Vote> DecodeVote(std::string_view reply) {
  WireReader reader(reply);
  Vote vote = codec::Take<Vote>(reader);
  if (!reader.rest().empty()) vote.repeated = etcd::ReadPast(reader);
  return reader.done() ? std::optional(std::move(vote)) : std::nullopt;
}

Result<Commit> Tally(const TryId& id, const etcd::TxnRequest& txn, std::span<const Shard> shards,
                     std::span<const Vote> votes) {
  CHECK(!votes.empty() && votes.size() == shards.size());
  VoteCount count(shards, votes);
  count.Decide(txn, true);
  if (!count.fits()) {
    return Status(StatusCode::kInternal, Reason::kOther, "a shard's vote does not fit its part");
  }
  Commit commit{id, std::move(count.path), INT64_MAX, {{}, false, LogIndex(UINT64_MAX)}, {}};
  // etcd checks all puts before the ranges.
  const auto rank = [](const Vote::Problem& p) { return std::pair(IsOfARange(p.reason), p.list); };
  const Vote::Problem* first = nullptr;
  for (size_t i = 0; i < votes.size(); ++i) {
    const Vote& vote = votes[i];
    for (const Vote::Problem& problem : vote.problems) {
      if (problem.list >= count.taken.size() || !count.taken[problem.list]) continue;
      if (first == nullptr || rank(problem) < rank(*first)) first = &problem;
    }
    commit.shards.push_back(shards[i].group);
    commit.prepared = std::min(commit.prepared, vote.prepared);
    commit.leases.root_index = std::min(commit.leases.root_index, vote.leases.root_index);
    commit.leases.all = commit.leases.all || vote.leases.all;
    for (const int64_t lease : vote.leases.ids) commit.leases.Add(lease);
  }
  if (first != nullptr) return ErrorOf(first->reason);
  return commit;
}

std::string CommitCommand(const Commit& commit) { return coding::Command(kCommit, commit); }

std::optional<Commit> DecodeCommit(std::string_view body) {
  Commit commit;
  if (!codec::Decode(body, commit)) return std::nullopt;
  std::ranges::sort(commit.shards);
  if (std::ranges::adjacent_find(commit.shards) != commit.shards.end()) return std::nullopt;
  return commit;
}

}  // namespace cairn::sharding
