// WaitingWatches: the requests of watch streams that cannot be handled yet. They wait for one of two
// reasons, and the later requests of their stream wait behind them:
//
// - The member has started, and has not caught up.
// - A request was refused, but this member may not know yet what its user is allowed to read.
//
// All of them share a limit. A stream for whose request there is no room ends.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/frontend/catch_up.h"

namespace cairn::etcd {

class WaitingWatches {
 public:
  class Stream {
   public:
    // Handles a request whose wait is over. `finally`: a refusal counts, because this member has
    // caught up since the request came.
    virtual void Take(std::string_view message, bool finally) = 0;
    virtual void End(const Status& why) = 0;

   protected:
    ~Stream() = default;
  };
  // Null: the stream with this number has ended.
  using Find = std::function<Stream*(uint64_t number)>;

  // `bytes` counts the waiting requests of all stores.
  WaitingWatches(env::Executor& executor, const Methods& methods, const frontend::CatchUp& catch_up,
                 const Limits& limits, std::atomic<size_t>& bytes, Find find)
      : executor_(executor),
        methods_(methods),
        catch_up_(catch_up),
        limits_(limits),
        bytes_(bytes),
        find_(std::move(find)) {}

  bool HasAny(uint64_t stream) const { return held_.contains(stream) || refused_.contains(stream); }
  // Keeps a new request if it must wait. Returns false if it can be handled now.
  bool Hold(uint64_t stream, std::string_view message);
  // Keeps a refused request until this member has asked the leader.
  void Reconsider(uint64_t stream, std::string_view message);
  // The stream has ended.
  void Drop(uint64_t stream);

 private:
  struct Refused {
    std::vector<std::string> requests;  // the refused one, and those after it
    size_t asked_for = 0;               // how many of them came before this member asked the leader
  };

  bool TakeRoom(uint64_t stream, std::string_view message);
  void GiveRoom(const std::vector<std::string>& messages);
  void TakeHeld();
  void AskForRefused(uint64_t stream);
  void TakeRefused(uint64_t stream);

  env::Executor& executor_;
  const Methods& methods_;
  const frontend::CatchUp& catch_up_;
  const Limits& limits_;
  std::atomic<size_t>& bytes_;
  const Find find_;
  std::map<uint64_t, std::vector<std::string>> held_;  // until the member has caught up
  std::map<uint64_t, Refused> refused_;
  env::Timer timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::etcd
