// The store `files`, which has the metadata of objects.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "src/base/types.h"

namespace cairn::member {
struct HostOptions;
}

namespace cairn::objects {

inline constexpr std::string_view kStoreName = "files";  // also its kind
// For this long after a backup, no byte that it names is freed.
inline constexpr std::chrono::hours kBackupHoldTime{48};

// Every member needs this, also one without disks.
void AddStoreKind(member::HostOptions& options);

// The command after which only this cluster may free bytes. With no cluster, none may.
std::string ResumeCommand(ClusterId cluster);

}  // namespace cairn::objects
