// OwnKeys: serves the calls of src/services/s3/wiring/key_calls.h, on the first group's loop.
//
// A user's key never has more rights than the user, because the store `files` judges each of its
// requests by both. No access key can make these calls, so a limited one cannot get a stronger one.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "src/operations/users/account/calling_user.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"
#include "src/services/s3/wiring/key_calls.h"

namespace catalogpb {
class Write;
}  // namespace catalogpb

namespace cairn::account {

class OwnKeys {
 public:
  // Adds its calls.
  explicit OwnKeys(const frontend::Process& process);

 private:
  struct Keys;
  template <class T>
  using Answer = env::Routine<Result<T>>;

  Answer<s3::KeyList> List(const frontend::OpenCall& call);
  Answer<catalogpb::AccessKey> Add(const frontend::Incoming<s3::kAddOwnKeyCall>& call);
  Answer<frontend::Empty> Remove(const frontend::Incoming<s3::kRemoveOwnKeyCall>& call);

  // All keys, once this member's copy is recent.
  Answer<Keys> ReadKeys(env::Time deadline);
  // Lets one call of a user change keys at a time, so that many at once do not pass its limit. The
  // turn ends with the result.
  Result<std::shared_ptr<void>> TakeTurn(const CallingUser& me);
  env::Routine<Status> Propose(const catalogpb::Write& write, const catalogpb::AccessKey& key,
                               const CallingUser& me, env::Time deadline);

  env::Executor& executor_;
  member::HostView& host_;
  frontend::ObjectStore& objects_;
  std::set<std::string> changing_;  // users
};

}  // namespace cairn::account
