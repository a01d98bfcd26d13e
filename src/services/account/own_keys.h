// OwnKeys: serves the calls of src/services/s3/wiring/key_calls.h, on the main loop.
//
// A user's key never has more rights than the user, because the store `files` judges each of its
// requests by both. No access key can make these calls, so a limited one cannot get a stronger one.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/services/account/own_call.h"
#include "src/services/common/service.h"

namespace catalogpb {
class AccessKey;
class Write;
}  // namespace catalogpb

namespace cairn::account {

class OwnKeys {
 public:
  explicit OwnKeys(const frontend::Process& process)
      : executor_(process.env.executor), host_(process.host), objects_(process.objects) {}

  void List(const OwnCall& call);
  void Add(const OwnCall& call);
  void Remove(const OwnCall& call);

 private:
  using Keys = std::vector<catalogpb::AccessKey>;
  using Step = void (OwnKeys::*)(member::GroupMember& files, const Keys& all, const OwnCall& call);

  member::GroupMember* Files() const;
  // Runs `step` with all keys, once this member's copy is recent.
  void WithKeys(const OwnCall& call, Step step);
  // The same, but for one call of a user at a time, so that many at once do not pass its limit.
  void Change(OwnCall call, Step step);
  void ListAmong(member::GroupMember& files, const Keys& all, const OwnCall& call);
  void AddAmong(member::GroupMember& files, const Keys& all, const OwnCall& call);
  void RemoveAmong(member::GroupMember& files, const Keys& all, const OwnCall& call);
  void Propose(member::GroupMember& files, const catalogpb::Write& write,
               const catalogpb::AccessKey& key, const OwnCall& call);

  env::Executor& executor_;
  member::HostView& host_;
  frontend::ObjectStore& objects_;
  std::set<std::string> changing_;  // users
  Lifetime lifetime_;
};

}  // namespace cairn::account
