// The requests of etcd's KV service, as views into the client's bytes. We parse them here instead
// of using the generated classes because every member parses every put. Parsing a PutRequest here
// costs no allocation and no copy. proto/etcd/rpc.proto explains the fields.
//
// A parsed request is valid only as long as the bytes from which it was parsed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <variant>
#include <vector>

namespace cairn::etcd {

struct PutRequest {
  std::string_view key;
  std::string_view value;
  int64_t lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;
  bool ignore_lease = false;
};

struct DeleteRangeRequest {
  std::string_view key;
  std::string_view range_end;
  bool prev_kv = false;
};

// Enumerations in proto3 are open: a client may send any number. The code that uses the value
// decides about unknown numbers.
enum class SortOrder : int32_t { kNone = 0, kAscend = 1, kDescend = 2 };
enum class SortTarget : int32_t { kKey = 0, kVersion = 1, kCreate = 2, kMod = 3, kValue = 4 };

struct RangeRequest {
  std::string_view key;
  std::string_view range_end;
  int64_t limit = 0;
  int64_t revision = 0;
  SortOrder sort_order = SortOrder::kNone;
  SortTarget sort_target = SortTarget::kKey;
  bool serializable = false;
  bool keys_only = false;
  bool count_only = false;
  int64_t min_mod_revision = 0, max_mod_revision = 0;
  int64_t min_create_revision = 0, max_create_revision = 0;
};

enum class CompareResult : int32_t { kEqual = 0, kGreater = 1, kLess = 2, kNotEqual = 3 };
enum class CompareTarget : int32_t { kVersion = 0, kCreate = 1, kMod = 2, kValue = 3, kLease = 4 };

struct Compare {
  CompareResult result = CompareResult::kEqual;
  CompareTarget target = CompareTarget::kVersion;
  std::string_view key;
  std::string_view range_end;
  // The value to compare with. It is only valid if the client gave one for `target`; otherwise it
  // counts as 0 or empty.
  CompareTarget given_for = CompareTarget::kVersion;
  int64_t number = 0;
  std::string_view value;
};

struct TxnRequest;

// std::monostate: the client sent an empty operation.
using RequestOp = std::variant<std::monostate, RangeRequest, PutRequest, DeleteRangeRequest,
                               std::unique_ptr<TxnRequest>>;

struct TxnRequest {
  std::vector<Compare> compare;
  std::vector<RequestOp> success;
  std::vector<RequestOp> failure;
};

// Returns false if `message` is malformed; *to is then unspecified. *to must be new.
bool Parse(std::string_view message, PutRequest* to);
bool Parse(std::string_view message, DeleteRangeRequest* to);
bool Parse(std::string_view message, RangeRequest* to);

enum class ParseOutcome : uint8_t {
  kOk,
  kMalformed,
  kTooDeep,  // transactions are nested deeper than kMaxTxnDepth
  // A list is longer than max_operations, or all lists together are too long. Parsing stops there
  // to limit memory.
  kTooMany,
};
inline constexpr int kMaxTxnDepth = 200;
inline constexpr size_t kNoOperationLimit = SIZE_MAX;

ParseOutcome Parse(std::string_view message, size_t max_operations, TxnRequest* to);

}  // namespace cairn::etcd
