#include "src/store/mvcc/files/hidden_versions.h"

#include "src/base/mutation.h"
#include "src/store/mvcc/codec.h"

namespace cairn::mvcc {

bool HiddenVersions::Drops(std::string_view encoded_key, std::string_view stored) {
  const auto main = MainOfVersionKey(encoded_key);
  if (!main.has_value() || *main > bound_) return false;
  const std::string_view key = encoded_key.substr(0, encoded_key.size() - kVersionSuffixBytes);
  const bool hidden = key == hidden_key_;
  if (!hidden) hidden_key_ = key;
  if (*main == bound_ && !MUTATION("compaction-removes-its-own")) return false;
  if (hidden) return true;
  // A tombstone that is the newest version hides older ones, which may be in another file.
  std::string_view value;
  const auto meta = whole_ ? DecodeVersion(stored, &value) : std::nullopt;
  return meta.has_value() && !meta->live();
}

}  // namespace cairn::mvcc
