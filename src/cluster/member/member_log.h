// MemberLog: the log of this process, which all its groups share. It also knows whether an earlier
// log was lost, and with it what this member had promised. Then the member asks to rejoin: it
// neither votes nor acknowledges until a leader has readmitted it
// (docs/internals/snapshots.md#damage, raft/rejoin.cc).
//
// The Wal belongs to the main loop. The rejoin request is the first group's, and belongs to its loop.
#pragma once

#include <memory>
#include <string>

#include "src/cluster/member/member_options.h"
#include "src/env/env.h"
#include "src/replication/wal/wal.h"

namespace cairn::member {

class MemberLog {
 public:
  // Opens the log or begins one. A log that is gone or unreadable is put aside and replaced by a
  // new one. DataLoss: that has happened to a member that is alone; nothing was changed. `options`
  // outlives the log.
  static Result<std::unique_ptr<MemberLog>> Open(env::Env env, const HostOptions& options);

  wal::Wal& wal() { return *wal_; }
  const wal::Wal& wal() const { return *wal_; }

  bool rejoining() const { return rejoining_; }
  // The log lacks something that this member has acknowledged: it asks to rejoin from now on.
  Status BeginRejoin(const std::string& why);
  // The same, but from the next start on.
  Status RejoinAtNextStart(const std::string& why);
  // A leader has readmitted this member. Not Ok: the next start will ask to rejoin again.
  Status EndRejoin();

 private:
  MemberLog(env::Env env, const HostOptions& options) : env_(env), options_(options) {}
  Status Start();
  Status Begin();
  Status OpenWal(uint64_t log_id);
  Status Replace(const std::string& why);

  env::Env env_;
  const HostOptions& options_;
  bool rejoining_ = false;
  std::unique_ptr<wal::Wal> wal_;
};

}  // namespace cairn::member
