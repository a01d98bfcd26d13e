#include "src/services/etcd/state/request_records.h"

#include <endian.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/services/etcd/state/exported_requests.h"

namespace cairn::etcd {
namespace {

constexpr std::string_view kRequestPrefix = "request/";  // then the number, big endian
constexpr std::string_view kFirstRequestKey = "requests/first";
// The memory for a record, apart from its bytes.
constexpr size_t kRequestCost = 80;

std::array<char, kRequestIdBytes> IdAtStart(std::string_view bytes) {
  std::array<char, kRequestIdBytes> id{};
  bytes.copy(id.data(), id.size());
  return id;
}

uint64_t HashWithUser(const Guard& guard) { return Checksum(guard.user, guard.request_hash); }

struct DecodedRequest {
  uint64_t hash = 0;
  RequestRecords::Record record;
};

std::optional<DecodedRequest> DecodeRequest(std::string_view bytes) {
  WireReader reader(bytes);
  DecodedRequest decoded;
  reader.Bytes(kRequestIdBytes);
  decoded.hash = reader.U64();
  decoded.record.key = reader.String();
  decoded.record.past = ReadPast(reader);
  if (reader.U8() != 0) decoded.record.answer = reader.String();
  return reader.done() ? std::optional(std::move(decoded)) : std::nullopt;
}

void LowerToKeysOf(const TxnRequest& txn, std::string_view* lowest) {
  const auto lower = [lowest](std::string_view key) {
    if (lowest->empty() || key < *lowest) *lowest = key;
  };
  for (const Compare& compare : txn.compare) lower(compare.key);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *branch) {
      if (const auto* put = std::get_if<PutRequest>(&op)) lower(put->key);
      if (const auto* range = std::get_if<RangeRequest>(&op)) lower(range->key);
      if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) lower(erase->key);
      if (const auto* inner = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
        LowerToKeysOf(**inner, lowest);
      }
    }
  }
}

}  // namespace

std::string RequestKey(uint64_t number) {
  std::string key(kRequestPrefix);
  WireWriter(&key).U64(htobe64(number));
  return key;
}

bool IsRequestWithoutKey(std::string_view name, std::string_view record) {
  if (!name.starts_with(kRequestPrefix)) return false;
  const std::optional<DecodedRequest> decoded = DecodeRequest(record);
  return decoded && decoded->record.key.empty();
}

uint64_t HashOfRequest(command::Kind kind, std::string_view message) {
  return Checksum(message, static_cast<uint8_t>(kind));
}

std::string_view LowestKey(const TxnRequest& txn) {
  std::string_view lowest;
  LowerToKeysOf(txn, &lowest);
  return lowest;
}

std::string ForgetRequestsCommand(uint64_t last) {
  std::string command(1, static_cast<char>(kForgetRequests));
  WireWriter(&command).Varint(last);
  return command;
}

Status AnswerIsLost(const Status& why) {
  return Status::OutcomeUnknown(
      {StatusCode::kAlreadyExists, Reason::kOther,
       "the write with this request id has happened, but its answer cannot be read again: " +
           why.message()});
}

Status RequestRecords::Load(mvcc::Store& store) {
  if (const auto first = store.System(kFirstRequestKey)) next_ = WireReader(*first).Varint();
  bool sound = true;
  Status read =
      store.VisitRecords(kRequestPrefix, [&](std::string_view key, std::string_view bytes) {
        sound = sound && key == RequestKey(next_) && DecodeRequest(bytes).has_value();
        if (sound) Keep(std::string(bytes));
      });
  if (!read.ok() || sound) return read;
  return {StatusCode::kDataLoss, "the record of a request id is missing or cannot be read"};
}

Result<std::optional<RequestRecords::Record>> RequestRecords::Find(const Guard& guard) const {
  const auto found = numbers_.find(IdAtStart(guard.request_id));
  if (found == numbers_.end()) {
    if (bytes_ <= kMostBytes) return std::optional<Record>();
    return Status(
        StatusCode::kResourceExhausted, Reason::kOther,
        "too many request ids in the last ten minutes; try again later, or without an id");
  }
  DecodedRequest decoded = DecodeRequest(records_[found->second - first()]).value();
  if (decoded.hash == HashWithUser(guard)) return std::optional(std::move(decoded.record));
  return Status(
      StatusCode::kInvalidArgument, Reason::kOther,
      "this request id belongs to another request or user; draw a new one for each write");
}

void RequestRecords::Add(mvcc::WriteTxn& txn, const Guard& guard, const Record& record) {
  CHECK_EQ(guard.request_id.size(), kRequestIdBytes);
  std::string encoded(guard.request_id);
  WireWriter writer(&encoded);
  writer.U64(HashWithUser(guard));
  writer.String(record.key);
  Write(writer, record.past);
  writer.U8(record.answer.has_value() ? 1 : 0);
  if (record.answer.has_value()) writer.String(*record.answer);
  encoded.shrink_to_fit();
  Append(txn, std::move(encoded));
}

void RequestRecords::Append(mvcc::WriteTxn& txn, std::string encoded) {
  if (numbers_.contains(IdAtStart(encoded))) return;
  txn.AddRecord(RequestKey(next_), encoded);
  Keep(std::move(encoded));
  if (records_.size() == 1) observers_.Notify();
}

void RequestRecords::Keep(std::string encoded) {
  numbers_.emplace(IdAtStart(encoded), next_++);
  bytes_ += kRequestCost + encoded.size();
  records_.push_back(std::move(encoded));
}

bool RequestRecords::Forget(mvcc::WriteTxn& txn, uint64_t last, size_t most) {
  for (; !records_.empty() && first() <= last; --most) {
    if (most == 0) return true;
    txn.EraseRecord(RequestKey(first()));
    numbers_.erase(IdAtStart(records_.front()));
    bytes_ -= kRequestCost + records_.front().size();
    records_.pop_front();
  }
  std::string record;
  WireWriter(&record).Varint(first());
  txn.SetSystem(kFirstRequestKey, record);
  return false;
}

uint64_t RequestRecords::Export(uint64_t after, mvcc::KeyFilter wanted, size_t about_bytes,
                                std::string* to) const {
  after = std::max(after, first() - 1);
  for (size_t seen = 0; after < last() && seen < about_bytes;) {
    const std::string& bytes = records_[++after - first()];
    seen += bytes.size();
    if (wanted(DecodeRequest(bytes).value().record.key)) WireWriter(to).String(bytes);
  }
  return after;
}

std::string RequestsUpTo(std::string_view exported, int64_t revision) {
  std::string kept;
  for (WireReader reader(exported); !reader.rest().empty();) {
    const std::string_view bytes = reader.String();
    if (DecodeRequest(bytes).value().record.past.after <= revision) WireWriter(&kept).String(bytes);
  }
  return kept;
}

bool RequestRecords::Import(mvcc::WriteTxn& txn, std::string_view exported) {
  for (WireReader reader(exported); !reader.rest().empty();) {
    if (!DecodeRequest(reader.String()).has_value()) return false;
  }
  for (WireReader reader(exported); !reader.rest().empty();) {
    Append(txn, std::string(reader.String()));
  }
  return true;
}

}  // namespace cairn::etcd
