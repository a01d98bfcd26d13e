// The numbers and records of ZooKeeper's client protocol, for servers and clients alike. Views
// point into the bytes that were read. docs/reference/formats/records.md#zookeeper describes the
// operations of the import.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/services/zookeeper/wire/jute.h"

namespace cairn::zookeeper {

enum class Op : int32_t {
  kCloseSession = -11,
  kError = -1,  // a result within a multi, or its end
  kCreate = 1,
  kDelete = 2,
  kExists = 3,
  kGetData = 4,
  kSetData = 5,
  kGetAcl = 6,
  kSetAcl = 7,
  kGetChildren = 8,
  kSync = 9,
  kPing = 11,
  kGetChildren2 = 12,
  kCheck = 13,
  kMulti = 14,
  kCreate2 = 15,
  kReconfig = 16,
  kCheckWatches = 17,
  kRemoveWatches = 18,
  kCreateContainer = 19,
  kCreateTtl = 21,
  kMultiRead = 22,
  kAuth = 100,
  kSetWatches = 101,
  kSasl = 102,
  kGetEphemerals = 103,
  kGetAllChildrenNumber = 104,
  kSetWatches2 = 105,
  kAddWatch = 106,
  kWhoAmI = 107,
  // Cairn's own. Their replies have no body.
  kImportBegin = 7001,  // zxid:long
  kImportNode = 7002,   // path:string data:buffer acl:vector<ACL> Stat
  kImportEnd = 7003,    // zxid:long
};

enum class Error : int32_t {
  kOk = 0,
  kSystemError = -1,
  kRuntimeInconsistency = -2,
  kConnectionLoss = -4,
  kMarshalling = -5,
  kUnimplemented = -6,
  kOperationTimeout = -7,
  kBadArguments = -8,
  kNewConfigNoQuorum = -13,
  kReconfigInProgress = -14,
  kNoNode = -101,
  kNoAuth = -102,
  kBadVersion = -103,
  kNoChildrenForEphemerals = -108,
  kNodeExists = -110,
  kNotEmpty = -111,
  kSessionExpired = -112,
  kInvalidAcl = -114,
  kAuthFailed = -115,
  kSessionMoved = -118,
  kNotReadOnly = -119,
  kNoWatcher = -121,
  kReconfigDisabled = -123,
  kSaslRequired = -124,
  kQuotaExceeded = -125,
};

enum class CreateMode : int32_t {
  kPersistent = 0,
  kEphemeral = 1,
  kPersistentSequential = 2,
  kEphemeralSequential = 3,
  kContainer = 4,
  kTtl = 5,
  kTtlSequential = 6,
};

enum class EventType : int32_t {
  kCreated = 1,
  kDeleted = 2,
  kDataChanged = 3,
  kChildrenChanged = 4,
};

// Permissions, as bits.
inline constexpr int32_t kMayRead = 1, kMayWrite = 2, kMayCreate = 4, kMayDelete = 8,
                         kMayAdminister = 16, kMayAll = 31;

inline constexpr int32_t kEventXid = -1, kPingXid = -2, kAuthXid = -4, kSetWatchesXid = -8;
inline constexpr int32_t kAnyVersion = -1;
inline constexpr int32_t kStateConnected = 3;  // in events
inline constexpr size_t kPasswordBytes = 16;

struct Stat {
  int64_t czxid = 0, mzxid = 0;
  int64_t ctime = 0, mtime = 0;  // ms since 1970
  int32_t version = 0, cversion = 0, aversion = 0;
  int64_t ephemeral_owner = 0;
  int32_t data_length = 0, num_children = 0;
  int64_t pzxid = 0;
  friend bool operator==(const Stat&, const Stat&) = default;
};

inline void Write(JuteWriter& w, const Stat& s) {
  for (const int64_t v : {s.czxid, s.mzxid, s.ctime, s.mtime}) w.Long(v);
  for (const int32_t v : {s.version, s.cversion, s.aversion}) w.Int(v);
  w.Long(s.ephemeral_owner);
  w.Int(s.data_length);
  w.Int(s.num_children);
  w.Long(s.pzxid);
}

inline Stat ReadStat(JuteReader& r) {
  return {r.Long(), r.Long(), r.Long(), r.Long(), r.Int(), r.Int(),
          r.Int(),  r.Long(), r.Int(),  r.Int(),  r.Long()};
}

struct AclEntry {
  int32_t permissions = 0;
  std::string_view scheme;
  std::string_view id;
  friend auto operator<=>(const AclEntry&, const AclEntry&) = default;
};

inline void Write(JuteWriter& w, const AclEntry& entry) {
  w.Int(entry.permissions);
  w.String(entry.scheme);
  w.String(entry.id);
}

inline AclEntry ReadAclEntry(JuteReader& r) { return {r.Int(), r.String(), r.String()}; }

// Reads a vector<ACL>, and returns its bytes.
inline std::string_view ReadAcl(JuteReader& r) {
  const std::string_view from = r.rest();
  for (size_t n = r.Count(); n > 0 && r.ok(); --n) ReadAclEntry(r);
  return from.substr(0, from.size() - r.rest().size());
}

// The vector<ACL> that allows everything to everybody.
inline constexpr std::string_view kOpenAcl("\0\0\0\1\0\0\0\37\0\0\0\5world\0\0\0\6anyone", 27);

struct ConnectRequest {
  int64_t last_zxid = 0;
  int32_t timeout_ms = 0;
  int64_t session = 0;  // 0: a new one
  std::string_view password{};
  std::optional<bool> read_only = false;  // clients before 3.4 leave it out
};

inline void Write(JuteWriter& w, const ConnectRequest& c) {
  w.Int(0);
  w.Long(c.last_zxid);
  w.Int(c.timeout_ms);
  w.Long(c.session);
  w.String(c.password);
  if (c.read_only) w.Bool(*c.read_only);
}

inline ConnectRequest ReadConnectRequest(JuteReader& r) {
  r.Int();
  ConnectRequest c{r.Long(), r.Int(), r.Long(), r.String(), std::nullopt};
  if (!r.rest().empty()) c.read_only = r.Bool();
  return c;
}

struct ConnectResponse {
  int32_t timeout_ms = 0;  // 0: the session has expired
  int64_t session = 0;
  std::string_view password{};
  std::optional<bool> read_only = false;  // only if the request had it
};

inline void Write(JuteWriter& w, const ConnectResponse& c) {
  w.Int(0);
  w.Int(c.timeout_ms);
  w.Long(c.session);
  w.String(c.password);
  if (c.read_only) w.Bool(*c.read_only);
}

inline ConnectResponse ReadConnectResponse(JuteReader& r) {
  r.Int();
  ConnectResponse c{r.Int(), r.Long(), r.String(), std::nullopt};
  if (!r.rest().empty()) c.read_only = r.Bool();
  return c;
}

// A frame from a client, after the first one.
struct Request {
  int32_t xid = 0;
  Op op = Op::kError;
  std::string_view body{};
};
inline constexpr size_t kRequestHeaderBytes = 8;

// `frame` is without its length.
inline Request ReadRequest(std::string_view frame) {
  JuteReader r(frame);
  return {r.Int(), Op{r.Int()}, r.rest()};
}

// A body follows only if there is no error.
struct ReplyHeader {
  int32_t xid = 0;
  int64_t zxid = 0;
  Error error = Error::kOk;
};

inline ReplyHeader ReadReplyHeader(JuteReader& r) { return {r.Int(), r.Long(), Error{r.Int()}}; }

// Writes a whole frame.
inline void WriteReply(JuteWriter w, const ReplyHeader& header, std::string_view body = {}) {
  const size_t frame = w.BeginFrame();
  w.Int(header.xid);
  w.Long(header.zxid);
  w.Int(static_cast<int32_t>(header.error));
  if (header.error == Error::kOk) w.Bytes(body);
  w.EndFrame(frame);
}

// Comes before each operation of a multi, and before each result.
struct MultiHeader {
  Op op = Op::kError;
  bool done = false;
  Error error = Error::kOk;
};
inline constexpr MultiHeader kMultiEnd{Op::kError, true, Error::kSystemError};

inline void Write(JuteWriter& w, const MultiHeader& header) {
  w.Int(static_cast<int32_t>(header.op));
  w.Bool(header.done);
  w.Int(static_cast<int32_t>(header.error));
}

inline MultiHeader ReadMultiHeader(JuteReader& r) {
  return {Op{r.Int()}, r.Bool(), Error{r.Int()}};
}

inline void WriteErrorResult(JuteWriter& w, Error error) {
  Write(w, MultiHeader{Op::kError, false, error});
  w.Int(static_cast<int32_t>(error));
}

}  // namespace cairn::zookeeper
