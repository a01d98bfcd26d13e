// WatchOutput: sends the responses of one watch stream, in order, while the client has room.
//
// A response in fragments may be too large for that room. The rest of it is then read from the store
// again, piece by piece. Clients join consecutive fragments, so nothing else is sent until it ends.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/timer.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/watch/fragment_reader.h"
#include "src/services/etcd/api/watch/watch_responses.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class WatchOutput {
 public:
  // `go_on` runs when it is worth trying again, unless the call's OnDrained will say so.
  WatchOutput(env::Executor& executor, mvcc::Store& store, WatchResponses& responses,
              http::StreamCall& call, env::Task go_on)
      : executor_(executor),
        store_(store),
        responses_(responses),
        call_(call),
        go_on_(std::move(go_on)) {}
  WatchOutput(const WatchOutput&) = delete;
  WatchOutput& operator=(const WatchOutput&) = delete;
  ~WatchOutput() { Close(); }

  // The watch whose response is sent only in part.
  std::optional<int64_t> unfinished() const {
    return rest_ == nullptr ? std::nullopt : std::optional(rest_->watch_id());
  }

  // Sends a response that cannot be made again later. False: too many of them wait.
  bool Say(int64_t revision, const WatchResponses::Plain& response);

  // Call these only if nothing is unfinished. False: there is no room, and nothing was sent.
  bool SendEvents(const mvcc::WatchEvents& events);
  bool SendProgress(int64_t watch_id, int64_t revision);
  // Sends as many fragments of at most `limit` bytes as there is room for.
  bool SendFragments(const mvcc::WatchEvents& events, const mvcc::WatchFilter& filter,
                     size_t limit);

  // Continues the unfinished response, and returns true at its end. An error says why its rest can
  // no longer be read; it is then given up.
  Result<bool> SendRest();
  // Gives up the unfinished response.
  void DropRest();
  // Frees everything. `go_on` no longer runs.
  void Close();

 private:
  void SayNow(std::string bytes);
  void EndRest();
  void GoOnLater();

  env::Executor& executor_;
  mvcc::Store& store_;
  WatchResponses& responses_;
  http::StreamCall& call_;
  env::Task go_on_;
  std::unique_ptr<FragmentReader> rest_;
  size_t fragment_bytes_ = 0;           // the limit for those of rest_
  std::vector<std::string> held_back_;  // the responses that follow rest_
  size_t held_back_bytes_ = 0;
  env::Timer timer_{executor_};
};

}  // namespace cairn::etcd
