#include "src/services/zookeeper/admin/own_session.h"

#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/background/report.h"
#include "src/replication/replica/replica.h"
#include "src/services/zookeeper/api/session.h"
#include "src/services/zookeeper/import/side.h"

namespace cairn::zookeeper {
namespace {

// It holds no ephemeral nodes, so a long timeout does no harm and saves the renewals.
constexpr int32_t kOwnTimeoutMs = 24 * 3600 * 1000;
constexpr env::Duration kOwnWriteTimeout = env::seconds(60);

}  // namespace

OwnSession::OwnSession(Service& service)
    : service_(service),
      session_{NewSessionId(service.executor.random()), service.executor.random().Next() | 1,
               kOwnTimeoutMs} {}

env::Time OwnSession::Deadline() const { return service_.executor.Now() + kOwnWriteTimeout; }

env::Future<Status> OwnSession::Open() {
  return background::Propose(service_.copy.replica, Encode(CommandKind::kOpen, session_),
                             Deadline());
}

std::string OwnSession::CommandFor(const std::vector<Call>& writes) const {
  std::string frames;
  JuteWriter w(&frames);
  for (const Call& write : writes) {
    const size_t frame = w.BeginFrame();
    w.Int(0);  // the xid
    w.Int(static_cast<int32_t>(write.op));
    w.Bytes(write.body);
    w.EndFrame(frame);
  }
  std::string command;
  Encode(RequestsCommand{.session = session_.session,
                         .owner = session_.owner,
                         .time_ms = service_.copy.clock.NowMs(),
                         .caller = {.super = true, .user = service_.copy.machine.rights().Root()},
                         .frames = frames},
         &command);
  return command;
}

env::Routine<Status> OwnSession::Write(std::vector<Call> writes) {
  while (!writes.empty()) {
    const env::Future<Result<std::string>> applied;
    service_.copy.replica.Propose(CommandFor(writes), Deadline(), applied.Setter());
    const Result<std::string> replies = co_await applied;
    if (!replies.ok()) co_return replies.status();
    auto write = writes.begin();
    for (JuteReader frames(*replies); !frames.rest().empty(); ++write) {
      JuteReader reply(frames.String());
      refusal_ = ReadReplyHeader(reply).error;
      if (refusal_ == Error::kOk) continue;
      const std::string what =
          write->op == Op::kImportNode ? Quoted(JuteReader(write->body).String()) : "the restore";
      co_return Status(StatusCode::kFailedPrecondition,
                       "the tree refuses " + what + ": " + importing::WhyRefused(refusal_));
    }
    // A command ends early once it has written much.
    writes.erase(writes.begin(), write);
  }
  co_return OkStatus();
}

void OwnSession::Close() {
  service_.copy.replica.Propose(
      CommandFor({{Op::kCloseSession}}), Deadline(),
      background::LogFailure("close a restore's session", std::string(kStoreName)));
}

}  // namespace cairn::zookeeper
