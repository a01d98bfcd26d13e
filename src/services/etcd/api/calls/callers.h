// Callers: who makes a call, and what that user may do.
//
// The token of the call says who it is, or else the client's certificate. Reads are judged at the
// moment when their answer's revision is chosen, so permission and data are of the same state.
// Writes are judged when they are applied (src/services/etcd/state/appliers/guard_applier.h), so they carry
// their caller with them, as Conditions.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/fence.h"
#include "src/services/etcd/api/calls/request_id.h"
#include "src/services/etcd/api/calls/resumed.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/login.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Null while authentication is off, and for a call that says nothing about its user.
using CallerPtr = auth::Login::CallerPtr;

// A write's conditions, kept until it is proposed.
struct Conditions {
  CallerPtr caller;
  Fence fence = {};
  RequestId request = {};
  // Refers to this object.
  Guard guard() const {
    Guard guard{.fence_key = fence.key,
                .fence_revision = fence.revision,
                .request_id = request.bytes,
                .request_hash = request.hash};
    if (caller != nullptr) [[unlikely]] {
      guard.user = caller->name;
      guard.user_since = caller->since;
    }
    return guard;
  }
};

class Callers {
 public:
  // All stores trust the same authorities. So in a named `store`, the certificate of a user has the
  // common name USER@STORE; any other names a user of the cluster. The references must outlive this object.
  Callers(const auth::Directory& directory, const lease::Lessor& lessor, auth::Login& login,
          const std::string& store)
      : directory_(directory),
        lessor_(lessor),
        login_(login),
        suffix_(store.empty() ? "" : "@" + store) {}
  Callers(const Callers&) = delete;
  Callers& operator=(const Callers&) = delete;

  // All functions return etcd's errors.

  // Whether authentication is on, as far as this member knows.
  bool enabled() const { return directory_.enabled(); }

  // Fails if the call's token is not valid.
  Result<CallerPtr> Of(const http::CallInfo& info) const {
    if (!enabled()) [[likely]]
      return CallerPtr();
    if (info.known != nullptr) return std::static_pointer_cast<const auth::Caller>(info.known);
    if (!info.resumed.empty()) [[unlikely]] {
      if (CallerPtr caller = Resumed(info.resumed).caller) return caller;
    }
    return Identify(TokenOf(info), info.common_name, info.peer);
  }
  // The same for what was kept of a call.
  Result<CallerPtr> Identify(std::string_view token, std::string_view common_name,
                             std::string_view peer) const;
  // The user that a certificate names.
  std::string UserOf(std::string_view common_name) const;
  // For a write: also reads its fence and its request id (RequestIdOf). Fails if one is malformed,
  // or if not all members know it. Also fails if nobody makes the call, so such a write does not get
  // into the log.
  Result<Conditions> ConditionsOf(const http::CallInfo& info, command::Kind kind,
                                  std::string_view message) const;

  // ---- What the caller may do. Ok while authentication is off.

  Status IsSomebody(const CallerPtr& caller) const;
  Status MayAdminister(const CallerPtr& caller) const;
  Status MayRead(const CallerPtr& caller, mvcc::KeyRange range) const {
    if (!enabled()) [[likely]]
      return OkStatus();
    return JudgeRead(caller, range);
  }
  // Every range and write of the transaction, whichever of its lists is taken.
  Status MayDo(const CallerPtr& caller, const TxnRequest& request) const;
  Status MayDo(const CallerPtr& caller, const DeleteRangeRequest& request) const;
  Status MayReadKeysOf(int64_t lease, const CallerPtr& caller) const;
  Status MayWriteKeysOf(int64_t lease, const CallerPtr& caller) const;

  // Rises with each change of the answers above.
  uint64_t generation() const { return directory_.generation(); }

 private:
  Status JudgeRead(const CallerPtr& caller, mvcc::KeyRange range) const;

  const auth::Directory& directory_;
  const lease::Lessor& lessor_;
  auth::Login& login_;
  const std::string suffix_;  // of common names
  // The last caller that was known by its certificate. Most clients of a member share one.
  mutable CallerPtr certified_;
  mutable std::string certified_name_;
};

}  // namespace cairn::etcd
