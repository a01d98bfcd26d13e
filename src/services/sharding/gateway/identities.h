// Identities: finds out who makes a call. A gateway may have no copy of the root, so it asks one, and
// remembers the answer for a second. That also keeps a token alive there. The shards judge what the
// caller may do, and notice at once if the user or its password is gone.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/locks/inner_call.h"

namespace cairn::etcd {
class StoreApi;
}  // namespace cairn::etcd

namespace cairn::sharding {

struct Identity {
  etcd::CallerPtr caller;  // null: nobody
  // The user lacks the role root, so the keys of a lease decide what it may do with that lease.
  bool limited = false;
  // The root's revision when it said so. After a later change of users, such as `auth enable`, the
  // user may be limited after all.
  int64_t as_of = std::numeric_limits<int64_t>::max();
};

class Identities {
 public:
  using Done = absl::AnyInvocable<void(const Result<Identity>&)>;
  static constexpr std::string_view kPath = "/cairnpb.Root/Identify";

  // Adds the method kPath to a copy of the root.
  static void Serve(etcd::StoreApi& root);

  // `root` leads to that method. The references must outlive this object.
  Identities(env::Executor& executor, http::Routes& root) : executor_(executor), root_(root) {}
  Identities(const Identities&) = delete;
  Identities& operator=(const Identities&) = delete;

  // Nothing: the root must be asked.
  std::optional<Identity> Find(const http::CallInfo& info) const;
  // Who it was at the last answer, however old; or null. This is only good for the audit log.
  etcd::CallerPtr Last(const http::CallInfo& info) const;
  // `done` runs in a later step, with etcd's error if the token is not valid.
  void Ask(const http::CallInfo& info, Done done);

 private:
  struct Known {
    Identity identity;
    env::Time until;
  };
  struct Question {
    std::unique_ptr<etcd::InnerCall> call;
    std::vector<Done> waiting;
  };

  void OnAnswer(const std::string& proof, bool token, const Result<std::string>& answer);

  env::Executor& executor_;
  http::Routes& root_;
  // By a certificate's common name, and by token.
  std::map<std::string, Known, std::less<>> known_[2];
  std::map<std::string, Question> questions_[2];
  size_t known_bytes_ = 0;  // added since the maps were last empty
};

}  // namespace cairn::sharding
