#include "src/operations/users/right.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/placement/store_map.h"
#include "src/services/s3/protocol/names.h"
#include "src/store/auth/object_access.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

// By the numbers of auth::Access.
constexpr std::array<std::string_view, 4> kAccessWords = {"read", "write", "readwrite", "objects"};
static_assert(kAccessWords[static_cast<size_t>(auth::kObjectAccess)] == "objects");

auth::Permission ForPrefix(auth::Access access, const std::string& prefix) {
  const std::string all(auth::kOpenEnd);
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (!end.empty()) ++end.back();
  return {access, prefix.empty() ? all : prefix, end.empty() ? all : end};
}

std::pair<std::string, std::string> CutAt(std::string_view text, char separator) {
  const size_t at = text.find(separator);
  return {std::string(text.substr(0, at)), std::string(at == text.npos ? "" : text.substr(at + 1))};
}

// Any other spelling would never match the key that a mount needs.
bool IsFileSystemRight(std::string_view text) {
  const auto [path, option] = CutAt(text, ',');
  if (path.find("//") != path.npos || CutAt(path, '/').first.find(':') != path.npos) return false;
  return path == text ||
         (option == "root_squash" && !path.empty() && !path.ends_with('/') && !path.ends_with('*'));
}

// The likely spelling of a permission that begins with this key.
std::string Spelling(std::string_view key) {
  if (key == auth::kOpenEnd) return "store:default";
  if (key == auth::kJobsRight) return "jobs";
  if (!key.starts_with(auth::kRightsRoot)) return "store:default/" + std::string(key);
  auto [kind, rest] = CutAt(key.substr(auth::kRightsRoot.size()), '/');
  const bool tree = kind == "zookeeper";
  if (rest.ends_with('/') && (tree || std::ranges::count(rest, '/') == 1)) rest.pop_back();
  return kind + (tree ? ":/" : rest.empty() ? ":*" : ":") + rest;
}

// Whether `what` names keys of the default store that count as rights for another service.
bool OpensOtherService(std::string_view what) {
  constexpr std::string_view kDefaultStore = "store:default/";
  if (!what.starts_with(kDefaultStore)) return false;
  const std::string_view prefix = what.substr(kDefaultStore.size());
  if (!prefix.starts_with(auth::kRightsRoot)) return false;
  for (std::string root : {auth::FileSystemRight(""), auth::StoreRights(""), auth::VolumeRights(""),
                           auth::BucketRights(""), std::string(auth::kZooKeeperRights) + '/'}) {
    if (root.ends_with("//")) root.pop_back();  // the slash after the empty name
    if (root.starts_with(prefix) || prefix.starts_with(root)) return true;
  }
  return auth::kJobsRight.starts_with(prefix);
}

bool IsPlainPath(std::string_view path) {
  const std::string ended = std::string(path) + (path.ends_with('/') ? "" : "/");
  return std::ranges::none_of(std::array{"//", "/./", "/../"},
                              [&](const char* part) { return ended.find(part) != ended.npos; });
}

// Empty if the right can open something.
std::string WhyItNeverMatches(std::string_view what) {
  if (Trim(what) != what) return "it ends with a blank";
  for (const std::string_view next : {" store:", " bucket:", " fs:", " volume:", " zookeeper:"}) {
    if (what.find(next) != what.npos) return "it has several permissions; give each by itself";
  }
  const auto [kind, rest] = CutAt(what, ':');
  if (kind == "jobs" || rest == "*") return "";
  const std::string place = kind == "fs" ? CutAt(rest, ',').first : rest;
  if ((kind == "fs" || kind == "zookeeper") && !IsPlainPath(place))
    return "a path cannot have an empty part, . or ..";
  if (kind == "zookeeper") return "";
  const std::string name = CutAt(place, '/').first;
  if (kind == "bucket") {
    const s3::MaybeError error = s3::CheckBucketName(name);
    return error ? error->message : "";
  }
  if (name == "files" || name == "zookeeper" || (name == "default" && kind != "store"))
    return "the cluster needs the name " + name + " itself";
  return placement::CheckName(name).message();
}

}  // namespace

Status CheckNewName(std::string_view name) {
  if (name.empty() || name.find(':') != name.npos)
    return Invalid("a user or role needs a name without a colon");
  if (Trim(name) != name)
    return Invalid(Quoted(name) + " begins or ends with a blank; leave that out");
  return OkStatus();
}

Status CheckGrantable(std::string_view what) {
  if (const std::string why = WhyItNeverMatches(what); !why.empty())
    return Invalid(Quoted(what) + " would open nothing: " + why);
  if (!OpensOtherService(what)) return OkStatus();
  return Invalid(Quoted(what) +
                 " would open other services, because these keys below /cairn/ stand for their "
                 "rights; name the service, as in fs:NAME, or choose another prefix");
}

Result<auth::Permission> ParseRight(std::string_view access, std::string_view what) {
  const auto* const word = std::ranges::find(kAccessWords, access);
  if (word == kAccessWords.end())
    return Invalid(Quoted(access) +
                   " is no kind of access; write read, write, readwrite or objects");
  auto may = static_cast<auth::Access>(word - kAccessWords.begin());
  const auto [kind, rest] = CutAt(what, ':');
  if (may == auth::kObjectAccess && kind != "bucket")
    return Invalid("the access objects is only for bucket:NAME[/PREFIX]; write readwrite");
  const bool has_keys = kind == "store" || kind == "bucket";
  // Programs cannot write these without reading.
  if (!has_keys && may == auth::Access::kWrite) may = auth::Access::kReadWrite;
  if (what == "jobs") {
    if (may == auth::Access::kRead) return Invalid("jobs have only the access write");
    return auth::Permission{may, std::string(auth::kJobsRight), {}};
  }
  if (kind == "zookeeper" && (rest.empty() || rest.starts_with('/')) && !rest.ends_with('*'))
    return ForPrefix(may,
                     std::string(auth::kZooKeeperRights) + rest + (rest.ends_with('/') ? "" : "/"));
  const auto [name, prefix] = CutAt(rest, '/');
  const bool named =
      has_keys || (kind == "fs" && IsFileSystemRight(rest)) || (kind == "volume" && prefix.empty());
  if (!named || name.empty() ||
      (rest != "*" && (name.find('*') != name.npos || prefix.ends_with('*')))) {
    return Invalid(Quoted(what) +
                   " is not a permission; write store:NAME[/PREFIX], bucket:NAME[/PREFIX], "
                   "fs:NAME[/SUBTREE][,root_squash], volume:NAME, zookeeper:/PATH or jobs; only a "
                   "whole NAME may be *");
  }
  const std::string of_kind = std::string(auth::kRightsRoot) + kind + "/";
  if (name == "*") return ForPrefix(may, of_kind);
  if (kind == "fs")
    return auth::Permission{
        may,
        auth::FileSystemRight(rest.ends_with('/') ? rest.substr(0, rest.size() - 1) : rest),
        {}};
  return ForPrefix(may,
                   kind == "store" && name == "default" ? prefix : of_kind + name + "/" + prefix);
}

std::string DescribeRight(const auth::Permission& permission) {
  const auto number = static_cast<size_t>(permission.access);
  const std::string access(number < kAccessWords.size() ? kAccessWords[number] : "none");
  const std::string what = Spelling(permission.key);
  const Result<auth::Permission> again = ParseRight("readwrite", what);
  if (again.ok() && again->key == permission.key && again->range_end == permission.range_end)
    return access + " " + what;
  if (permission.range_end.empty()) return access + " the key " + Quoted(permission.key);
  return access + " the keys from " + Quoted(permission.key) +
         (permission.range_end == auth::kOpenEnd ? " on" : " to " + Quoted(permission.range_end));
}

}  // namespace cairn::users
