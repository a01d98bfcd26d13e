// Makes an operator's call at another member, through the peer port. Members trust each other's word on
// who calls.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "src/env/routine.h"
#include "src/services/frontend/call.h"
#include "src/services/router/store_router.h"

namespace cairn::operations {

struct WholeAnswer final : http::FollowingReceiver {
  size_t OnMessage(std::string message) override { return OnPiece(std::move(message)); }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string piece) override {
    bytes += piece;
    return 0;
  }
  size_t unsent_bytes() const override { return 0; }
  void OnDone(const Status&) override { end(); }
  void OnSuspended(http::Suspended) override { end(); }

  std::string bytes;
  std::function<void()> end;
};

// `router` is of the loop of `executor`. Gives the answer's bytes, which are empty if none has come by
// the deadline. An error: the call was not sent.
inline env::Routine<Result<std::string>> CallAsRoot(env::Executor& executor,
                                                    router::StoreRouter& router, NodeId to,
                                                    const frontend::CallSpec& declared,
                                                    std::string request, env::Time deadline) {
  const env::Future<> ended;
  WholeAnswer answer;
  answer.end = ended.Setter();
  const auto call = router.to_members().Start(
      to, kFirstGroup, {.path = declared.path, .peer = {}, .common_name = "root"},
      /*streaming=*/false, &answer);
  if (!call.ok()) co_return Status(StatusCode::kUnavailable, call.status().message());
  (*call)->Send(request);
  executor.Schedule(deadline, ended.Setter());
  co_await ended;
  co_await env::NextTurn(executor);  // the call must not be destroyed within its event
  co_return answer.bytes;
}

}  // namespace cairn::operations
