// What restores, recoveries and promotions share to make stores skip (src/cluster/apply/skip.h).
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "src/cluster/apply/skip.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/membership/lineage.h"
#include "src/cluster/placement/store_map.h"

namespace cairn::offline {

inline constexpr const char* kNoteOnSkip =
    "New revisions and zxids begin at the clock's microseconds since 1970, so that fencing tokens "
    "keep rising.\n";

// Whether clients take fencing tokens from a group of this kind. A shard gets its own from its root.
inline bool HasTokens(std::string_view kind) {
  return kind == placement::kEtcdKind || kind == placement::kShardedKind || kind == "zookeeper";
}

// A program that does not know skips would apply the log in another way. After this, none starts in
// `data_dir`, and its member exchanges nothing with one.
inline Status RequireSkips(env::Env env, const std::string& data_dir) {
  if (Status s = datadir::LockOutOldPrograms(env.files, data_dir); !s.ok()) return s;
  membership::LineageFile file(env, data_dir + "/member");
  if (Status s = file.Load(); !s.ok()) return s;
  membership::Lineage next = file.get();
  next.format = std::max(next.format, apply::kSkips.value);
  return file.Record(next);
}

}  // namespace cairn::offline
