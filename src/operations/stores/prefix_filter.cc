#include "src/operations/stores/prefix_filter.h"

#include <optional>

#include "src/base/fields.h"
#include "src/cluster/archive/parts.h"
#include "src/store/lease/record_filter.h"
#include "src/store/mvcc/codec.h"

namespace cairn::stores {

Result<std::string> PrefixFilter::Apply(std::string_view piece) {
  WireReader from(piece);
  const uint8_t part = from.U8();
  if (part == archive::kPointPart) return std::string(piece);
  kept_ = piece.substr(0, 1);
  while (!from.rest().empty()) {
    std::string_view key, value;
    if (!codec::Read(from, key, value)) return archive::Malformed();
    if (part == archive::kRecordsPart) {
      AddRecord(key, value);
    } else if (!(part == archive::kVersionsPart ? AddVersion(key, value) : AddRevisions(value))) {
      return archive::Malformed();
    }
  }
  return kept_;
}

bool PrefixFilter::AddVersion(std::string_view key, std::string_view value) {
  const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key, &scratch_);
  if (version && version->key.starts_with(prefix_)) {
    codec::Append(&kept_, key, value);
    found_ = true;
  }
  return version.has_value();
}

bool PrefixFilter::AddRevisions(std::string_view chunk) {
  mvcc::RevisionChunk rest;
  const bool sound = mvcc::VisitRevisionChunk(chunk, [&](mvcc::Revision at, std::string_view key) {
    if (key.starts_with(prefix_)) rest.Add(at, key);
  });
  mvcc::EncodeRevision(rest.last(), &scratch_);
  if (!rest.empty()) codec::Append(&kept_, scratch_, rest.bytes());
  return sound;
}

void PrefixFilter::AddRecord(std::string_view key, std::string_view value) {
  const std::optional<std::string> rest = key.starts_with(mvcc::kOwnedRecordPrefix)
                                              ? lease::RecordWithin(prefix_, key.substr(1), value)
                                              : std::string(value);
  if (rest) codec::Append(&kept_, key, *rest);
}

}  // namespace cairn::stores
