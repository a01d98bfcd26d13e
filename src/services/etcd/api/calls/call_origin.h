// CallOrigin: who a call came from, and what it said about itself. Unlike http::CallInfo, it can be
// kept.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {

class CallOrigin {
 public:
  explicit CallOrigin(const http::CallInfo& info)
      : peer_(info.peer),
        common_name_(info.common_name),
        site_(info.site),
        known_(info.known != nullptr ? info.known : Resumed(info.resumed).caller),
        metadata_(info.metadata.begin(), info.metadata.end()) {}

  // Keeps the user instead of the token, because the token may end before the work does. Does
  // nothing if the user is not known yet.
  void Identify(const Callers& callers) {
    Result<CallerPtr> caller = callers.Of(InfoFor({}));
    if (!caller.ok() || *caller == nullptr) return;
    known_ = *std::move(caller);
    metadata_[kToken].clear();
    metadata_[kAuthorization].clear();
  }
  // From now on, calls do not depend on the client's lock (fence.h).
  void DropFence() { metadata_[kFence].clear(); }
  // For work that makes several writes: an id stands for one.
  void DropRequestId() { metadata_[kRequestId].clear(); }

  // For a call on behalf of the first one. It has no deadline. The result refers to this object.
  http::CallInfo InfoFor(std::string_view path) const {
    return {.path = path,
            .peer = peer_,
            .common_name = common_name_,
            .known = known_,
            .metadata = metadata_,
            .site = site_};
  }
  // Null unless the user is known.
  const auth::Caller* caller() const { return static_cast<const auth::Caller*>(known_.get()); }
  // How much a client made this object keep.
  size_t bytes() const {
    size_t bytes = 0;
    for (const std::string& value : metadata_) bytes += value.size();
    return bytes;
  }

 private:
  std::string peer_, common_name_, site_;
  std::shared_ptr<const void> known_;
  std::vector<std::string> metadata_;
};

}  // namespace cairn::etcd
