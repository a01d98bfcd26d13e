#include "src/operations/backups/wiring/own_cluster.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/log.h"
#include "src/base/retry.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/node/node.h"
#include "src/operations/backups/wiring/await_loop.h"

namespace cairn::backup {
namespace {

// A member that takes longer for a window is no help.
constexpr env::Duration kHelperTimeout = env::seconds(20);

}  // namespace

template <class T>
Result<T> OwnCluster::Await(const Begin<T>& begin, env::Duration wait) {
  const env::Time until = Now() + wait + env::seconds(1);
  const auto unless_stopped = [this, begin](auto done) {
    if (!stops_) begin(std::move(done));
  };
  return AwaitLoop<T>(executor_, lifetime_, unless_stopped,
                      [&] { return stops_ || Now() >= until; })
      .value_or(Status(StatusCode::kUnavailable, "request timed out"));
}

OwnCluster::~OwnCluster() {
  if (saves_) host_.SetFrameHandler(kSaveWindow.answer_kind, kSaveWindow.answer_kind, nullptr);
}

void OwnCluster::Resume() {
  stops_ = false;
  team_ = {};
  ids_.clear();
  for (const membership::Member& member : host_.group().cluster().Members()) {
    if (member.is_witness || member.name.empty()) continue;
    ids_[member.name] = member.id;
    if (member.id == host_.self()) team_.self = member.name;
  }
  if (team_.self.empty()) return;
  for (const auto& [name, id] : ids_) team_.members.push_back(name);
}

Result<std::string> OwnCluster::Call(const std::string& path, const std::string& request) {
  return Retry([this, path, request](Answer<std::string> answer) {
    calls_.Invoke(path, request, executor_.Now() + timeout(), std::move(answer));
  });
}

Status OwnCluster::Refill(size_t, const std::shared_ptr<const blockspb::RefillRequest>& request) {
  const Status away(StatusCode::kUnavailable, "this member does not serve");
  objects::Node* const node = objects_.node.get();
  if (node == nullptr) return away;
  const auto refill = [node, request, away](Answer<std::string> back) {
    objects::BlockCalls* const calls = node->block_calls();
    calls != nullptr ? calls->Refill(request, std::move(back)) : back(away);
  };
  const auto begin = [this, node, refill](Answer<std::string> answer) {
    env::Ask<Result<std::string>>(executor_, node->host().executor(), refill, std::move(answer));
  };
  return Retry(begin).status();
}

Result<blockspb::SaveReply> OwnCluster::SaveAt(const std::string& member,
                                               const blockspb::SaveRequest& request) {
  const Result<blockspb::SaveReply> answer = Await<blockspb::SaveReply>(
      std::bind_front(&OwnCluster::SendSave, this, ids_.at(member), request), kHelperTimeout);
  blockspb::SaveReply reply = answer.ok() ? *answer : blockspb::SaveReply();
  if (!answer.ok()) reply.set_error(answer.status().message());
  if (!reply.error().empty() && !stops_)
    log::Debug("a member does not help with a backup",
               {{"member", member}, {"reason", reply.error()}});
  return reply;
}

void OwnCluster::SendSave(NodeId to, const blockspb::SaveRequest& request,
                          Answer<blockspb::SaveReply> answer) {
  if (!saves_) saves_.emplace(executor_, host_.sender(), kSaveWindow);
  host_.SetFrameHandler(kSaveWindow.answer_kind, kSaveWindow.answer_kind,
                        [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                          saves_->OnFrame(from, kind, payload.view());
                        });
  saves_->Call(to, request, executor_.Now() + kHelperTimeout, std::move(answer));
}

Result<std::string> OwnCluster::Retry(const Begin<std::string>& begin) {
  const RetryRule rule{.timeout = 2 * timeout()};
  const env::Time began = Now();
  for (size_t failures = 1;; ++failures) {
    Result<std::string> answer = Await(begin, timeout());
    if (stops_) return Status(StatusCode::kCancelled, "the member stops");
    const auto pause = rule.PauseAfter(failures, /*endpoints=*/1, Now() - began);
    if (answer.ok() || IsFinal(answer.status()) || !pause) return answer;
    Pause(*pause);
  }
}

}  // namespace cairn::backup
