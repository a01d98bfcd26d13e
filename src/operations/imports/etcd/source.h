// Source: the member of etcd that a migration reads from.
//
// It is the voter with the lowest id, whichever endpoints the operator gives. All new members must
// choose the same one, because each member of etcd 3.4 hashes passwords with a salt of its own.
//
// Calls run the loop until they have their answer.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/posix/loop.h"
#include "src/services/etcd/restore/backup_file.h"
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
  // `scratch` is empty. Aborted: etcd has failed. Other errors are those of the file.
  Result<restore::BackupFile> TakeSnapshot(std::unique_ptr<env::File> scratch) const;

  // `answer` is a response with a header. Fails if another server has taken the address.
  Status CheckSender(std::string_view answer) const;
  // Adds the endpoint to an error.
  Status Explain(const Status& why) const;

 private:
  Source(env::posix::Loop& loop, client::Dialer& dialer) : loop_(&loop), dialer_(&dialer) {}
  // Sets the ids, and returns the endpoints that may lead to the member.
  Result<std::vector<membership::Url>> ChooseMember();
  Status CheckFit() const;
  Status Download(env::File& to) const;
  Result<std::string> Call(const char* path) const;

  env::posix::Loop* loop_;
  client::Dialer* dialer_;
  membership::Url endpoint_;
  uint64_t cluster_ = 0;
  uint64_t member_ = 0;
};

// Runs `attempt` with a source, and again with a new one after each Aborted. Once it has reached etcd,
// it outlasts failures that are shorter than `timeout`. `say` tells people of them.
Status WithSource(env::posix::Loop& loop, client::Dialer& dialer, env::Duration timeout,
                  absl::FunctionRef<void(const std::string&)> say,
                  absl::FunctionRef<Status(const Source&)> attempt);
Status GaveUp(const Status& why);

}  // namespace cairn::etcd::migration
