// The calls of a gateway to the shards (docs/reference/formats/wire.md#gateways).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/sharding/order/calls.h"
#include "src/store/auth/directory.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

// Goes to the leader. The request is a WriteHead and a command for the gate.
inline constexpr CallKind kWriteCall = 16;
// These go to any copy. Each request begins with a ReadHead.
inline constexpr CallKind kGetCall = 17;
inline constexpr CallKind kScanStream = 18;
inline constexpr CallKind kVoteCall = 19;
inline constexpr CallKind kWatchStream = 20;
inline constexpr CallKind kLeaseRightCall = 21;
inline constexpr CallKind kLeaseKeysCall = 22;
inline constexpr CallKind kSizeCall = 23;
inline constexpr CallKind kRemoveHiddenCall = 24;
// While a plain store becomes sharded: to the root's leader, and to a copy of that store.
inline constexpr CallKind kDrainedCall = 25;
inline constexpr CallKind kAdoptCall = 26;

// Whether a call that has had no effect may succeed if it is made again, perhaps at other shards.
bool MayPass(const Status& status);

// ---- Writes

struct WriteHead {
  uint64_t space = 0;   // etcd::SpaceCost
  bool ranges = false;  // it may delete or compare many keys
};
void Write(WireWriter& to, const WriteHead& head);
WriteHead ReadWriteHead(WireReader& from);

// Takes the place of an answer that the gateway must read from the history.
struct LateAnswer {
  etcd::Past past;
  bool repeated = false;  // by its request id
};
std::string Encode(const LateAnswer& late);
// Nothing: the reply is etcd's answer.
std::optional<LateAnswer> DecodeLateAnswer(std::string_view reply);

// ---- Reads

struct ReadHead {
  int64_t item = 0;     // for ShardCopy::Close; 0: the copy's own state will do
  bool judged = false;  // the caller's permissions have been checked already
  auth::Caller caller = {};
};
void Fields(auto& io, Is<ReadHead> auto& v) { io(v.item, v.judged, v.caller.name, v.caller.since); }
// Appends a ReadHead. `caller` may be null.
void AppendReadHead(int64_t item, bool judged, const auth::Caller* caller, std::string* to);

// One more field of a scan's RangeRequest: this many shards sort at once, and share the memory.
inline constexpr uint32_t kSortersField = 100;
void AppendRangeRequest(const etcd::RangeRequest& request, std::string* to);

// The parts of a RangeResponse, or of a piece of one.
struct RangeParts {
  int64_t revision = 0;
  std::string_view fields;  // the keys, as they are encoded
  int64_t keys = 0;         // in `fields`
  bool more = false;
  int64_t count = 0;
};
RangeParts SplitRangeResponse(std::string_view response);
// The views refer to `message`, an mvccpb.KeyValue.
mvcc::KeyValue ReadKeyValue(std::string_view message);
// The last such field of a message. Empty or 0: there is none.
std::string_view BytesField(std::string_view message, uint32_t field);
int64_t NumberField(std::string_view message, uint32_t field);

// One of etcd's answers, apart at the end of its header.
struct Headed {
  int64_t revision = 0;
  std::string_view rest;
};
Headed SplitHeader(std::string_view answer);

// ---- Watches

// The first byte of a shard's message.
enum class WatchNews : uint8_t { kBegun = 1, kEvents = 2, kCompacted = 3 };

inline constexpr uint8_t kWatchNoPut = 1, kWatchNoDelete = 2, kWatchPrevKv = 4;

// ---- Leases

enum class LeaseRight : uint8_t { kWriteKeys = 1, kReadKeysOfAll = 2 };

}  // namespace cairn::sharding
