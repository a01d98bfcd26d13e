// DeclaredMethod: serves a call for operators at a store, to the callers that its declaration permits.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/call_table.h"

namespace cairn::etcd {

class DeclaredMethod {
 public:
  DeclaredMethod(Methods& methods, const Callers& callers, frontend::ServedCall served)
      : methods_(methods), callers_(callers), served_(std::move(served)), spec_(*served_.spec) {
    const bool awaits_leader =
        spec_.serving.needs_leader && spec_.permission != frontend::Permission::kAnybody;
    methods.HandleUnary(methods.Declare(spec_, served_.request_type), this, &DeclaredMethod::Serve,
                        NeedsOf(spec_.serving.members), awaits_leader ? Methods::Always : nullptr);
  }
  DeclaredMethod(const DeclaredMethod&) = delete;
  DeclaredMethod& operator=(const DeclaredMethod&) = delete;

 private:
  static Methods::Needs NeedsOf(frontend::Serving::Members members) {
    if (members == frontend::Serving::kVoters) return Methods::Needs::kReady;
    return members == frontend::Serving::kLearnersToo ? Methods::Needs::kWorking
                                                      : Methods::Needs::kNothing;
  }

  void Serve(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
    frontend::OpenCall open = Open(info, call);
    if (spec_.permission == frontend::Permission::kAnybody)
      return served_.run(message, std::move(open));
    const Result<CallerPtr> caller = callers_.Of(info);
    if (!caller.ok()) return call.Fail(caller.status());
    auto run = [this, who = *caller, open](std::string_view bytes, http::UnaryCall& held) mutable {
      if (Status s = Permit(who); !s.ok()) return held.Fail(s);
      if (who != nullptr) open.caller = *who;
      open.root = callers_.MayAdminister(who).ok();
      served_.run(bytes, open);
    };
    if (!spec_.serving.needs_leader && Permit(*caller).ok()) return run(message, call);
    methods_.AfterCatchUp(info, message, call, std::move(run));
  }

  Status Permit(const CallerPtr& caller) const {
    return spec_.permission == frontend::Permission::kRoot ? callers_.MayAdminister(caller)
                                                           : callers_.IsSomebody(caller);
  }

  frontend::OpenCall Open(const http::CallInfo& info, http::UnaryCall call) const {
    // Clients may repeat all other calls, so the lack of room for their answers needs no warning.
    const bool may_write =
        spec_.serving.members == frontend::Serving::kVoters && spec_.serving.needs_leader;
    const auto send = [call, may_write](Result<std::string> answer) mutable {
      if (!answer.ok()) return call.Fail(answer.status());
      may_write ? call.ReplyToWrite(*std::move(answer)) : call.Reply(*std::move(answer));
    };
    frontend::OpenCall open{.deadline = methods_.Deadline(info),
                            .send = send,
                            .peer = std::string(info.peer),
                            .cancelled = [call] { return call.cancelled(); }};
    if (audit::Wants(audit::Kind::kChange)) {
      open.add_details = [call](audit::Details details) {
        frontend::AuditDetails(call.ref(), std::move(details));
      };
    }
    return open;
  }

  const Methods& methods_;
  const Callers& callers_;
  const frontend::ServedCall served_;
  const frontend::CallSpec& spec_;
};

}  // namespace cairn::etcd
