// Name: a thing and a path in it, spelled as in permissions. Also the words for times and origins.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/operations/past/calls.h"

namespace cairn::past {

struct Name {
  enum class Kind : uint8_t { kStore, kZooKeeper, kBucket, kFileSystem, kVolume };

  // InvalidArgument lists the forms.
  static Result<Name> Parse(std::string_view text);

  std::string Text() const;
  // The store that has its records.
  std::string Store() const;
  bool FitsStoreKind(std::string_view store_kind) const;

  // Keys and objects have no folders. Theirs are the prefixes that end with a slash.
  bool is_flat() const { return kind == Kind::kStore || kind == Kind::kBucket; }
  // The beginning of the paths of its children.
  std::string Prefix() const;
  Name Child(const std::string& child, bool is_folder) const;
  // The last part of the path, or else the thing.
  std::string Last() const;

  Kind kind = Kind::kStore;
  std::string thing{};
  std::string path{};  // a key; for nodes and files, a slash before each part
};

// Reads --at: a time, or a length of time before `now_ms`.
Result<int64_t> ParseTime(std::string_view text, int64_t now_ms);
// In a form that ParseTime reads.
std::string TimeText(int64_t time_ms);
// Such as "the backup 12".
std::string OriginText(const Origin& origin);

}  // namespace cairn::past
