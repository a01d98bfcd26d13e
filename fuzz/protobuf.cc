// The target protobuf: each of our own readers of protobuf gets the input as its message.
#include <variant>

#include "fuzz/messages.h"
#include "fuzz/target.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"

namespace cairn::etcd::protobuf_target {

namespace pb = etcdserverpb;

bool Same(const PutRequest& a, const pb::PutRequest& b) {
  return a.key == b.key() && a.value == b.value() && a.lease == b.lease() &&
         a.prev_kv == b.prev_kv() && a.ignore_value == b.ignore_value() &&
         a.ignore_lease == b.ignore_lease();
}

bool Same(const DeleteRangeRequest& a, const pb::DeleteRangeRequest& b) {
  return a.key == b.key() && a.range_end == b.range_end() && a.prev_kv == b.prev_kv();
}

bool Same(const RangeRequest& a, const pb::RangeRequest& b) {
  return a.key == b.key() && a.range_end == b.range_end() && a.limit == b.limit() &&
         a.revision == b.revision() && a.sort_order == SortOrder{b.sort_order()} &&
         a.sort_target == SortTarget{b.sort_target()} && a.serializable == b.serializable() &&
         a.keys_only == b.keys_only() && a.count_only == b.count_only() &&
         a.min_mod_revision == b.min_mod_revision() && a.max_mod_revision == b.max_mod_revision() &&
         a.min_create_revision == b.min_create_revision() &&
         a.max_create_revision == b.max_create_revision();
}

bool Same(const Compare& a, const pb::Compare& b) {
  // At most one of the numbers is set.
  return a.result == CompareResult{b.result()} && a.target == CompareTarget{b.target()} &&
         a.key == b.key() && a.range_end == b.range_end() && a.value == b.value() &&
         a.number == (b.version() | b.create_revision() | b.mod_revision() | b.lease());
}

bool Same(const TxnRequest& a, const pb::TxnRequest& b);

bool Same(const RequestOp& a, const pb::RequestOp& b) {
  if (b.has_request_put()) return Same(std::get<PutRequest>(a), b.request_put());
  if (b.has_request_range()) return Same(std::get<RangeRequest>(a), b.request_range());
  if (b.has_request_txn()) return Same(*std::get<std::unique_ptr<TxnRequest>>(a), b.request_txn());
  if (!b.has_request_delete_range()) return std::holds_alternative<std::monostate>(a);
  return Same(std::get<DeleteRangeRequest>(a), b.request_delete_range());
}

bool Same(const TxnRequest& a, const pb::TxnRequest& b) {
  const auto same = [](const auto& ours, const auto& theirs) {
    return std::equal(ours.begin(), ours.end(), theirs.begin(), theirs.end(),
                      [](const auto& x, const auto& y) { return Same(x, y); });
  };
  return same(a.compare, b.compare()) && same(a.success, b.success()) &&
         same(a.failure, b.failure());
}

template <class Ours, class Theirs>
void CompareParsers(std::string_view input) {
  Ours ours;
  Theirs theirs;
  const bool ok = Parse(input, &ours);
  CHECK_EQ(ok, theirs.ParseFromString(std::string(input)));
  CHECK(!ok || Same(ours, theirs));
}

void CompareTxnParsers(std::string_view input) {
  TxnRequest ours, again;
  pb::TxnRequest theirs;
  if (Parse(input, kNoOperationLimit, &ours) != ParseOutcome::kOk) {
    CHECK(!theirs.ParseFromString(std::string(input)));
    return;
  }
  CHECK(fuzz::ParseGenerated(input, &theirs));
  // Protobuf merges an operation that is given twice. As in etcd, we take the last one.
  const std::string merged = theirs.SerializeAsString();
  CHECK(Parse(merged, kNoOperationLimit, &again) == ParseOutcome::kOk && Same(again, theirs));
}

void ReadGuarded(std::string_view input) {
  const std::optional<GuardedCommand> command = DecodeGuarded(input);
  if (!command) return;
  std::string bytes;
  EncodeCommand(command->guard, command->kind, command->body, &bytes);
  const GuardedCommand again = DecodeGuarded(std::string_view(bytes).substr(1)).value();
  CHECK(again.guard.user == command->guard.user && again.body == command->body &&
        again.guard.fence_revision == command->guard.fence_revision);
}

template <class Decode>
void ReadRecord(std::string_view key, std::string_view value, Decode decode) {
  const auto decoded = decode(key, value);
  if (!decoded) return;
  const backup::Record record = backup::Encode(*decoded);
  CHECK(decode(record.key, record.value) == decoded);
}

void ReadBackupRecords(std::string_view input) {
  ReadRecord(backup::EncodeNumber(1), input, backup::DecodeLease);
  ReadRecord("name", input, backup::DecodeUser);
  ReadRecord("name", input, backup::DecodeRole);
  const auto change = backup::DecodeChange(backup::EncodeRevision({5, 0}), input);
  if (!change) return;
  backup::Record record, again;
  backup::EncodeChange(*change, &record);
  CHECK_EQ(record.value.size(), backup::EncodedValueBytes(*change));
  backup::EncodeChange(backup::DecodeChange(record.key, record.value).value(), &again);
  CHECK(again == record);
}

void Read(std::string_view input) {
  CompareParsers<PutRequest, pb::PutRequest>(input);
  CompareParsers<RangeRequest, pb::RangeRequest>(input);
  CompareParsers<DeleteRangeRequest, pb::DeleteRangeRequest>(input);
  CompareTxnParsers(input);
  ReadGuarded(input);
  ReadBackupRecords(input);
}

std::vector<std::string> Seeds() {
  const pb::TxnRequest txn = fuzz::SampleTxn();
  const std::string put = txn.success(0).request_put().SerializeAsString();
  std::string guarded;
  EncodeCommand({"user", 2, "lock", 3}, command::Kind::kPut, put, &guarded);
  mvcc::Change change{{}, false, {5, 0}};
  change.kv.key = change.kv.value = "text";
  change.kv.create_revision = change.kv.version = 1;
  backup::Record record;
  backup::EncodeChange(change, &record);
  return {txn.SerializeAsString(),
          put,
          txn.success(1).request_range().SerializeAsString(),
          guarded.substr(1),
          record.value,
          backup::Encode(backup::Lease{1, 60, 5}).value,
          backup::Encode(backup::User{"name", "hash", false, {"root"}}).value,
          backup::Encode(backup::Role{"name", {{auth::Access::kWrite, "a", "b"}}}).value};
}

const bool kAdded = fuzz::AddTarget("protobuf", {Read, Seeds});

}  // namespace cairn::etcd::protobuf_target
