// RequestExpiry: ends the records of request ids when they are old enough. Every copy of a group has
// one and notes when it first saw each record. Only the leader proposes their end.
#pragma once

#include <cstdint>
#include <deque>

#include "src/env/timer.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/state/request_records.h"

namespace cairn::etcd {

class RequestExpiry {
 public:
  // A record lives for at least `keep`, and usually for a tenth more at most. The references must
  // outlive this object. It has no timer while there are no records.
  RequestExpiry(env::Executor& executor, replica::Replica& replica, RequestRecords& records,
                env::Duration keep = env::seconds(600));
  RequestExpiry(const RequestExpiry&) = delete;
  RequestExpiry& operator=(const RequestExpiry&) = delete;
  ~RequestExpiry();

 private:
  // The records up to `last` existed at this time.
  struct Mark {
    env::Time seen;
    uint64_t last;
  };

  void Wake();
  void Poll();

  env::Executor& executor_;
  replica::Replica& replica_;
  RequestRecords& records_;
  const env::Duration keep_;
  std::deque<Mark> marks_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::etcd
