// The paths of nodes.
#pragma once

#include <string_view>

namespace cairn::zookeeper {

// These exist from the start, and nobody can delete them.
inline constexpr std::string_view kRootPath = "/";
inline constexpr std::string_view kOwnPath = "/zookeeper";
inline constexpr std::string_view kQuotaPath = "/zookeeper/quota";
inline constexpr std::string_view kConfigPath = "/zookeeper/config";
inline constexpr std::string_view kFirstPaths[] = {kRootPath, kOwnPath, kQuotaPath, kConfigPath};

// By ZooKeeper's rules.
bool IsValidPath(std::string_view path);

// `path` must contain a slash. The root is its own parent.
inline std::string_view ParentOf(std::string_view path) {
  const size_t slash = path.rfind('/');
  return path.substr(0, slash == 0 ? 1 : slash);
}

// Whether `path` is below `top`, at any depth. `top` is not the root.
inline bool IsBelow(std::string_view path, std::string_view top) {
  return path.size() > top.size() && path[top.size()] == '/' && path.starts_with(top);
}

}  // namespace cairn::zookeeper
