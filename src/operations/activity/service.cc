#include "src/operations/activity/service.h"

#include <utility>

#include "src/base/quoted.h"
#include "src/operations/activity/commands.h"
#include "src/operations/activity/console_activity.h"
#include "src/operations/activity/exchange.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/traffic/calls.h"
#include "src/services/router/etcd_front_end.h"
#include "src/store/auth/limit_records.h"

namespace cairn::activity {
namespace {

constexpr version::Version kLimitsVersion = version::kSeventh;

class Activity final : public frontend::Running {
 public:
  explicit Activity(const frontend::Process& process)
      : host_(process.host), clients_(process.clients), exchange_(process.host, process.meter) {
    process.calls.Add(traffic::kWatchCall, this, &Activity::Watch);
    process.calls.Add(traffic::kLimitsCall, this, &Activity::ListLimits);
    process.calls.Add(traffic::kSetLimitCall, this, &Activity::SetLimit);
  }

  void Describe(cairnpb::Vitals*) const override {}
  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    AddActivityCalls(clients_.http(), calls);
  }

 private:
  env::Routine<Result<traffic::Findings>> Watch(
      const frontend::Incoming<traffic::kWatchCall>& call) {
    // A certificate may have any name.
    if (!call.root && host_.group().directory().FindUser(call.caller.name) == nullptr)
      co_return etcd::EtcdError(Reason::kPermissionDenied);
    traffic::Poll poll = call.request;
    poll.reader = call.root ? "" : call.caller.name;
    const std::string& wanted = poll.filter.user;
    if (!call.root && !wanted.empty() && wanted != poll.reader)
      co_return Status(StatusCode::kPermissionDenied,
                       "only the role root sees other users' requests");
    for (std::string* text : {&poll.filter.user, &poll.filter.service, &poll.filter.target}) {
      if (text->size() > kMostFilterBytes)
        co_return Status(StatusCode::kInvalidArgument, "a filter has at most 1,024 bytes");
    }
    const env::Routine<traffic::Findings> gathering = exchange_.Gather(std::move(poll));
    traffic::Findings found = co_await gathering;
    co_return found;
  }

  Result<auth::Limits> ListLimits(const frontend::Incoming<traffic::kLimitsCall>& call) const {
    const mvcc::Store& store = host_.group().store();
    if (call.root) return auth::ReadLimits(store);
    if (host_.group().directory().FindUser(call.caller.name) == nullptr)
      return etcd::EtcdError(Reason::kPermissionDenied);
    const auth::Limit own = auth::LimitOf(store, call.caller.name);
    return own == auth::Limit() ? auth::Limits() : auth::Limits{{call.caller.name, own}};
  }

  env::Routine<Result<auth::Limit>> SetLimit(
      const frontend::Incoming<traffic::kSetLimitCall>& call) {
    if (Status s = host_.group().versions().Check(kLimitsVersion); !s.ok()) co_return s;
    const env::Future<Result<std::string>> proposal;
    host_.group().replica().Propose(auth::LimitCommand(call.request), call.deadline,
                                    proposal.Setter());
    const Result<std::string> applied = co_await proposal;
    if (applied.status().reason() == Reason::kUserNotFound) {
      co_return Status(StatusCode::kNotFound,
                       "there is no user " + Quoted(call.request.user) + "; see `cairn user ls`");
    }
    if (!applied.ok()) co_return etcd::ToEtcdError(applied.status());
    exchange_.ReadLimits();
    co_return auth::LimitOf(host_.group().store(), call.request.user);
  }

  static constexpr size_t kMostFilterBytes = 1024;

  member::HostView& host_;
  router::EtcdFrontEnd& clients_;
  Exchange exchange_;
};

}  // namespace

frontend::Service AsService() {
  return {.commands = {TopCommand(), TraceCommand()},
          .configure = frontend::WithoutFlags({.start = frontend::Start<Activity>})};
}

}  // namespace cairn::activity
