// StreamCaller: who sends the requests of an open stream.
//
// Each request is checked like a call of its own. So a stream does not outlive its token, a simple
// token stays alive while it is used, and the stream goes on when authentication is switched on.
#pragma once

#include <string>

#include "src/base/status.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"

namespace cairn::etcd {

class StreamCaller {
 public:
  // `callers` must outlive this object, or at least its use.
  StreamCaller(const Callers& callers, const http::CallInfo& info);

  // Call this for each request. Returns etcd's error if the token is not valid now.
  Status Check();
  // Who it was at the last successful check.
  const CallerPtr& last() const { return last_; }
  // Who made the requests so far. Their token may have expired since.
  const CallerPtr& Earlier() {
    if (last_ == nullptr) (void)Check();
    return last_;
  }

 private:
  const Callers* callers_;
  std::string token_, common_name_, peer_;
  CallerPtr known_;  // for a call from within the process
  CallerPtr last_;
};

}  // namespace cairn::etcd
