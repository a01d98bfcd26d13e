#include "src/services/etcd/api/calls/stream_caller.h"

#include <memory>
#include <utility>

namespace cairn::etcd {
namespace {

// Anybody can send a long token. Unless it is known to be valid, it is cut, which makes it invalid.
constexpr size_t kMostUncheckedBytes = 2 << 10;

}  // namespace

StreamCaller::StreamCaller(const Callers& callers, const http::CallInfo& info)
    : callers_(&callers),
      common_name_(info.common_name),
      peer_(info.peer),
      known_(std::static_pointer_cast<const auth::Caller>(info.known)),
      last_(Resumed(info.resumed).caller) {
  const std::string_view token = TokenOf(info);
  const bool valid = callers.enabled() && callers.Of(info).ok();
  token_ = valid ? token : token.substr(0, kMostUncheckedBytes);
}

Status StreamCaller::Check() {
  Result<CallerPtr> caller = known_ != nullptr && callers_->enabled()
                                 ? known_
                                 : callers_->Identify(token_, common_name_, peer_);
  if (!caller.ok()) return caller.status();
  if (*caller != nullptr) last_ = *std::move(caller);
  return OkStatus();
}

}  // namespace cairn::etcd
