#include "src/operations/imports/etcd/follower.h"

#include <algorithm>
#include <string>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/operations/imports/etcd/freeze.h"

namespace cairn::etcd::migration {
namespace {

constexpr env::Duration kBetweenQuestions = env::milliseconds(100);
constexpr env::Duration kBetweenConnections = env::milliseconds(500);

// The lowest key. As the end of a range, it means that there is no end.
std::string Zero() { return {'\0'}; }

}  // namespace

Status Follower::Step() {
  if (std::exchange(lost_, false)) {
    client_.reset();
    frozen_since_.reset();
    next_question_ = now() + kBetweenConnections;
  }
  if (!failure_.ok() || now() < next_question_) return failure_;
  if (!client_) Watch();
  next_question_ = env::Time::Never();
  AskForAlarms();
  return OkStatus();
}

void Follower::Watch() {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& watch = *request.mutable_create_request();
  watch.set_key(Zero());
  watch.set_range_end(Zero());
  watch.set_start_revision(replay_.whole() + 1);
  watch.set_fragment(true);
  watched_ = {};
  client_.emplace(dialer_, source_.endpoint());
  client_->Stream(
      "/etcdserverpb.Watch/Watch", request.SerializeAsString(), client::Client::Requests::kOpen,
      [this](std::string_view message) { OnEvents(message); },
      [this](const Status& end) {
        Lose(end.ok() ? Status(StatusCode::kUnavailable, "it has ended the watch") : end);
      });
}

void Follower::OnEvents(std::string_view message) {
  if (lost_ || !failure_.ok()) return;
  if (Status s = source_.CheckSender(message); !s.ok()) return Lose(s);
  etcdserverpb::WatchResponse response;
  const bool parsed = response.ParseFromArray(message.data(), static_cast<int>(message.size()));
  if (response.compact_revision() != 0) failure_ = replay_.Overtaken();
  if (!parsed || response.canceled()) {
    return Lose({StatusCode::kUnavailable, "the watch has failed: " + response.cancel_reason()});
  }
  for (const mvccpb::Event& event : response.events()) {
    if (!failure_.ok()) return;
    const mvccpb::KeyValue& kv = event.kv();
    // Events come in the order of their transaction, without their number in it.
    watched_ = {kv.mod_revision(), kv.mod_revision() == watched_.main ? watched_.sub + 1 : 0};
    failure_ = replay_.Add({.kv = {kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(),
                                   kv.version(), kv.lease()},
                            .deleted = event.type() == mvccpb::Event::DELETE,
                            .revision = watched_});
  }
  if (!response.fragment() && watched_ == replay_.last() && !response.events().empty())
    replay_.EndRevision();
}

void Follower::AskForAlarms() {
  client_->Call(kAlarmMethod, "", [this](const Result<std::string>& answer) {
    const auto alarms = ParseAlarms(answer);
    if (!alarms.ok()) return Lose(alarms.status());
    frozen_since_ = IsFrozen(*alarms) ? std::optional(frozen_since_.value_or(now())) : std::nullopt;
    AskForRevision();
  });
}

void Follower::AskForRevision() {
  etcdserverpb::RangeRequest request;
  request.set_key(Zero());
  request.set_revision(replay_.certain());
  request.set_count_only(true);
  const auto on_answer = [this, whole = replay_.whole()](const Result<std::string>& answer) {
    if (answer.status().code() == StatusCode::kOutOfRange && failure_.ok()) {
      failure_ = replay_.Overtaken();
    }
    if (Status s = answer.ok() ? source_.CheckSender(*answer) : answer.status(); !s.ok()) {
      return Lose(s);
    }
    replay_.Confirm(whole);
    next_question_ = now() + kBetweenQuestions;
    etcdserverpb::RangeResponse response;
    if (lost_ || !response.ParseFromString(*answer)) return;
    lag_ = std::max<int64_t>(response.header().revision() - replay_.whole(), 0);
  };
  client_->Call("/etcdserverpb.KV/Range", request.SerializeAsString(), on_answer);
}

void Follower::Lose(const Status& why) {
  if (!std::exchange(lost_, true)) lag_ = source_.Explain(why);
}

}  // namespace cairn::etcd::migration
