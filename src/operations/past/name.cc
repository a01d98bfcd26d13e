#include "src/operations/past/name.h"

#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <optional>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/node/store_kind.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/volumes/session/link.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::past {
namespace {

// By Name::Kind.
constexpr std::array<std::string_view, 5> kKindWords = {"store", "zookeeper", "bucket", "fs",
                                                        "volume"};

// Abseil knows no unit above the hour.
std::optional<absl::Duration> ParseAge(std::string text) {
  if (text.ends_with("ago")) text.resize(text.size() - 3);
  std::erase(text, ' ');
  if (text.starts_with('-')) text.erase(0, 1);
  if (text.empty()) return std::nullopt;
  absl::Duration age, part;
  if (const size_t unit = text.find_first_of("dw"); unit != std::string::npos) {
    if (!absl::ParseDuration(text.substr(0, unit) + "h", &part)) return std::nullopt;
    age = part * (text[unit] == 'w' ? 7 * 24 : 24);
    text.erase(0, unit + 1);
  }
  if (text.empty()) return age;
  return absl::ParseDuration(text, &part) ? std::optional(age + part) : std::nullopt;
}

std::optional<absl::Time> ParseAnyTime(const std::string& text, absl::Time now) {
  if (text == "now") return now;
  if (const auto age = ParseAge(text)) return now - *age;
  if (const auto zoned = volumes::ParseMoment(text); zoned.ok()) return absl::FromUnixNanos(*zoned);
  for (const char* format : {"%Y-%m-%d %H:%M:%E*S", "%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%d %H:%M",
                             "%Y-%m-%dT%H:%M", "%Y-%m-%d"}) {
    absl::Time local;
    if (absl::ParseTime(format, text, absl::LocalTimeZone(), &local, nullptr)) return local;
  }
  return std::nullopt;
}

}  // namespace

Result<Name> Name::Parse(std::string_view text) {
  const Status wrong =
      Invalid(Quoted(text) +
              " is no name in the cluster; write store:NAME/KEY, zookeeper:/PATH, bucket:NAME/KEY, "
              "fs:NAME/PATH or volume:NAME");
  const size_t colon = text.find(':');
  const auto* const word = std::ranges::find(kKindWords, text.substr(0, colon));
  if (colon == std::string_view::npos || word == kKindWords.end()) return wrong;
  Name name{static_cast<Kind>(word - kKindWords.begin())};
  const std::string_view rest = text.substr(colon + 1);
  const size_t slash = std::min(rest.find('/'), rest.size());
  name.thing = rest.substr(0, slash);
  name.path = rest.substr(slash);
  // As `cairn mount` spells it.
  if (name.kind == Kind::kFileSystem && name.thing.ends_with(':')) name.thing.pop_back();
  if (name.thing.empty() != (name.kind == Kind::kZooKeeper)) return wrong;
  if (name.is_flat()) {
    name.path.erase(0, 1);
    return name;
  }
  if (name.path.ends_with('/')) name.path.pop_back();
  if (name.path.empty()) return name;
  if (name.kind == Kind::kZooKeeper) {
    if (zookeeper::IsValidPath(name.path) && name.path != zookeeper::kRootPath) return name;
    return Invalid(Quoted(rest) + " is not the path of a node");
  }
  if (name.kind == Kind::kVolume) return wrong;
  const std::optional<std::string> normal = mount::NormalPath(name.path);
  if (!normal) return Invalid(Quoted(text) + " has \"..\" or too long a name in its path");
  name.path = *normal;
  return name;
}

std::string Name::Text() const {
  const bool slash = is_flat() ? !path.empty() : kind == Kind::kZooKeeper && path.empty();
  return std::string(kKindWords[static_cast<size_t>(kind)]) + ":" + thing + (slash ? "/" : "") +
         path;
}

std::string Name::Store() const {
  if (kind == Kind::kZooKeeper) return std::string(zookeeper::kStoreName);
  return kind == Kind::kBucket ? std::string(objects::kStoreName) : thing;
}

bool Name::FitsStoreKind(std::string_view store_kind) const {
  if (kind == Kind::kStore)
    return store_kind == placement::kEtcdKind || store_kind == placement::kShardedKind;
  if (kind == Kind::kFileSystem) return store_kind == mount::kStoreKind;
  return kind == Kind::kVolume ? store_kind == placement::kVolumeKind : store_kind == Store();
}

std::string Name::Prefix() const {
  return is_flat() && (path.empty() || path.ends_with('/')) ? path : path + "/";
}

Name Name::Child(const std::string& child, bool is_folder) const {
  return {kind, thing, Prefix() + child + (is_flat() && is_folder ? "/" : "")};
}

std::string Name::Last() const {
  const std::string trimmed = path.substr(0, path.find_last_not_of('/') + 1);
  if (trimmed.empty()) return thing.empty() ? Store() : thing;
  return trimmed.substr(trimmed.rfind('/') + 1);
}

Result<int64_t> ParseTime(std::string_view text, int64_t now_ms) {
  const auto time = ParseAnyTime(std::string(Trim(text)), absl::FromUnixMillis(now_ms));
  if (!time || *time < absl::FromUnixSeconds(1)) {
    return Invalid(Quoted(text) +
                   " is neither a length of time, such as 90m or 2d, nor a time, such as "
                   "2027-01-05T09:00Z");
  }
  if (absl::ToUnixMillis(*time) <= now_ms) return absl::ToUnixMillis(*time);
  return Invalid(Quoted(text) + " is in the future; it is " + TimeText(now_ms / 1000 * 1000) +
                 " now");
}

std::string TimeText(int64_t time_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", absl::FromUnixMillis(time_ms),
                          absl::UTCTimeZone());
}

std::string OriginText(const Origin& origin) {
  const std::string backup = "the backup " + std::to_string(origin.backup);
  switch (origin.kind) {
    case Origin::Kind::kHistory:
      return "the history at revision " + std::to_string(origin.number);
    case Origin::Kind::kVersions:
      if (origin.backup == 0) return "the bucket's versions";
      return "the bucket's versions, or else " + backup + " of " + TimeText(origin.backup_ms);
    case Origin::Kind::kSnapshot:
      return "the snapshot " + Quoted(origin.snapshot);
    case Origin::Kind::kBackup:
      return backup;
    default:
      return "the present state";
  }
}

}  // namespace cairn::past
