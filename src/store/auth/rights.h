// The rights of the cluster's users outside the default store. Each is a permission of etcd for keys
// below kRightsRoot, so etcdctl can show and change it. docs/operating/users.md lists them.
#pragma once

#include <string>
#include <string_view>

namespace cairn::auth {

inline constexpr std::string_view kRightsRoot = "/cairn/";
// Who may write this key may run jobs.
inline constexpr std::string_view kJobsRight = "/cairn/jobs";
// A node's path follows, with a slash at its end.
inline constexpr std::string_view kZooKeeperRights = "/cairn/zookeeper";

inline std::string FileSystemRight(std::string_view name) {
  return std::string("/cairn/fs/").append(name);
}
// What is left of that key in the file system's own copy of the users.
inline constexpr std::string_view kOwnFileSystem = "/";
// These are prefixes. The key in the store, or of the object, follows.
inline std::string StoreRights(std::string_view name) {
  return std::string("/cairn/store/").append(name) + '/';
}
inline std::string VolumeRights(std::string_view name) {
  return std::string("/cairn/volume/").append(name) + '/';
}
inline std::string BucketRights(std::string_view name) {
  return std::string("/cairn/bucket/").append(name) + '/';
}

// Of /cairnpb.Users/SetClosed and GetClosed: the only field is true. The empty message means open.
inline constexpr std::string_view kClosedMessage = "\x08\x01";

// A named store may have users of its own. There, the names of the cluster's users begin with this.
inline constexpr std::string_view kOfCluster = "cluster:";
inline std::string ClusterUser(std::string_view name) {
  return std::string(kOfCluster).append(name);
}

}  // namespace cairn::auth
