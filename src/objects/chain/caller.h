// Caller: makes calls to data ports, and keeps the connections for them.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

class Caller {
 public:
  // Each kind of traffic has its own connection, so that calls wait only behind others of their kind.
  struct Traffic {
    DiskId disk;
    bool bulk = false;
  };
  struct Reply {
    std::string fields;
    SharedBytes blocks;
  };
  // Runs once, at the end of a turn, unless the caller is destroyed. It may destroy the caller.
  using OnReply = absl::AnyInvocable<void(Result<Reply>)>;

  explicit Caller(Port& port);
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;
  ~Caller();

  // A Propose that may have arrived fails with outcome_unknown().
  void Call(const env::Address& address, Traffic traffic, FrameType type, std::string_view fields,
            OnReply done, SharedBytes blocks = {});

 private:
  class Line;

  void Finish(OnReply done, Result<Reply> reply);
  void Deliver();

  Port& port_;
  std::map<std::tuple<DiskId, bool, std::string>, std::unique_ptr<Line>, std::less<>> lines_;
  std::vector<std::pair<OnReply, Result<Reply>>> finished_;
  bool a_line_ended_ = false;
  env::TurnTask deliver_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
