// Operation: one write of a client, alone or within a multi. Its views point into the request.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

inline constexpr int64_t kNoTtl = -1;

struct Operation {
  Op op = Op::kError;
  std::string_view path{};
  Data data{};
  std::string_view acl{};  // a vector<ACL>
  CreateMode mode = CreateMode::kPersistent;
  int32_t version = kAnyVersion;
  int64_t ttl_ms = kNoTtl;
  Stat stat{};  // of an imported node
};

inline bool IsCreation(Op op) {
  return op == Op::kCreate || op == Op::kCreate2 || op == Op::kCreateContainer ||
         op == Op::kCreateTtl;
}

inline bool IsSequential(CreateMode m) {
  return m == CreateMode::kPersistentSequential || m == CreateMode::kEphemeralSequential ||
         m == CreateMode::kTtlSequential;
}

inline bool IsAllowedInMulti(Op op) {
  return IsCreation(op) || op == Op::kDelete || op == Op::kSetData || op == Op::kCheck;
}

// Makes the reader fail if `op` is not an operation on one node.
inline Operation ReadOperation(Op op, JuteReader& r) {
  Operation o{.op = op, .path = r.String()};
  if (IsCreation(op)) {
    o.data = r.Buffer();
    o.acl = ReadAcl(r);
    o.mode = CreateMode{r.Int()};
    if (op == Op::kCreateTtl) o.ttl_ms = r.Long();
  } else if (op == Op::kSetData) {
    o.data = r.Buffer();
    o.version = r.Int();
  } else if (op == Op::kDelete || op == Op::kCheck) {
    o.version = r.Int();
  } else if (op == Op::kSetAcl) {
    o.acl = ReadAcl(r);
    o.version = r.Int();
  } else if (op == Op::kImportNode) {
    o.data = r.Buffer();
    o.acl = ReadAcl(r);
    o.stat = ReadStat(r);
  } else {
    r.Fail();
  }
  return o;
}

}  // namespace cairn::zookeeper
