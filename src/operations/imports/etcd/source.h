// Source: the member of etcd that a migration reads from.
//
// It is the voter with the lowest id, whichever endpoints the operator gives. All new members must
// choose the same one, because each member of etcd 3.4 hashes passwords with a salt of its own.
//
// Calls run the loop until they have their answer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/posix/loop.h"
#include "src/services/frontend/client/dialer.h"
#include "src/store/alarm/alarms.h"

namespace cairn::etcd::migration {

inline constexpr char kAlarmMethod[] = "/etcdserverpb.Maintenance/Alarm";
Result<std::vector<alarm::Alarm>> ParseAlarms(const Result<std::string>& answer);

class Source {
 public:
  // Also checks that it is a sound etcd with a majority, and that the caller has the role root.
  static Result<Source> Find(env::posix::Loop& loop, client::Dialer& dialer);

  const membership::Url& endpoint() const { return endpoint_; }
  uint64_t cluster() const { return cluster_; }
  uint64_t member() const { return member_; }

  // Goes through etcd's log, so a later snapshot has everything that came before this call.
  Result<std::vector<alarm::Alarm>> Alarms() const;
  Status Freeze() const;
  // Aborted: etcd has failed. Other errors are those of the file.
  Status Download(env::File& to) const;

  // `answer` is a response with a header. Fails if another server has taken the address.
  Status CheckSender(std::string_view answer) const;
  // Adds the endpoint to an error.
  Status Explain(const Status& why) const;

 private:
  Source(env::posix::Loop& loop, client::Dialer& dialer) : loop_(&loop), dialer_(&dialer) {}
  // Sets the ids, and returns the endpoints that may lead to the member.
  Result<std::vector<membership::Url>> ChooseMember();
  Status CheckFit() const;
  Result<std::string> Call(const char* path) const;

  env::posix::Loop* loop_;
  client::Dialer* dialer_;
  membership::Url endpoint_;
  uint64_t cluster_ = 0;
  uint64_t member_ = 0;
};

}  // namespace cairn::etcd::migration
