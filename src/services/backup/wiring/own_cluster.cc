#include "src/services/backup/wiring/own_cluster.h"

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "src/base/log.h"
#include "src/base/wire.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/node/node.h"

namespace cairn::backup {
namespace {

// A member that takes longer for a window is no help.
constexpr env::Duration kHelperPatience = env::seconds(20);
constexpr version::Version kBackupHelpers = version::kSixth;

}  // namespace

OwnCluster::~OwnCluster() {
  if (takes_replies_) host_.SetFrameHandler(kSaveReplyNotice, kSaveReplyNotice, nullptr);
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
  return Retry([this, path, request](Answer answer) {
    call_(path, request, executor_.Now() + timeout(), std::move(answer));
  });
}

Status OwnCluster::Refill(size_t, const std::shared_ptr<const blockspb::RefillRequest>& request) {
  const auto begin = [this, request](Answer answer) {
    objects::BlockCalls* const calls = objects_.node ? objects_.node->block_calls() : nullptr;
    if (calls == nullptr)
      return answer(Status(StatusCode::kUnavailable, "this member does not serve"));
    calls->Refill(request, std::move(answer));
  };
  return Retry(begin).status();
}

Result<blockspb::SaveReply> OwnCluster::SaveAt(const std::string& member,
                                               const blockspb::SaveRequest& request) {
  const auto begin = [this, to = ids_.at(member), message = request.SerializeAsString()](
                         Answer answer) { SendSave(to, message, std::move(answer)); };
  const Result<std::string> bytes = Await(begin, kHelperPatience);
  blockspb::SaveReply reply;
  if (!bytes.ok() || !reply.ParseFromString(*bytes))
    reply.set_error(bytes.ok() ? "its answer is malformed" : bytes.status().message());
  if (!reply.error().empty() && !stops_)
    log::Debug("a member does not help with a backup",
               {{"member", member}, {"reason", reply.error()}});
  return reply;
}

void OwnCluster::SendSave(NodeId to, const std::string& request, Answer answer) {
  // Members of earlier releases would not answer.
  if (!host_.group().versions().Allows(kBackupHelpers))
    return answer(Status(StatusCode::kUnimplemented, "this needs format version 6"));
  takes_replies_ = true;
  host_.SetFrameHandler(kSaveReplyNotice, kSaveReplyNotice,
                        lifetime_.Guard([this](NodeId, uint8_t, const SharedBytes& payload) {
                          WireReader in(payload.view());
                          const uint64_t tag = in.U64();
                          if (in.ok()) AnswerSave(tag, std::string(in.rest()));
                        }));
  const uint64_t tag = executor_.random().Next();
  saves_[tag] = std::move(answer);
  transport::Frame frame{kSaveRequestNotice, {}, {}};
  WireWriter(&frame.head).U64(tag);
  frame.head += request;
  const bool sent = host_.sender().Send(to, transport::Channel::kControl, std::move(frame));
  executor_.Schedule(executor_.Now() + (sent ? kHelperPatience : env::Duration(0)),
                     lifetime_.Guard([this, tag] {
                       AnswerSave(tag, Status(StatusCode::kUnavailable, "it does not answer"));
                     }));
}

void OwnCluster::AnswerSave(uint64_t tag, Result<std::string> reply) {
  if (const auto save = saves_.extract(tag); !save.empty()) save.mapped()(std::move(reply));
}

Result<std::string> OwnCluster::Retry(const Begin& begin) {
  for (const env::Time until = Now() + 2 * timeout();; Pause(env::milliseconds(250))) {
    Result<std::string> answer = Await(begin, timeout());
    if (stops_) return Status(StatusCode::kCancelled, "the member stops");
    if (answer.ok() || IsFinal(answer.status()) || Now() >= until) return answer;
  }
}

// A store that closes may drop the call without an answer.
Result<std::string> OwnCluster::Await(const Begin& begin, env::Duration patience) {
  const auto promise = std::make_shared<std::promise<Result<std::string>>>();
  std::future<Result<std::string>> answer = promise->get_future();
  executor_.Post(lifetime_.Guard([this, promise, begin] {
    if (!stops_)
      begin([promise](Result<std::string> result) { promise->set_value(std::move(result)); });
  }));
  for (const env::Time until = Now() + patience + env::seconds(1); !stops_ && Now() < until;) {
    if (answer.wait_for(env::milliseconds(50)) == std::future_status::ready) return answer.get();
  }
  return Status(StatusCode::kUnavailable, "request timed out");
}

}  // namespace cairn::backup
