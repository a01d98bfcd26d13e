// RootMethod: a unary method that another module adds to a store's API. With users on, only the role
// root may call it.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"

namespace cairn::etcd {

class RootMethod {
 public:
  using Handler =
      std::function<void(std::string_view message, env::Time deadline, http::UnaryCall call)>;

  // Registers the method. One that only `reads` also works without a leader.
  RootMethod(Methods& methods, const Callers& callers, std::string_view path, bool reads,
             Handler handler, Methods::Needs needs)
      : methods_(methods), callers_(callers), reads_(reads), handler_(std::move(handler)) {
    methods.HandleUnary(path, this, &RootMethod::Call, needs);
  }
  RootMethod(const RootMethod&) = delete;
  RootMethod& operator=(const RootMethod&) = delete;

 private:
  void Call(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    const Result<CallerPtr> caller = callers_.Of(info);
    if (!caller.ok()) return call.Fail(caller.status());
    const env::Time deadline = methods_.Deadline(info);
    if (reads_ && callers_.MayAdminister(*caller).ok()) return handler_(message, deadline, call);
    methods_.AfterCatchUp(
        info, message, call,
        [this, who = *caller, deadline](std::string_view bytes, http::UnaryCall& held) {
          if (Status s = callers_.MayAdminister(who); !s.ok()) return held.Fail(s);
          handler_(bytes, deadline, held);
        });
  }

  const Methods& methods_;
  const Callers& callers_;
  const bool reads_;
  const Handler handler_;
};

}  // namespace cairn::etcd
