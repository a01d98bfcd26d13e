#pragma once

#include <string_view>

namespace cairn::etcd {

// The etcd version whose API this is. Clients use it to decide which features to use. For example,
// kube-apiserver trusts watch progress from 3.5.13 on, and etcd's client 3.7 can refuse older servers
// than 3.6.
inline constexpr std::string_view kServerVersion = "3.6.9";
// The etcd version whose API all members have.
inline constexpr std::string_view kClusterApiVersion = "3.6.0";
// The version of this program. No client depends on it.
inline constexpr std::string_view kProgramVersion = CAIRN_VERSION;

}  // namespace cairn::etcd
