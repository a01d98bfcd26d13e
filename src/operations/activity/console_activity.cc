#include "src/operations/activity/console_activity.h"

#include <functional>
#include <string>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/operations/activity/show.h"
#include "src/operations/users/limits.h"
#include "src/services/etcd/wiring/console_calls.h"
#include "src/services/frontend/traffic/calls.h"

namespace cairn::activity {
namespace {

using console::ConsoleAnswer;
using console::ConsoleCall;
using console::ConsoleRequest;

struct ActivityPages {
  template <class Request, class Answer>
  env::Routine<Result<Answer>> Call(const ConsoleRequest& request,
                                    const frontend::Call<Request, Answer>& call,
                                    const Request& message) const {
    const auto calling =
        etcd::CallAsUser(server, executor, request, call.path, frontend::Serialize(message));
    const Result<std::string> bytes = co_await calling;
    co_return frontend::ParseAnswer<Answer>(bytes);
  }

  ConsoleAnswer Watch(const ConsoleRequest& request) const {
    Result<traffic::Poll> poll = ReadPoll(std::bind_front(&ConsoleRequest::Get, &request));
    if (!poll.ok()) co_return poll.status();
    poll->watch = request.Number("watch");
    poll->round = request.Number("round");
    const Result<traffic::Findings> found = co_await Call(request, traffic::kWatchCall, *poll);
    if (!found.ok()) co_return found.status();
    co_return ToJson(*found, poll->view);
  }

  ConsoleAnswer Limits(const ConsoleRequest& request) const {
    const frontend::Empty nothing;
    const Result<auth::Limits> limits = co_await Call(request, traffic::kLimitsCall, nothing);
    if (!limits.ok()) co_return limits.status();
    co_return JsonObject()
        .List("limits", users::ListLimits(*limits).objects())
        .Bool("may_set", request.root)
        .End();
  }

  ConsoleAnswer SetLimit(const ConsoleRequest& request) const {
    const Result<auth::LimitChange> change =
        users::ParseLimit(request.Get("target"), request.Get("requests"), request.Get("bytes"));
    if (!change.ok()) co_return change.status();
    const Result<auth::Limit> set = co_await Call(request, traffic::kSetLimitCall, *change);
    if (!set.ok()) co_return set.status();
    co_return std::string("{}");
  }

  http::Routes& server;
  env::Executor& executor;
};

}  // namespace

void AddActivityCalls(http::Routes& server, console::ConsoleCalls& calls) {
  constexpr ConsoleCall kWatch{"activity", "watch round by user service target failed slower",
                               console::Level::kUser, audit::Kind::kAccess};
  constexpr ConsoleCall kLimits{"limits", "", console::Level::kUser, audit::Kind::kAccess};
  constexpr ConsoleCall kSetLimit{"limits/set", "target requests bytes", console::Level::kRoot,
                                  audit::Kind::kChange};
  const ActivityPages pages{server, calls.host.executor()};
  calls.Add(kWatch, std::bind_front(&ActivityPages::Watch, pages));
  calls.Add(kLimits, std::bind_front(&ActivityPages::Limits, pages));
  calls.Add(kSetLimit, std::bind_front(&ActivityPages::SetLimit, pages));
}

}  // namespace cairn::activity
