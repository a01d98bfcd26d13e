// Proposer: takes a front end's commands into a log. Usually that is the log of its own replica.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "src/replication/replica/replica.h"

namespace cairn::frontend {

class Proposer {
 public:
  using Done = replica::Replica::ProposeDone;
  // Has the contract of Replica::Propose. `done` must not run once the front end is gone.
  using OtherWay = std::function<void(std::string_view command, env::Time deadline, Done done)>;

  // `replica` must outlive this object. It gets the commands, unless there is another way.
  explicit Proposer(replica::Replica& replica, OtherWay other_way = {})
      : replica_(replica), other_way_(std::move(other_way)) {}

  void Propose(std::string_view command, env::Time deadline, Done done) const {
    if (other_way_) [[unlikely]]
      return other_way_(command, deadline, std::move(done));
    replica_.Propose(command, deadline, std::move(done));
  }

 private:
  replica::Replica& replica_;
  const OtherWay other_way_;
};

}  // namespace cairn::frontend
