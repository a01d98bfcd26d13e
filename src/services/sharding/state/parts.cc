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

void PutNeeds(WireWriter& to, const LeaseNeeds& needs) {
  coding::PutNumbers(to, needs.ids);
  to.U8(needs.all ? 1 : 0);
  to.Varint(needs.root_index.value);
}

LeaseNeeds GetNeeds(WireReader& from) {
  return {coding::GetNumbers(from), from.U8() != 0, LogIndex(from.Varint())};
}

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

void Write(WireWriter& to, const TryId& id) {
  to.U64(id.age);
  to.U64(id.nonce);
  to.Varint(id.attempt);
}

TryId ReadTryId(WireReader& from) { return {from.U64(), from.U64(), from.Varint()}; }

std::string ReleaseCommand(const TryId& id) {
  std::string command = coding::Begin(kRelease);
  WireWriter writer(&command);
  Write(writer, id);
  return command;
}

std::optional<Prepare> DecodePrepare(std::string_view body) {
  WireReader reader(body);
  const Prepare prepare{ReadTryId(reader), reader.rest()};
  return prepare.command.empty() ? std::nullopt : std::optional(prepare);
}

void LeaseNeeds::Add(int64_t id) {
  if (id == 0 || all) return;
  const auto at = std::ranges::lower_bound(ids, id);
  if (at == ids.end() || *at != id) ids.insert(at, id);
  all = ids.size() > kMost;
  if (all) ids.clear();
}

std::string Encode(const Vote& vote) {
  std::string bytes;
  WireWriter writer(&bytes);
  coding::PutNumber(writer, vote.prepared);
  writer.Varint(vote.conditions.size());
  for (const Vote::Result result : vote.conditions) writer.U8(static_cast<uint8_t>(result));
  writer.Varint(vote.problems.size());
  for (const Vote::Problem& problem : vote.problems) {
    writer.Varint(problem.list);
    writer.U8(static_cast<uint8_t>(problem.reason));
  }
  PutNeeds(writer, vote.leases);
  if (vote.repeated.has_value()) Write(writer, *vote.repeated);
  return bytes;
}

std::optional<Vote> DecodeVote(std::string_view reply) {
  WireReader reader(reply);
  Vote vote;
  vote.prepared = coding::GetNumber(reader);
  for (const char result : reader.String()) {
    vote.conditions.push_back(Vote::Result{static_cast<uint8_t>(result)});
  }
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left) {
    vote.problems.push_back({reader.Varint(), Reason{reader.U8()}});
  }
  vote.leases = GetNeeds(reader);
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

std::string CommitCommand(const Commit& commit) {
  std::string command = coding::Begin(kCommit);
  WireWriter writer(&command);
  Write(writer, commit.id);
  etcd::Write(writer, commit.path);
  coding::PutNumber(writer, commit.prepared);
  PutNeeds(writer, commit.leases);
  for (const GroupId shard : commit.shards) writer.Varint(shard.value);
  return command;
}

std::optional<Commit> DecodeCommit(std::string_view body) {
  WireReader reader(body);
  Commit commit{
      ReadTryId(reader), etcd::ReadPath(reader), coding::GetNumber(reader), GetNeeds(reader), {}};
  while (!reader.rest().empty()) commit.shards.emplace_back(reader.Varint());
  std::ranges::sort(commit.shards);
  if (!reader.ok() || std::ranges::adjacent_find(commit.shards) != commit.shards.end()) {
    return std::nullopt;
  }
  return commit;
}

std::optional<int64_t> DecodeCommitted(std::string_view reply) {
  WireReader reader(reply);
  const int64_t revision = coding::GetNumber(reader);
  return reader.done() ? std::optional(revision) : std::nullopt;
}

}  // namespace cairn::sharding
