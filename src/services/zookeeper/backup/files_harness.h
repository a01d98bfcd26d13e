// For tests and for the seeds of the fuzzer: writes transactions and logs as ZooKeeper does.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/zookeeper/backup/snapshot_format.h"
#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper::logged {

inline constexpr std::string_view kLogHeader("ZKLG\0\0\0\2\0\0\0\0\0\0\0\0", 16);

// A transaction without its header.
struct Part {
  Op op = Op::kError;
  std::string body;
};

struct AclBytes {
  std::string_view bytes;
};

inline void Put(JuteWriter w, bool v) { w.Bool(v); }
inline void Put(JuteWriter w, int32_t v) { w.Int(v); }
inline void Put(JuteWriter w, int64_t v) { w.Long(v); }
inline void Put(JuteWriter w, Data v) { w.Buffer(v); }
inline void Put(JuteWriter w, const char* v) { w.String(v); }
inline void Put(JuteWriter w, AclBytes v) { w.Bytes(v.bytes); }

template <class... Fields>
std::string Jute(const Fields&... fields) {
  std::string bytes;
  (Put(JuteWriter(&bytes), fields), ...);
  return bytes;
}

inline Part Create(Data path, Data data, int32_t parent_cversion, bool ephemeral = false) {
  return {Op::kCreate, Jute(path, data, AclBytes{kOpenAcl}, ephemeral, parent_cversion)};
}

inline Part Multi(const std::vector<Part>& parts) {
  Part multi{Op::kMulti, Jute(static_cast<int32_t>(parts.size()))};
  for (const Part& part : parts) multi.body += Jute(static_cast<int32_t>(part.op), part.body);
  return multi;
}

inline int64_t ChecksumOf(std::string_view bytes) {
  snapshot_format::Adler32 sum;
  sum.Add(bytes);
  return sum.value();
}

// The transaction's time is its zxid.
inline std::string Frame(int64_t zxid, const Part& part, int64_t session = 1) {
  const std::string record =
      Jute(session, int32_t{0}, zxid, zxid, static_cast<int32_t>(part.op)) + part.body;
  return Jute(ChecksumOf(record), record) + "B";
}

}  // namespace cairn::zookeeper::logged
