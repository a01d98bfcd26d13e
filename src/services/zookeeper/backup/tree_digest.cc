#include "src/services/zookeeper/backup/tree_digest.h"

#include <zlib.h>

#include <string>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

uint64_t DigestOf(std::string_view path, const SnapshotNode& node) {
  std::string stat;
  JuteWriter w(&stat);
  const Stat& s = node.stat;
  for (const int64_t n : {s.czxid, s.mzxid, s.pzxid, s.ctime, s.mtime}) w.Long(n);
  for (const int32_t n : {s.version, s.cversion, s.aversion}) w.Int(n);
  w.Long(s.ephemeral_owner);
  uLong crc = 0;
  for (const std::string_view part : {path, node.data.value_or(""), std::string_view(stat)}) {
    if (!part.empty()) crc = crc32_z(crc, reinterpret_cast<const Bytef*>(part.data()), part.size());
  }
  return crc;
}

}  // namespace

void TreeDigest::Add(const SnapshotNode& node) {
  if (IsBelow(node.path, kOwnPath)) return;
  const std::string_view path = node.path == kRootPath ? "" : node.path;
  std::string ascii;
  for (const char c : path) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte < 0x80) ascii += c;
    if (byte >= 0xc0) ascii += '?';  // the first byte of a character
  }
  const uint64_t digest = DigestOf(path, node);
  with_utf8_ += digest;
  with_ascii_ += ascii == path ? digest : DigestOf(ascii, node);
}

bool TreeDigest::Is(int64_t digest) const {
  return static_cast<uint64_t>(digest) == with_utf8_ ||
         static_cast<uint64_t>(digest) == with_ascii_;
}

}  // namespace cairn::zookeeper
