#include "src/program/server/hand_over.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::server {
namespace {

constexpr env::Duration kTransferTimeout = env::seconds(3);

}  // namespace

HandOver::HandOver(member::Host& host, env::Task done)
    : scope_(host.executor()), done_(std::move(done)) {
  scope_.Schedule(scope_.Now() + kTransferTimeout, [this] { Finish(); });
  host.HandOverStores(scope_.Guard([this] { OnEnded(); }));
  const bool expected = !host.cluster().alone && host.group().replica().leader() == host.self();
  host.group().replica().TransferLeadership(
      kNobody, scope_.Guard([this, &host, expected](const Status& status) {
        if (status.ok()) {
          log::Info("leadership is handed over", {{"leader", host.group().replica().leader()}});
        } else if (expected) {
          log::Warn("leadership is not handed over", {{"reason", status}});
        }
        OnEnded();
      }));
}

void HandOver::OnEnded() {
  if (--running_ == 0) Finish();
}

void HandOver::Finish() {
  scope_.Close();
  done_();
}

}  // namespace cairn::server
