// The catalog's rules before format 6. They hold for a batch without `strict_rights`. Only the replay
// of a stored log needs them, and a few calls of a member of 0.5.0.
//
// clang-format off
// Such a write is converted here. Three further rules ask Preconditions::predates_format6:
// - A policy's Allow is enough to publish a bucket.
// - A Deny stops only the write's own action, not those that it implies.
// - The operator cannot set the policy of a bucket that is being restored.
// clang-format on
#pragma once

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

// Clears the fields that format 5 ignores. False: that format lacks the operation.
[[nodiscard]] inline bool ConvertFromFormat5(catalogpb::Write& write) {
  if (write.has_extended() || write.has_set_access_block() || write.has_remove_access_block() ||
      write.has_set_ownership() || write.has_events())
    return false;
  write.clear_replaces_key();
  write.clear_account();
  if (write.has_caller()) write.mutable_caller()->clear_session_token();
  if (!write.add_access_key().user().empty()) write.mutable_add_access_key()->clear_user_id();
  return true;
}

}  // namespace cairn::objects
