#include "src/services/sharding/state/commands.h"

#include <array>
#include <memory>

#include "src/base/fixed_words.h"
#include "src/base/proto.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/parts.h"
#include "src/store/lease/entries.h"

namespace cairn::sharding {
namespace {

// In the order of Refusal, from kStale on.
constexpr std::array kRefusalReasons = {Reason::kStaleRevision, Reason::kKeyHeld,
                                        Reason::kMustYield, Reason::kKeysMoving};

void AppendLeases(const etcd::TxnRequest& txn, std::vector<int64_t>* to) {
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const etcd::RequestOp& op : *branch) {
      if (const auto* put = std::get_if<etcd::PutRequest>(&op); put != nullptr && put->lease != 0) {
        to->push_back(put->lease);
      } else if (const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op)) {
        AppendLeases(**inner, to);
      }
    }
  }
}

}  // namespace

Status Refuse(Refusal refusal) {
  const Reason reason = kRefusalReasons.at(static_cast<size_t>(refusal) - 1);
  return {StatusCode::kUnavailable, reason, FixedWords(reason)};
}

Refusal RefusalOf(const Status& status) {
  if (status.code() != StatusCode::kUnavailable || status.outcome_unknown()) return Refusal::kNone;
  for (size_t i = 0; i < kRefusalReasons.size(); ++i) {
    if (status.reason() == kRefusalReasons[i]) return static_cast<Refusal>(i + 1);
  }
  return Refusal::kNone;
}

void EncodeStamped(const Stamp& stamp, std::string_view command, std::string* to) {
  std::array<char, 51> head;  // the kind and five varints
  char* end = head.data();
  *end++ = static_cast<char>(kStamped);
  // Only a prepare uses the root's index. The distance to the item is shorter than its revision.
  const bool prepares = !command.empty() && coding::KindOf(command) == kPrepare;
  const auto revision = static_cast<uint64_t>(stamp.revision);
  for (const uint64_t number :
       {stamp.term.value, revision, revision - static_cast<uint64_t>(stamp.item),
        prepares ? stamp.root_index.value : 0, uint64_t{stamp.leases.size()}}) {
    end = ProtoWriter::PutVarint(end, number);
  }
  to->assign(head.data(), end);
  codec::Append(to, codec::Rest(stamp.leases), codec::Rest(command));
}

std::optional<Stamped> DecodeStamped(std::string_view body) {
  WireReader reader(body);
  Stamp stamp;
  stamp.term = Term(reader.Varint());
  const uint64_t revision = reader.Varint();
  stamp.revision = static_cast<int64_t>(revision);
  stamp.item = static_cast<int64_t>(revision - reader.Varint());
  stamp.root_index = LogIndex(reader.Varint());
  codec::Read(reader, stamp.leases);
  if (reader.rest().empty()) return std::nullopt;
  return Stamped{std::move(stamp), reader.rest()};
}

void LeasesOf(std::string_view command, std::vector<int64_t>* to) {
  if (!command.empty() && coding::KindOf(command) == kPrepare) {
    const std::optional<Prepare> prepare = codec::Parse<Prepare>(command.substr(1));
    command = prepare ? prepare->command : std::string_view();
  }
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(command);
  if (!inner.has_value()) return;
  if (inner->kind == command::Kind::kPut) {
    if (etcd::PutRequest put; Parse(inner->body, &put) && put.lease != 0) to->push_back(put.lease);
  } else if (etcd::TxnRequest txn;
             inner->kind == command::Kind::kTxn &&
             Parse(inner->body, etcd::kNoOperationLimit, &txn) == etcd::ParseOutcome::kOk) {
    AppendLeases(txn, to);
  }
}

std::vector<int64_t> LeasesToEnd(std::string_view command) {
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(command);
  if (inner && inner->kind == command::Kind::kLeaseExpire)
    return lease::DecodeExpire(inner->body).value_or(lease::Expire()).ids;
  if (!inner || inner->kind != command::Kind::kLeaseRevoke) return {};
  int64_t id = 0;
  for (ProtoReader reader(inner->body); reader.Next();) {
    if (reader.key() == ProtoKey(1, ProtoType::kVarint)) id = reader.int64();
  }
  return {id};
}

bool RootNeedsStamp(std::string_view command) {
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(command);
  if (!inner.has_value()) return false;
  const command::Kind kind = inner->kind;
  return kind != command::Kind::kLeaseGrant && kind != command::Kind::kLeaseCheckpoint &&
         kind != etcd::kForgetRequests && kind != kReserve && kind != kTrim;
}

std::string ReserveCommand(Term term, int64_t count) {
  return coding::Command(kReserve, term, count);
}

std::string TrimCommand(std::span<const Position> positions) {
  return coding::Command(kTrim, codec::Rest(positions));
}

std::string HorizonCommand(int64_t revision) { return coding::Command(kHorizon, revision); }

std::string EndLeasesCommand(std::span<const GroupId> shards, std::string_view command) {
  return coding::Command(kEndLeases, shards, codec::Rest(command));
}

std::string CreateCommand(std::span<const Shard> shards) {
  return coding::Command(kCreate, shards);
}

std::string ReplaceCommand(std::span<const Shard> from, std::span<const Shard> to) {
  return coding::Command(kReplace, from, to);
}

std::string StepCommand(GroupId id, Replacement::Step step) {
  return coding::Command(kReplaceStep, id, codec::Fixed(step));
}

std::string RetireCommand(GroupId group) { return coding::Command(kRetire, group); }

}  // namespace cairn::sharding
