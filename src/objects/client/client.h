// Client: how a data loop uses the store `files`, which has another loop. A turn's requests go
// there in one Post, and a turn's answers come back in one. The writes of a turn are one command,
// and its reads share one ReadIndex. Requests that are open at the same time have no order.
//
// A callback runs once, on the data loop, and never inside the call that takes it. Destroying the
// Client destroys the open callbacks without running them. Nothing else cancels a request, so a
// callback must check that its owner still exists. The errors of all requests:
//
//   - Unavailable: the store does not serve here or has no leader, or the time is over. With
//     outcome_unknown(), a write may still be applied. It is never sent again.
//
//   - ResourceExhausted: too many requests are open.
//
//   - Any other: the store is damaged, or has the alarm CORRUPT.
#pragma once

#include <absl/functional/any_invocable.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/objects/chain/extents.h"

namespace cairn::auth {
class Directory;
}
namespace cairn::version {
class Versions;
}
namespace cairn::membership {
class MajorityClock;
}
namespace cairn::mvcc {
class SortedFiles;
class Store;
}  // namespace cairn::mvcc
namespace cairn::replica {
class Replica;
}

namespace cairn::objects {

class Session;

struct ClientOptions {
  // For each request. It includes the wait for a store that does not serve yet.
  env::Duration timeout = std::chrono::seconds(7);
  size_t max_open_requests = 8192;
  size_t max_open_bytes = 16 << 20;  // of writes
  size_t max_listings = 8;           // further lists wait
  // How often it looks for deferred work, such as dropping the parts of a large upload.
  env::Duration sweep_interval = std::chrono::seconds(1);
  bool sweeps = true;  // one client of a member is enough for that
};

// A user that a provider's token has proved, and until when that counts.
struct WebIdentity {
  std::string user;
  int64_t until = 0;  // milliseconds since 1970
};
// Signs the token's subject on, for at most `seconds`. `done` runs once, perhaps inside the call.
using SignOnByToken =
    std::function<void(std::string token, uint32_t seconds, Done<WebIdentity> done)>;

class Client {
 public:
  // Make and destroy it on the store's loop, while the data loop does not run. Both executors outlive
  // it, and so does a group that is still attached. The executors may be the same.
  static std::unique_ptr<Client> Create(env::Executor& data, env::Executor& store_loop,
                                        ClientOptions options = {});
  virtual ~Client() = default;

  // ---- On the store's loop

  // The group is open. Requests wait until it serves. With `files`, a worker reads ahead for lists.
  // `clock` sets the time of every batch of writes and of every search for expired objects.
  virtual void Attach(replica::Replica& replica, mvcc::Store& store, mvcc::SortedFiles* files,
                      const membership::MajorityClock& clock) = 0;
  // After Attach, with the group's. Without it, there are no users, and objects expire also after a restore.
  virtual void Follow(const auth::Directory&, ClusterId) {}
  // For AssumeRole.web_token. Without it, all such tokens are refused.
  virtual void SetSignOn(const SignOnByToken&) {}
  // Follows StoreCopy::serves(). False after Attach.
  virtual void SetServes(bool serves) = 0;
  // The group closes. Requests that it has taken fail.
  virtual void Detach() = 0;

  // ---- On the data loop

  // Whether the store served here, had a leader and no alarm CORRUPT, a moment ago.
  virtual bool serves() const = 0;

  // Linearizable. The caller's key and rights are judged at the revision of the answer.
  virtual void Read(catalogpb::Read read, Done<catalogpb::ReadReply> done) = 0;
  // A body may have any number of slices and ranges. A long one takes several commands, and only
  // the last makes it visible.
  virtual void Write(catalogpb::Write write, Done<catalogpb::WriteReply> done) = 0;

  // ---- On the data loop, for the session

  // Writes are made in the name of its id(), and it holds their drafts. Null removes it.
  virtual void SetSession(Session* session) = 0;
  // As Replica::Propose and Replica::AskLeader, with their errors.
  virtual void Propose(std::string command, Done<std::string> done) = 0;
  // The same, but a member refuses it with Reason::kNoSpace while Replica::DisksAreFull.
  virtual void ProposeNewData(std::string command, Done<std::string> done) {
    Propose(std::move(command), std::move(done));
  }
  virtual void AskLeader(std::string query, Done<std::string> done) = 0;
  // Runs `reader` on the store's loop, after the turn's ReadIndex. It must be short, and own what it
  // uses. Either loop may destroy it.
  using StoreReadFunction = absl::AnyInvocable<Result<std::string>(mvcc::Store&)>;
  virtual void ReadStore(StoreReadFunction reader, Done<std::string> done) = 0;
  // A ReadStore that also works outside the members: see inspections.h.
  virtual void Inspect(std::string question, Done<std::string> done);
};

}  // namespace cairn::objects
