#include "src/services/sharding/state/root_machine.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/cluster/apply/after_work.h"
#include "src/cluster/apply/common_commands.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/conversion.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

constexpr std::string_view kMarksRecord = "root/marks";
constexpr std::string_view kShardsRecord = "root/shards";

Status CannotReplace(std::string why) {
  return {StatusCode::kFailedPrecondition, Reason::kOther, std::move(why)};
}

bool ChangesUsers(command::Kind kind) {
  return (kind >= command::Kind::kAuthEnable && kind <= command::Kind::kRoleRevokePermission) ||
         kind == command::Kind::kClusterUsers;
}

std::vector<GroupId> GroupsOf(std::span<const Shard> shards) {
  std::vector<GroupId> groups;
  for (const Shard& shard : shards) groups.push_back(shard.group);
  return groups;
}

class RootMachineImpl final : public RootMachine {
 public:
  explicit RootMachineImpl(const member::MachineParts& parts)
      : RootMachine(parts.store, parts.cluster, parts.alarms, parts.directory, parts.lessor,
                    parts.versions, parts.group),
        lessor_(parts.lessor),
        alarms_(parts.alarms),
        directory_(parts.directory) {}
  Status Load(mvcc::Store& store);

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Expect(command::Kind, std::string_view) override {}
  void Committed() override {
    if (std::exchange(news_, false)) observers_.Notify();
  }

  const ShardList& list() const override { return list_; }
  const Feeds& feeds() const override { return feeds_; }
  const std::vector<Replacement>& replacements() const override { return replacements_; }
  GroupId last_group() const override { return last_group_; }
  int64_t reserved() const override { return reserved_; }
  int64_t horizon() const override { return horizon_; }
  int64_t users_changed() const override { return users_changed_; }
  mvcc::ObserverList<>& observers() override { return observers_; }

 private:
  Result<std::string> Reserve(apply::Context& context, std::string_view body);
  Status Trim(apply::Context& context, std::string_view body);
  Status Adopt(apply::Context& context, std::string_view body);
  // From here on, the entry's revision is its stamp's.
  Result<std::string> ApplyStamped(apply::Context& context, std::string_view body);
  Result<std::string> ApplyOfEtcd(apply::Context& context, std::string_view command);
  void Announce(apply::Context& context, const etcd::GuardedCommand& command,
                std::vector<int64_t> ended);
  Result<std::string> ApplyCommit(apply::Context& context, std::string_view body);
  bool VotesStillHold(const Commit& commit) const;
  void RaiseHorizon(apply::Context& context, int64_t revision);
  Status Create(apply::Context& context, const std::vector<Shard>& shards);
  Status Replace(Replacement replacement);
  Status Step(apply::Context& context, GroupId id, Replacement::Step step);
  Status ChangeShards(apply::Context& context, command::Kind kind, std::string_view body);
  bool TakeGroups(std::span<const Shard> shards);
  void OpenFeeds(apply::Context& context, const std::vector<Shard>& shards);
  void PushToAll(apply::Context& context, Item::Kind kind, std::string_view body);
  void SaveMarks(mvcc::WriteTxn& txn) const;
  void SaveShards(mvcc::WriteTxn& txn) const;

  lease::Lessor& lessor_;
  alarm::Alarms& alarms_;
  auth::Directory& directory_;
  int64_t reserved_ = 0, horizon_ = 0, users_changed_ = 0;
  int64_t lease_ended_ = 0;  // the revision of the last item that has ended one
  ShardList list_;
  std::vector<Replacement> replacements_;
  GroupId last_group_;
  Feeds feeds_;
  std::optional<std::vector<GroupId>> lease_shards_;  // of this entry, if it is an EndLeasesCommand
  mvcc::ObserverList<> observers_;
  bool news_ = false;  // for the observers
};

// ---- Records

Status RootMachineImpl::Load(mvcc::Store& store) {
  if (!loaded().ok()) return loaded();
  if (const std::optional<std::string> record = store.System(kMarksRecord)) {
    if (!codec::Decode(*record, reserved_, horizon_, users_changed_, lease_ended_))
      return coding::Damaged("the root's revisions");
  }
  if (const std::optional<std::string> record = store.System(kShardsRecord)) {
    std::string_view list;
    if (!codec::Decode(*record, list, last_group_, codec::Rest(replacements_)) ||
        !codec::Decode(list, list_))
      return coding::Damaged("the shards");
  }
  return feeds_.Load(store);
}

void RootMachineImpl::SaveMarks(mvcc::WriteTxn& txn) const {
  txn.SetSystem(kMarksRecord, codec::Encode(reserved_, horizon_, users_changed_, lease_ended_));
}

void RootMachineImpl::SaveShards(mvcc::WriteTxn& txn) const {
  const std::string list = codec::Encode(list_);
  txn.SetSystem(kShardsRecord, codec::Encode(list, last_group_, codec::Rest(replacements_)));
}

// ---- Commands without a stamp

Result<std::string> RootMachineImpl::Apply(apply::Context& context, command::Kind kind,
                                           std::string_view body) {
  news_ = kind == kStamped || kind == kReserve || kind == kTrim || kind == kConvert;
  if (kind == kStamped) return ApplyStamped(context, body);
  if (kind == kReserve) return Reserve(context, body);
  if (kind == kConvert) return apply::EmptyReply(Adopt(context, body));
  if (kind == kTrim) return apply::EmptyReply(Trim(context, body));
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(kind, body);
  if (!inner.has_value()) return command::Malformed();
  if (RootNeedsStamp(coding::Command(inner->kind))) return command::Unknown();
  return Machine::Apply(context, kind, body);
}

Result<std::string> RootMachineImpl::Reserve(apply::Context& context, std::string_view body) {
  constexpr uint64_t kLargestBlock = uint64_t{1} << 32;
  Term term;
  uint64_t count = 0;
  if (!codec::Decode(body, term, count) || count == 0 || count > kLargestBlock)
    return command::Malformed();
  if (term != context.entry().term) return Refuse(Refusal::kStale);
  // A restored root is above what it has reserved.
  int64_t last = std::max(reserved_, context.revision());
  if (MUTATION("shard-root-reuses-numbers")) last = context.revision();
  reserved_ = last + static_cast<int64_t>(count);
  SaveMarks(context.txn());
  return codec::Encode(Block{last + 1, reserved_});
}

Status RootMachineImpl::Trim(apply::Context& context, std::string_view body) {
  std::vector<Position> positions;
  if (!codec::Decode(body, codec::Rest(positions))) return command::Malformed();
  for (const Position& each : positions) feeds_.Trim(context.txn(), each.group, each.item);
  return OkStatus();
}

Status RootMachineImpl::Adopt(apply::Context& context, std::string_view body) {
  const std::optional<Adoption> piece = codec::Parse<Adoption>(body);
  if (!piece.has_value() || piece->revision < 0 || piece->revision == INT64_MAX)
    return command::Malformed();
  if (!list_.shards.empty()) return OkStatus();
  mvcc::WriteTxn& txn = context.txn();
  if (!requests().Import(txn, piece->requests)) return command::Malformed();
  for (const Adoption::Lease& lease : piece->leases) {
    if (lessor_.Grant(txn, lease.id, lease.ttl).ok() && lease.remaining > 0)
      lessor_.Checkpoint(txn, lease.id, lease.remaining);
  }
  if (piece->revision == 0) return OkStatus();
  const Opening& opening = piece->opening;
  if (!OwnAllKeys(opening.shards) || !directory_.Replace(&txn, opening.users))
    return command::Malformed();
  for (const std::string_view alarm : opening.alarms) {
    if (!alarm.empty()) static_cast<void>(apply::ApplyAlarm(context, alarms_, alarm.substr(1)));
  }
  txn.SkipTo(piece->revision + 1);
  static_cast<void>(txn.Compact(opening.compacted));  // fails if nothing is compacted
  if (Status s = Create(context, opening.shards); !s.ok()) return s;
  SaveShards(txn);
  return OkStatus();
}

// ---- Stamped commands

Result<std::string> RootMachineImpl::ApplyStamped(apply::Context& context, std::string_view body) {
  const std::optional<Stamped> stamped = DecodeStamped(body);
  if (!stamped.has_value()) return command::Malformed();
  const auto& [stamp, command] = *stamped;
  if ((stamp.term != context.entry().term && !MUTATION("shard-item-of-any-term")) ||
      stamp.revision <= context.revision() || stamp.revision > reserved_) {
    return Refuse(Refusal::kStale);
  }
  context.txn().SkipTo(stamp.revision);
  const command::Kind kind = coding::KindOf(command);
  if (kind == kCommit) return ApplyCommit(context, command.substr(1));
  lease_shards_.reset();
  if (kind == kEndLeases) {
    std::vector<GroupId>& shards = lease_shards_.emplace();
    std::string_view inner;
    if (!codec::Decode(command.substr(1), shards, codec::Rest(inner)) ||
        std::ranges::adjacent_find(shards, std::greater_equal()) != shards.end())
      return command::Malformed();
    return ApplyOfEtcd(context, inner);
  }
  if (kind == kHorizon) {
    int64_t revision = 0;
    if (!codec::Decode(command.substr(1), revision)) return command::Malformed();
    RaiseHorizon(context, std::min(revision, stamp.revision));
    return std::string();
  }
  if (kind != kCreate && kind != kReplace && kind != kReplaceStep && kind != kRetire) {
    return ApplyOfEtcd(context, command);
  }
  if (Status s = ChangeShards(context, kind, command.substr(1)); !s.ok()) return s;
  SaveShards(context.txn());
  return std::string();
}

void RootMachineImpl::PushToAll(apply::Context& context, Item::Kind kind, std::string_view body) {
  std::vector<GroupId> groups = GroupsOf(list_.shards);
  for (const Replacement& replacement : replacements_) {
    if (replacement.sealed == 0 || MUTATION("shard-new-shard-skips-item")) continue;
    PROBE("sharding", "an item comes between a seal and its switch");
    for (const Shard& shard : replacement.to) groups.push_back(shard.group);
  }
  feeds_.Push(context.txn(), groups, context.revision(), kind, body);
}

void RootMachineImpl::RaiseHorizon(apply::Context& context, int64_t revision) {
  if (revision <= horizon_) return;
  horizon_ = revision;
  SaveMarks(context.txn());
  PushToAll(context, Item::Kind::kDropParts, codec::Encode(revision));
}

Result<std::string> RootMachineImpl::ApplyOfEtcd(apply::Context& context,
                                                 std::string_view command) {
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(command);
  if (!inner.has_value()) return command::Malformed();
  const command::Kind kind = inner->kind;
  const bool announced = kind == command::Kind::kLeaseRevoke || kind == command::Kind::kAlarm ||
                         kind == command::Kind::kLeaseExpire || kind == command::Kind::kCompact ||
                         ChangesUsers(kind);
  if (!announced && RootNeedsStamp(command)) return command::Unknown();
  bool repeated = false;
  if (!inner->guard.request_id.empty()) {
    const auto found = requests().Find(inner->guard);
    repeated = found.ok() && found->has_value();
  }
  std::vector<int64_t> ended = LeasesToEnd(command);
  std::erase_if(ended, [this](int64_t id) { return !lessor_.Find(id); });
  Result<std::string> reply = Machine::Apply(context, coding::KindOf(command), command.substr(1));
  if (!announced || repeated) return reply;
  return apply::AfterWork(context, std::move(reply),
                          [this, inner = *inner, ended = std::move(ended)](
                              apply::Context& last, Result<std::string> result) {
                            if (result.ok()) Announce(last, inner, ended);
                            return result;
                          });
}

void RootMachineImpl::Announce(apply::Context& context, const etcd::GuardedCommand& command,
                               std::vector<int64_t> ended) {
  if (command.kind == command::Kind::kLeaseRevoke || command.kind == command::Kind::kLeaseExpire) {
    // An expiry spares a lease that was granted again meanwhile.
    std::erase_if(ended, [this](int64_t id) { return lessor_.Find(id).has_value(); });
    if (ended.empty()) return;
    const auto flows = [this](GroupId shard) { return feeds_.Flows(shard); };
    if (lease_shards_ && std::ranges::all_of(*lease_shards_, flows)) {
      feeds_.Push(context.txn(), *lease_shards_, context.revision(), Item::Kind::kLeasesEnd,
                  codec::Encode(ended));
    } else {
      PushToAll(context, Item::Kind::kLeasesEnd, codec::Encode(ended));
    }
    lease_ended_ = context.revision();
  } else {
    std::string body;
    command::Encode(command.kind, command.body, &body);
    PushToAll(context, Item::Kind::kCommand, body);
    // Shards have judged their parts by the users, alarms and history before this command.
    if (!MUTATION("shard-commit-ignores-users")) horizon_ = context.revision();
    if (ChangesUsers(command.kind)) users_changed_ = context.revision();
  }
  SaveMarks(context.txn());
}

bool RootMachineImpl::VotesStillHold(const Commit& commit) const {
  if (commit.prepared < horizon_ && !MUTATION("shard-commit-after-horizon")) return false;
  for (const GroupId shard : commit.shards) {
    if (!(MUTATION("shard-commit-passes-seal") ? feeds_.Has(shard) : feeds_.Flows(shard))) {
      return false;
    }
  }
  if (lease_ended_ < commit.prepared || MUTATION("shard-commit-ignores-lease")) return true;
  return !commit.leases.all && std::ranges::none_of(commit.leases.ids, [&](int64_t id) {
    return lessor_.IsAbsent(id, commit.leases.root_index);
  });
}

Result<std::string> RootMachineImpl::ApplyCommit(apply::Context& context, std::string_view body) {
  const std::optional<Commit> commit = DecodeCommit(body);
  if (!commit.has_value()) return command::Malformed();
  if (!VotesStillHold(*commit)) {
    PROBE("sharding", "the votes of a commit no longer hold");
    return Refuse(Refusal::kYield);
  }
  const std::string item = codec::Encode(commit->id, commit->path);
  feeds_.Push(context.txn(), commit->shards, context.revision(), Item::Kind::kFinish, item);
  return codec::Encode(context.revision());
}

// ---- The list of shards

Status RootMachineImpl::ChangeShards(apply::Context& context, command::Kind kind,
                                     std::string_view body) {
  Replacement change;
  GroupId group;
  if (kind == kCreate && codec::Decode(body, change.to) && OwnAllKeys(change.to))
    return Create(context, change.to);
  if (kind == kReplace && codec::Decode(body, change.from, change.to))
    return Replace(std::move(change));
  if (kind == kReplaceStep && codec::Decode(body, group, codec::Fixed(change.step)))
    return Step(context, group, change.step);
  if (kind != kRetire || !codec::Decode(body, group)) return command::Malformed();
  last_group_ = std::max(last_group_, group);
  return OkStatus();
}

bool RootMachineImpl::TakeGroups(std::span<const Shard> shards) {
  const auto [lowest, highest] = std::ranges::minmax(GroupsOf(shards));
  if (lowest <= last_group_) return false;
  last_group_ = highest;
  return true;
}

void RootMachineImpl::OpenFeeds(apply::Context& context, const std::vector<Shard>& shards) {
  const Opening opening = OpeningOf(shards, context.store(), directory_, alarms_);
  for (const Shard& shard : shards) feeds_.Add(context.txn(), shard.group);
  feeds_.Push(context.txn(), GroupsOf(shards), context.revision(), Item::Kind::kOpen,
              codec::Encode(opening));
}

Status RootMachineImpl::Create(apply::Context& context, const std::vector<Shard>& shards) {
  if (!list_.shards.empty()) return OkStatus();
  if (!TakeGroups(shards)) return CannotReplace("a group for a new shard is retired");
  list_ = {context.revision(), shards};
  OpenFeeds(context, shards);
  return OkStatus();
}

Status RootMachineImpl::Replace(Replacement replacement) {
  const std::vector<Shard>&from = replacement.from, &to = replacement.to;
  if (!AreAdjacent(from) || !AreAdjacent(to) ||
      from.front().bounds.begin != to.front().bounds.begin ||
      from.back().bounds.end != to.back().bounds.end) {
    return CannotReplace("the new shards must own the same keys as the old ones");
  }
  const std::vector<Shard>& shards = list_.shards;
  if (std::search(shards.begin(), shards.end(), from.begin(), from.end()) == shards.end()) {
    return CannotReplace("the shards have changed meanwhile");
  }
  for (const Replacement& other : replacements_) {
    if (std::ranges::find_first_of(other.from, from) != other.from.end()) {
      return CannotReplace("the shard is being replaced already");
    }
  }
  if (!TakeGroups(to)) return CannotReplace("a group for a new shard is retired");
  replacements_.push_back(std::move(replacement));
  return OkStatus();
}

Status RootMachineImpl::Step(apply::Context& context, GroupId id, Replacement::Step step) {
  using enum Replacement::Step;
  const auto found = std::ranges::find(replacements_, id, &Replacement::id);
  if (found == replacements_.end() ||
      !(step == kAbandoned || step == (found->step == kImporting ? kSealed : kSwitched))) {
    return CannotReplace("the replacement of shards is at another step");
  }
  mvcc::WriteTxn& txn = context.txn();
  const int64_t revision = context.revision();
  if (step == kSealed) {
    found->step = kSealed;
    found->sealed = revision;
    feeds_.Push(txn, GroupsOf(found->from), revision, Item::Kind::kSeal, {});
    OpenFeeds(context, found->to);
    for (const Shard& shard : found->from) feeds_.Hold(txn, shard.group, revision);
    for (const Shard& shard : found->to) feeds_.Hold(txn, shard.group, revision - 1);
    return OkStatus();
  }
  const Replacement ended = std::move(*found);
  replacements_.erase(found);
  if (ended.sealed == 0) return OkStatus();
  for (const Shard& shard : step == kSwitched ? ended.from : ended.to) {
    feeds_.Remove(txn, shard.group);
  }
  for (const Shard& shard : step == kSwitched ? ended.to : ended.from) {
    feeds_.Hold(txn, shard.group, 0);
  }
  if (step == kAbandoned) {
    RARE_PROBE("sharding", "a sealed replacement is abandoned");
    // The seal has dropped the parts. This also gives the shards an item that opens them.
    RaiseHorizon(context, revision);
    return OkStatus();
  }
  std::vector<Shard>& shards = list_.shards;
  const auto old = std::search(shards.begin(), shards.end(), ended.from.begin(), ended.from.end());
  const auto after = old == shards.end() ? old : old + std::ssize(ended.from);
  shards.insert(shards.erase(old, after), ended.to.begin(), ended.to.end());
  list_.version = revision;
  return OkStatus();
}

}  // namespace

Result<std::unique_ptr<RootMachine>> RootMachine::Make(const member::MachineParts& parts) {
  auto machine = std::make_unique<RootMachineImpl>(parts);
  if (Status s = machine->Load(parts.store); !s.ok()) return s;
  return std::unique_ptr<RootMachine>(std::move(machine));
}

}  // namespace cairn::sharding
