#include "src/store/mvcc/codec.h"

#include <endian.h>

#include <array>
#include <cstring>

#include "src/base/check.h"
#include "src/base/fields.h"
#include "src/base/proto.h"
#include "src/base/wire.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {
namespace {

// Formats 1 and 2 have the same fields. But files of format 2 lose hidden versions in merges, and a
// program that only knows format 1 would misread what is left.
constexpr uint8_t kPointFormat = 2;
constexpr uint8_t kOldestPointFormat = 1;
constexpr char kEscaped = '\xff';

void AppendEscaped(std::string_view key, std::string* to) {
  while (true) {
    const size_t zero = key.find('\0');
    if (zero == std::string_view::npos) break;
    to->append(key.substr(0, zero + 1));
    to->push_back(kEscaped);
    key.remove_prefix(zero + 1);
  }
  to->append(key);
}

void AppendBigEndian64(uint64_t v, std::string* to) {
  v = htobe64(v);
  to->append(reinterpret_cast<const char*>(&v), sizeof v);
}

void AppendBigEndian32(uint32_t v, std::string* to) {
  v = htobe32(v);
  to->append(reinterpret_cast<const char*>(&v), sizeof v);
}

uint64_t ReadBigEndian64(const char* p) {
  uint64_t v;
  std::memcpy(&v, p, sizeof v);
  return be64toh(v);
}

uint32_t ReadBigEndian32(const char* p) {
  uint32_t v;
  std::memcpy(&v, p, sizeof v);
  return be32toh(v);
}

// A flush encodes all versions into one string, and most have the size of the one before.
char* Sized(std::string* to, size_t size) {
  if (to->size() != size) to->resize(size);
  return to->data();
}

size_t NumberBytes(int64_t number) {
  return ProtoWriter::VarintSize(static_cast<uint64_t>(number));
}

char* PutNumber(char* at, int64_t number) {
  return ProtoWriter::PutVarint(at, static_cast<uint64_t>(number));
}

size_t MetaBytes(const VersionMeta& meta) {
  return NumberBytes(meta.version) +
         (meta.live() ? NumberBytes(meta.create_revision) + NumberBytes(meta.lease) : 0);
}

char* PutMeta(char* at, const VersionMeta& meta) {
  at = PutNumber(at, meta.version);
  return meta.live() ? PutNumber(PutNumber(at, meta.create_revision), meta.lease) : at;
}

VersionMeta ReadMeta(WireReader* from) {
  VersionMeta meta;
  meta.version = static_cast<int64_t>(from->Varint());
  if (!meta.live()) return meta;
  meta.create_revision = static_cast<int64_t>(from->Varint());
  meta.lease = static_cast<int64_t>(from->Varint());
  return meta;
}

}  // namespace

void EncodeVersionKey(std::string_view key, Revision revision, std::string* to) {
  DCHECK(revision.sub >= 0 && revision.sub <= UINT32_MAX);
  const uint64_t main = htobe64(~static_cast<uint64_t>(revision.main));
  const uint32_t sub = htobe32(~static_cast<uint32_t>(revision.sub));
  std::array<char, 2 + kVersionSuffixBytes> end{};  // begins with the terminator
  std::memcpy(&end[2], &main, sizeof main);
  std::memcpy(&end[2 + sizeof main], &sub, sizeof sub);
  to->clear();
  AppendEscaped(key, to);
  to->append(end.data(), end.size());
}

void EncodeKeyStart(std::string_view key, std::string* to) {
  to->clear();
  AppendEscaped(key, to);
  to->append(2, '\0');
}

// The last byte of the terminator becomes 1. That sorts above the terminator, and below an escaped
// zero.
void EncodeKeyEnd(std::string_view key, std::string* to) {
  to->clear();
  AppendEscaped(key, to);
  to->append("\0\1", 2);
}

void EncodeRevision(Revision revision, std::string* to) {
  to->clear();
  AppendBigEndian64(static_cast<uint64_t>(revision.main), to);
  AppendBigEndian32(static_cast<uint32_t>(revision.sub), to);
}

std::string_view VersionKeyPrefix(std::string_view encoded) {
  size_t from = 0;
  while (true) {
    const size_t zero = encoded.find('\0', from);
    if (zero == std::string_view::npos || zero + 1 >= encoded.size()) return encoded;
    if (encoded[zero + 1] == '\0') return encoded.substr(0, zero + 2);
    from = zero + 2;
  }
}

std::optional<VersionKey> DecodeVersionKey(std::string_view encoded, std::string* scratch) {
  const std::string_view prefix = VersionKeyPrefix(encoded);
  if (prefix.size() < 2 || encoded.size() != prefix.size() + kVersionSuffixBytes) return {};
  std::string_view key = prefix.substr(0, prefix.size() - 2);
  if (key.find('\0') != std::string_view::npos) {
    scratch->clear();
    for (size_t i = 0; i < key.size(); ++i) {
      scratch->push_back(key[i]);
      if (key[i] == '\0') ++i;
    }
    key = *scratch;
  }
  const char* suffix = encoded.data() + prefix.size();
  return VersionKey{key,
                    {static_cast<int64_t>(~ReadBigEndian64(suffix)),
                     static_cast<int64_t>(static_cast<uint32_t>(~ReadBigEndian32(suffix + 8)))}};
}

std::optional<int64_t> MainOfVersionKey(std::string_view encoded) {
  if (encoded.size() < kVersionSuffixBytes) return {};
  const std::string_view prefix = encoded.substr(0, encoded.size() - kVersionSuffixBytes);
  if (!prefix.ends_with(std::string_view("\0\0", 2))) return {};
  return static_cast<int64_t>(~ReadBigEndian64(encoded.data() + prefix.size()));
}

std::optional<Revision> DecodeRevision(std::string_view encoded) {
  if (encoded.size() != kVersionSuffixBytes) return {};
  return Revision{static_cast<int64_t>(ReadBigEndian64(encoded.data())),
                  static_cast<int64_t>(ReadBigEndian32(encoded.data() + 8))};
}

void RevisionChunk::Add(Revision revision, std::string_view key) {
  DCHECK(empty() || last_ < revision);
  WireWriter w(&bytes_);
  // The distance from the previous revision. The first one is written in full.
  w.Varint(static_cast<uint64_t>(revision.main - last_.main));
  w.Varint(static_cast<uint64_t>(revision.sub));
  w.String(key);
  last_ = revision;
}

bool VisitRevisionChunk(std::string_view bytes,
                        absl::FunctionRef<void(Revision, std::string_view)> visit) {
  WireReader r(bytes);
  Revision at;
  while (!r.done()) {
    at.main += static_cast<int64_t>(r.Varint());
    at.sub = static_cast<int64_t>(r.Varint());
    const std::string_view key = r.String();
    if (!r.ok()) return false;
    visit(at, key);
  }
  return true;
}

void EncodeVersion(const VersionMeta& meta, std::string_view value, std::string* to) {
  value.copy(PutMeta(Sized(to, MetaBytes(meta) + value.size()), meta), value.size());
}

std::optional<VersionMeta> DecodeVersion(std::string_view encoded, std::string_view* value) {
  WireReader r(encoded);
  const VersionMeta meta = ReadMeta(&r);
  if (!r.ok()) return {};
  *value = r.rest();
  return meta;
}

void EncodeLatest(const LatestMeta& latest, std::string* to) {
  const Revision mod = latest.mod;
  char* const at = Sized(to, NumberBytes(mod.main) + NumberBytes(mod.sub) + MetaBytes(latest.meta));
  PutMeta(PutNumber(PutNumber(at, mod.main), mod.sub), latest.meta);
}

std::optional<LatestMeta> DecodeLatest(std::string_view encoded) {
  WireReader r(encoded);
  LatestMeta latest;
  latest.mod.main = static_cast<int64_t>(r.Varint());
  latest.mod.sub = static_cast<int64_t>(r.Varint());
  latest.meta = ReadMeta(&r);
  if (!r.done() || !latest.meta.live()) return {};
  return latest;
}

void Fields(auto& io, Is<DurablePoint> auto& v) {
  uint8_t format = kPointFormat;
  io(codec::Fixed(format), v.applied.term, v.applied.index, v.revision, v.compacted_revision,
     v.keys);
  io.Check(format >= kOldestPointFormat && format <= kPointFormat);
}

std::string EncodeDurablePoint(const DurablePoint& point) { return codec::Encode(point); }

std::optional<DurablePoint> DecodeDurablePoint(std::string_view encoded) {
  return codec::Parse<DurablePoint>(encoded);
}

Result<std::optional<DurablePoint>> ReadDurablePoint(SortedFiles& files) {
  std::string encoded;
  const Result<bool> found = files.Get(Family::kSystem, kDurablePointKey, &encoded);
  if (!found.ok()) return found.status();
  if (!*found) return std::optional<DurablePoint>();
  std::optional<DurablePoint> point = DecodeDurablePoint(encoded);
  if (!point.has_value()) {
    return Status(StatusCode::kDataLoss, "store: the durable point cannot be decoded");
  }
  return point;
}

}  // namespace cairn::mvcc
