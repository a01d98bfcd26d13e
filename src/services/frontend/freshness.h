// Freshness: whether a read may be answered from what this member has applied.
//
// Once the member has caught up after its start, it answers a serializable read from its own state,
// however old that is. A limit on the age changes this. The member must then know that it has
// applied everything acknowledged up to some moment within the limit. Otherwise it asks the leader,
// as for a linearizable read. Without a leader it refuses the read, and the client can go to
// another member. Hearing from the leader is not enough, because this member's log may still lag.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/time.h"
#include "src/services/frontend/catch_up.h"

namespace cairn::frontend {

class Freshness {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // `most_age`: the limit; 0: none. `catch_up` must outlive this object. The replica must make no
  // more callbacks when this is destroyed.
  Freshness(const Source& source, const CatchUp& catch_up, env::Duration most_age)
      : source_(source), catch_up_(catch_up), most_age_(most_age) {}
  Freshness(const Freshness&) = delete;
  Freshness& operator=(const Freshness&) = delete;

  // Whether a serializable read may be answered now. When half of the allowed age has passed, this
  // asks the leader in the background, so that frequent reads never wait.
  bool Fresh();
  // For a linearizable read, or a serializable one when Fresh() is false. Calls `done` with Ok once
  // the read may be answered. Without a leader, a `serializable` read fails immediately, unless
  // this member has just started.
  void Await(env::Time deadline, bool serializable, Done done);
  // The same for a linearizable read that may wait a few milliseconds for others. One question to the
  // leader then answers all of them. It costs more than a login, for example.
  void AwaitWithOthers(env::Time deadline, Done done);

 private:
  struct Waiting {
    env::Time deadline;
    Done done;
  };
  void AskForAll();

  const Source source_;
  const CatchUp& catch_up_;
  const env::Duration most_age_;
  // Everything acknowledged before this time is applied here. It is a BootTime, because data also
  // gets older while the machine is suspended.
  std::optional<env::Time> as_of_;
  bool asking_ = false;           // in the background
  std::vector<Waiting> waiting_;  // for the next question that is shared
  env::Time next_shared_{};
  Lifetime lifetime_;
};

}  // namespace cairn::frontend
