// OperatorCalls: a member's answers to `cairn fs`, and to a mount that looks for the gateways. It lives
// on the first loop.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/frontend/call_table.h"
#include "src/services/mount/wire/discovery.h"
#include "src/services/mount/wiring/calls.h"
#include "src/services/mount/wiring/copy_routines.h"
#include "src/services/mount/wiring/file_system_check.h"
#include "src/services/mount/wiring/requests.h"

namespace cairn::mount {

struct Operation {
  OperatorRequest request;
  env::Time began, deadline;
};
using Operating = env::Routine<Result<OperatorAnswer>>;

class OperatorCalls {
 public:
  // All outlive it. Each check of a file system may take `check_bytes` of memory.
  OperatorCalls(member::HostView& host, CopyRoutines& copies, objects::Node& node,
                uint64_t check_bytes)
      : executor_(host.executor()),
        host_(host),
        copies_(copies),
        node_(node),
        check_bytes_(check_bytes) {}

  Operating Operate(const frontend::Incoming<kOperatorCall>& incoming);
  env::Routine<Result<std::string>> FindGateways(
      const frontend::Incoming<wire::kGatewaysCall>& incoming);

 private:
  using Handler = Operating (*)(const Operation&, member::HostView&, member::StoreCopy&);
  struct Check {
    explicit Check(env::Executor& executor) : abandoned(executor) {}

    std::optional<env::Routine<Result<FsckReport>>> run;
    env::Timer abandoned;
    Lifetime lifetime;
  };

  Operating Dispatch(const Operation& call);
  CopyRoutines::Target TargetOf(const Operation& call) const;
  Operating OnCopy(const Operation& call, Handler handler);
  Operating List(const Operation& call);
  Operating Create(const Operation& call);
  Operating SetQuota(const Operation& call);
  Operating Remove(const Operation& call);
  Operating BeginCheck(const Operation& call);
  Operating PollCheck(const Operation& call, uint64_t id);

  env::Executor& executor_;
  member::HostView& host_;
  CopyRoutines& copies_;
  objects::Node& node_;
  const uint64_t check_bytes_;
  std::map<uint64_t, Check> checks_;
};

// ---- These run on the loop of the file system.

Operating ChangeSnapshots(const Operation& call, member::HostView& host, member::StoreCopy& group);
Operating ListSnapshots(const Operation& call, member::HostView& host, member::StoreCopy& group);
Operating ChangeSubtree(const Operation& call, member::HostView& host, member::StoreCopy& group);
Operating ListSubtrees(const Operation& call, member::HostView& host, member::StoreCopy& group);
Operating DescribeSetup(const Operation& call, member::HostView& host, member::StoreCopy& group);

inline OperatorAnswer Printed(std::string output) { return {.output = std::move(output)}; }
inline OperatorAnswer Refused(std::string why) { return {.refusal = std::move(why)}; }
inline OperatorAnswer Pending(uint64_t number) { return {.pending = number}; }
// For a change whose success is all that matters.
OperatorAnswer AnswerTo(const Status& change, std::string output);

}  // namespace cairn::mount
