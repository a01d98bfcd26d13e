// Primary: runs requests, logs them, and holds each answer back until its record is committed. The
// program goes on with the next request meanwhile.
#pragma once

#include <functional>

#include "src/services/primary/pair/log_writer.h"
#include "src/services/primary/pair/machine.h"
#include "src/services/primary/pair/requests.h"

namespace cairn::primary {

class Primary {
 public:
  // `machine` has replayed the whole log. `over` runs at most once, and must not destroy this object.
  // With the code Aborted, the copy can join again as a backup. The references outlive this object.
  Primary(Store& store, const PairOptions& options, Machine& machine, Requests& requests,
          Reign reign, std::function<void(const Status&)> over);

  int64_t revision() const { return revision_; }

  // Takes the requests that wait.
  void Serve();
  // Kills the program, and takes no more requests. Answers still leave as they are committed.
  void Halt();
  // Also gives back the requests whose records are not committed. Only destruction may follow.
  void Abandon();

 private:
  void Begin(RequestPtr request);
  void OnAnswer(Result<std::string> answer);
  void ReplyWhenCommitted(RequestPtr request, Reply reply);
  void Save();
  void OnSaveFailed(const std::string& failure);
  void StepDown(const std::string& why);
  void End(const Status& why);

  env::Executor& executor_;
  const PairOptions& options_;
  Machine& machine_;
  Memory& memory_;
  Requests& requests_;
  const int64_t revision_;
  std::function<void(const Status&)> over_;  // null once it has run
  LogWriter log_;
  RequestPtr running_;
  bool halted_ = false;
};

}  // namespace cairn::primary
