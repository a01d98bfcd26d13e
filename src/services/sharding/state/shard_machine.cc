#include "src/services/sharding/state/shard_machine.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/cluster/apply/after_work.h"
#include "src/cluster/apply/common_commands.h"
#include "src/services/etcd/state/appliers/alarm_applier.h"
#include "src/services/etcd/state/appliers/auth_applier.h"
#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/etcd/state/txn/txn_run.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/conversion.h"
#include "src/services/sharding/state/feed.h"
#include "src/services/sharding/state/import_applier.h"
#include "src/services/sharding/state/stored_parts.h"
#include "src/services/sharding/state/voting.h"
#include "src/store/command/compaction.h"

namespace cairn::sharding {
namespace {

// In seconds, for the leases whose time only a lost root knew.
constexpr int64_t kThawedLeaseTtl = 60;

// Ends a chain of appliers that only judges.
class Accepting final : public apply::CommandApplier {
 public:
  Result<std::string> Apply(apply::Context&, command::Kind, std::string_view) override {
    return std::string();
  }
};

// A prepare whose footprint could be read.
struct ParsedPart {
  explicit ParsedPart(std::string_view prepare)
      : command(codec::Parse<Prepare>(prepare.substr(1)).value().command),
        inner(etcd::DecodeCommand(command).value()) {
    CHECK(Parse(inner.body, etcd::kNoOperationLimit, &txn) == etcd::ParseOutcome::kOk);
  }
  std::string_view command;
  etcd::GuardedCommand inner;
  etcd::TxnRequest txn;
};

// Runs the operations of a committed part.
class Finishing final : public apply::LongWork {
 public:
  Finishing(apply::Context& context, std::string_view prepare, etcd::TxnPath path,
            etcd::RequestRecords& requests)
      : part_(prepare),
        past_{context.revision(), context.revision() + 1, std::move(path)},
        requests_(requests),
        view_(context.txn()),
        run_(view_, &context.txn(), part_.txn, past_.path, 0, static_cast<std::string*>(nullptr)) {}

  replica::StateMachine::Reply Go(apply::Context& context) override {
    size_t left = context.slice_keys;
    if (!run_.Go(&left)) return std::nullopt;
    context.stats.operations.AddRequest(run_.done().operations);
    context.store_failure = run_.done().store;
    if (!part_.inner.guard.request_id.empty()) {
      requests_.Add(context.txn(), part_.inner.guard, {LowestKey(part_.txn), past_, std::nullopt});
    }
    return std::string();
  }

 private:
  const ParsedPart part_;
  const etcd::Past past_;
  etcd::RequestRecords& requests_;
  etcd::TxnView view_;
  etcd::TxnRun run_;
};

class EndingLeases final : public apply::LongWork {
 public:
  EndingLeases(lease::Lessor& lessor, std::vector<int64_t> ids)
      : lessor_(lessor), ending_{.ids = std::move(ids), .keys = {}} {}
  replica::StateMachine::Reply Go(apply::Context& context) override {
    const Result<bool> more = lessor_.EndSome(context.txn(), context.slice_keys, &ending_);
    if (!more.ok()) return context.store_failure = more.status();
    if (*more) return std::nullopt;
    return std::string();
  }

 private:
  lease::Lessor& lessor_;
  lease::Lessor::Ending ending_;
};

class ShardMachineImpl final : public ShardMachine {
 public:
  explicit ShardMachineImpl(const member::MachineParts& parts)
      : ShardMachine(parts.store, parts.cluster, parts.alarms, parts.directory, parts.lessor,
                     parts.versions, parts.group),
        group_(parts.group),
        lessor_(parts.lessor),
        alarms_(parts.alarms),
        directory_(parts.directory),
        judge_(directory_, lessor_,
               std::make_unique<etcd::AlarmApplier>(alarms_, std::make_unique<Accepting>())),
        users_(directory_, std::make_unique<apply::UnknownApplier>()),
        import_(lessor_) {}
  Status Load(mvcc::Store& store);

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Expect(command::Kind kind, std::string_view body) override;
  bool MayBatch(command::Kind kind, std::string_view body) const override;
  void Committed() override {
    if (std::exchange(news_, false)) observers_.Notify();
  }

  Phase phase() const override { return phase_; }
  bool plain() const override { return plain_; }
  const Bounds& bounds() const override { return bounds_; }
  int64_t item() const override { return item_; }
  size_t parts() const override { return parts_.size(); }
  bool HasPart(const TryId& id) const override { return !parts_.Find(id).empty(); }
  int64_t oldest_part() const override { return parts_.oldest(); }
  Refusal Obstacle(const Footprint& command) const override { return parts_.Obstacle(command); }
  mvcc::ObserverList<>& observers() override { return observers_; }

 private:
  Result<std::string> ApplyStamped(apply::Context& context, std::string_view body);
  bool IsValid(const apply::Context& context, const Stamp& stamp) const;
  bool Owns(const Footprint& footprint) const;
  Result<std::string> ApplyPrepare(apply::Context& context, const Stamp& stamp,
                                   std::string_view prepare);
  Result<std::string> ApplyRelease(apply::Context& context, std::string_view body);
  Result<std::string> ApplyItem(apply::Context& context, std::string_view body);
  // The part of an item that may take long, and the rest, which is done in its last slice.
  Result<std::string> BeginItem(apply::Context& context, const Item& item);
  void EndItem(apply::Context& context, const Item& item);
  void Save(mvcc::WriteTxn& txn);
  Status Convert(apply::Context& context, std::string_view body);
  void Open(apply::Context& context, std::string_view body);
  void Follow(apply::Context& context, std::string_view command);

  const GroupId group_;
  lease::Lessor& lessor_;
  alarm::Alarms& alarms_;
  auth::Directory& directory_;
  etcd::GuardApplier judge_;  // of parts
  etcd::AuthApplier users_;
  ImportApplier import_;
  bool plain_ = true;
  Phase phase_ = Phase::kImporting;
  Bounds bounds_;
  int64_t item_ = 0;
  StoredParts parts_;
  mvcc::ObserverList<> observers_;
  bool news_ = false;  // for the observers
  // Members only to avoid allocations:
  Footprint footprint_;
  std::string record_;
};

Status ShardMachineImpl::Load(mvcc::Store& store) {
  if (!loaded().ok()) return loaded();
  if (const std::optional<std::string> record = store.System(kShardRecord)) {
    if (!codec::Decode(*record, codec::Fixed(phase_), item_, bounds_))
      return coding::Damaged("the shard");
    plain_ = false;
  }
  if (Status s = import_.Load(store); !s.ok()) return s;
  return parts_.Load(store);
}

Result<std::string> ShardMachineImpl::Apply(apply::Context& context, command::Kind kind,
                                            std::string_view body) {
  if (plain_ && kind < kStamped) return Machine::Apply(context, kind, body);
  DropLateTxn();
  if (kind == kStamped) return ApplyStamped(context, body);
  if (kind == kItem) return ApplyItem(context, body);
  if (kind == kRelease) return ApplyRelease(context, body);
  if (kind == kConvert) return apply::EmptyReply(Convert(context, body));
  if (kind == command::Kind::kAlarm || kind == etcd::kForgetRequests) {
    return Machine::Apply(context, kind, body);
  }
  if (kind != kImport && kind != kImportRequests) return command::Unknown();
  if (phase_ != Phase::kImporting) return Refuse(Refusal::kMoved);
  news_ = true;
  if (kind == kImport) return import_.Apply(context, body);
  return apply::EmptyReply(requests().Import(context.txn(), body) ? OkStatus()
                                                                  : command::Malformed());
}

void ShardMachineImpl::Expect(command::Kind kind, std::string_view body) {
  if (plain_) return Machine::Expect(kind, body);
  const std::optional<Stamped> stamped = kind == kStamped ? DecodeStamped(body) : std::nullopt;
  if (!stamped.has_value()) return;
  std::string_view command = stamped->command;
  if (coding::KindOf(command) == kPrepare) {
    const std::optional<Prepare> prepare = codec::Parse<Prepare>(command.substr(1));
    if (prepare.has_value()) command = prepare->command;
  }
  Machine::Expect(coding::KindOf(command), command.substr(1));
}

bool ShardMachineImpl::MayBatch(command::Kind kind, std::string_view body) const {
  if (kind != kStamped) return Machine::MayBatch(kind, body);
  const std::optional<Stamped> stamped = DecodeStamped(body);
  return stamped && Machine::MayBatch(coding::KindOf(stamped->command), stamped->command.substr(1));
}

Status ShardMachineImpl::Convert(apply::Context& context, std::string_view body) {
  Conversion conversion;
  if (!codec::Decode(body, conversion)) return command::Malformed();
  if (conversion.freeze != plain_) return OkStatus();
  mvcc::WriteTxn& txn = context.txn();
  if (conversion.freeze) {
    Save(txn);
    return OkStatus();
  }
  for (const int64_t id : item_ != 0 ? lessor_.Ids() : std::vector<int64_t>()) {
    if (lessor_.Find(id)->ttl != lease::kMaxTtl) continue;
    conversion.sets_ttls ? lessor_.SetTtl(txn, id, kThawedLeaseTtl)
                         : lessor_.Checkpoint(txn, id, kThawedLeaseTtl);
  }
  parts_.EraseBelow(txn, INT64_MAX);
  txn.EraseSystem(kShardRecord);
  phase_ = Phase::kImporting;
  item_ = 0;
  plain_ = news_ = true;
  return OkStatus();
}

// ---- Commands with a ticket

bool ShardMachineImpl::IsValid(const apply::Context& context, const Stamp& stamp) const {
  return (stamp.term == context.entry().term || MUTATION("shard-revision-of-any-term")) &&
         (stamp.item == item_ || MUTATION("shard-command-passes-lost-item")) &&
         stamp.revision > context.revision();
}

bool ShardMachineImpl::Owns(const Footprint& footprint) const {
  const auto owned = [this](const mvcc::KeyRange& range) { return bounds_.HasAll(range); };
  return std::ranges::all_of(footprint.writes, owned) &&
         std::ranges::all_of(footprint.compares, owned) &&
         std::ranges::all_of(footprint.reads, owned);
}

Result<std::string> ShardMachineImpl::ApplyStamped(apply::Context& context, std::string_view body) {
  const std::optional<Stamped> stamped = DecodeStamped(body);
  if (!stamped.has_value() || !ReadFootprint(stamped->command, &footprint_)) [[unlikely]]
    return command::Malformed();
  const auto& [stamp, command] = *stamped;
  if (phase_ == Phase::kSealed && !MUTATION("shard-sealed-writes")) return Refuse(Refusal::kMoved);
  if (!IsValid(context, stamp)) return Refuse(Refusal::kStale);
  if (phase_ == Phase::kImporting || !Owns(footprint_)) return Refuse(Refusal::kMoved);
  context.txn().SkipTo(stamp.revision - 1);
  if (parts_.size() > 0) {
    const Refusal obstacle = parts_.Obstacle(footprint_);
    if (obstacle != Refusal::kNone) return Refuse(obstacle);
  }
  for (const int64_t lease : stamp.leases) LearnLease(lessor_, context.txn(), lease);
  if (footprint_.part.has_value()) return ApplyPrepare(context, stamp, command);
  return Machine::Apply(context, coding::KindOf(command), command.substr(1));
}

Result<std::string> ShardMachineImpl::ApplyPrepare(apply::Context& context, const Stamp& stamp,
                                                   std::string_view prepare) {
  if (!parts_.Find(*footprint_.part).empty()) return Refuse(Refusal::kYield);
  ParsedPart part(prepare);
  const etcd::Guard& guard = part.inner.guard;
  std::string_view judged = part.command;
  if (!guard.request_id.empty()) {
    const auto found = requests().Find(guard);
    if (!found.ok()) return found.status();
    if (found->has_value()) {
      PROBE("sharding", "a committed transaction is prepared again");
      Vote vote;
      vote.repeated = (*found)->past;
      return Encode(vote);
    }
    judged = etcd::WithoutRequestId(judged.substr(1));
  }
  Result<std::string> allowed = judge_.Apply(context, coding::KindOf(judged), judged.substr(1));
  if (!allowed.ok()) return allowed;
  return apply::AfterWork(
      context,
      context.Do(std::make_unique<Voting>(lessor_, stamp, std::move(part.txn), guard.fence_key)),
      [this, prepare, revision = stamp.revision](apply::Context& last, Result<std::string> vote) {
        last.txn().SkipTo(revision);  // so no other part can have it
        parts_.Add(last.txn(), revision, prepare);
        return vote;
      });
}

Result<std::string> ShardMachineImpl::ApplyRelease(apply::Context& context, std::string_view body) {
  TryId id;
  if (!codec::Decode(body, id)) return command::Malformed();
  if (MUTATION("shard-release-hits-next-try") && parts_.Find(id).empty()) ++id.attempt;
  news_ = !parts_.Find(id).empty();
  if (news_) parts_.Erase(context.txn(), id);
  return std::string();
}

// ---- Items
//
// The root has made their bodies, and has judged what they ask for. So no alarm stops them.

Result<std::string> ShardMachineImpl::ApplyItem(apply::Context& context, std::string_view body) {
  const std::optional<Item> item = codec::Parse<Item>(body);
  if (!item.has_value()) return command::Malformed();
  if (item->revision <= item_) return std::string();
  if (item->previous != item_) return Refuse(Refusal::kStale);
  CHECK(item->kind == Item::Kind::kOpen || item->revision > context.revision(),
        "a command has passed an item");
  context.txn().SkipTo(item->revision - 1);
  return apply::AfterWork(context, BeginItem(context, *item),
                          [this, item = *item](apply::Context& last, Result<std::string> reply) {
                            if (last.store_failure.ok()) EndItem(last, item);
                            return reply;
                          });
}

Result<std::string> ShardMachineImpl::BeginItem(apply::Context& context, const Item& item) {
  WireReader reader(item.body);
  if (item.kind == Item::Kind::kOpen) return import_.End(context);
  if (item.kind == Item::Kind::kLeasesEnd) {
    return context.Do(
        std::make_unique<EndingLeases>(lessor_, codec::Take<std::vector<int64_t>>(reader)));
  }
  if (item.kind != Item::Kind::kFinish) return std::string();
  const std::string_view prepare = parts_.Find(codec::Take<TryId>(reader));
  CHECK(!prepare.empty(), "the part of a committed transaction is gone");
  return context.Do(
      std::make_unique<Finishing>(context, prepare, etcd::ReadPath(reader), requests()));
}

void ShardMachineImpl::EndItem(apply::Context& context, const Item& item) {
  mvcc::WriteTxn& txn = context.txn();
  txn.SkipTo(item.revision);
  WireReader reader(item.body);
  switch (item.kind) {
    case Item::Kind::kOpen:
      Open(context, item.body);
      break;
    case Item::Kind::kFinish:
      parts_.Erase(txn, codec::Take<TryId>(reader));
      break;
    case Item::Kind::kDropParts:
      if (!MUTATION("shard-no-horizon")) parts_.EraseBelow(txn, codec::Take<int64_t>(reader));
      break;
    case Item::Kind::kLeasesEnd:
      break;
    case Item::Kind::kCommand:
      Follow(context, item.body);
      if (MUTATION("shard-commit-ignores-users")) break;
      [[fallthrough]];
    case Item::Kind::kSeal:
      parts_.EraseBelow(txn, item.revision);
      break;
  }
  phase_ = item.kind == Item::Kind::kSeal ? Phase::kSealed : Phase::kOpen;
  item_ = item.revision;
  Save(txn);
}

void ShardMachineImpl::Save(mvcc::WriteTxn& txn) {
  plain_ = false;
  news_ = true;
  record_.clear();
  codec::Append(&record_, codec::Fixed(phase_), item_, bounds_);
  txn.SetSystem(kShardRecord, record_);
}

void ShardMachineImpl::Open(apply::Context& context, std::string_view body) {
  const Opening opening = codec::Parse<Opening>(body).value();
  const auto own = std::ranges::find(opening.shards, group_, &Shard::group);
  CHECK(own != opening.shards.end(), "an item of another shard");
  bounds_ = own->bounds;
  CHECK(directory_.Replace(&context.txn(), opening.users));
  for (const std::string& alarm : opening.alarms) Follow(context, alarm);
  Follow(context, command::CompactionCommand(opening.compacted));
}

void ShardMachineImpl::Follow(apply::Context& context, std::string_view command) {
  const command::Kind kind = coding::KindOf(command);
  const std::string_view body = command.substr(1);
  // A compaction fails only if the shard is compacted that far already.
  if (kind == command::Kind::kCompact)
    return static_cast<void>(apply::ApplyCompaction(context, body));
  const Status done = kind == command::Kind::kAlarm
                          ? apply::ApplyAlarm(context, alarms_, body).status()
                          : users_.Apply(context, kind, body).status();
  CHECK(done.ok(), "the root has applied this command: " + done.ToString());
}

}  // namespace

Result<std::unique_ptr<ShardMachine>> ShardMachine::Make(const member::MachineParts& parts) {
  auto machine = std::make_unique<ShardMachineImpl>(parts);
  if (Status s = machine->Load(parts.store); !s.ok()) return s;
  return std::unique_ptr<ShardMachine>(std::move(machine));
}

}  // namespace cairn::sharding
