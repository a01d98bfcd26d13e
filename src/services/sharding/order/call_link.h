// CallLink: either end of a link that carries calls, and the streams that are open on it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/relay/link.h"
#include "src/services/sharding/order/calls.h"

namespace cairn::sharding {

inline constexpr uint8_t kCallsFrame = 58;  // and 59 for the way back

namespace record {
// From the caller.
inline constexpr relay::Record kCall{1};
inline constexpr relay::Record kOpen{2};
inline constexpr relay::Record kWhere{3};
// From both.
inline constexpr relay::Record kMessage{8};
inline constexpr relay::Record kRead{9};
inline constexpr relay::Record kFinish{10};
// From the member that is called.
inline constexpr relay::Record kAnswer{16};
inline constexpr relay::Record kFailed{17};
inline constexpr relay::Record kDeclined{18};
inline constexpr relay::Record kAccepted{19};
inline constexpr relay::Record kHere{20};
}  // namespace record

Status ReadStatus(WireReader& body);
// A handler may have seen the call.
Status AnswerLost();

class StreamEnd;

class CallLink : public relay::Link {
 public:
  CallLink(env::Executor& executor, NodeId peer, uint64_t id, SendFrame send);
  ~CallLink() override;

  NodeId peer() const { return peer_; }
  void WriteStatus(relay::Record kind, uint64_t call, const Status& status);

 protected:
  void OnStreamRecord(relay::Record kind, uint64_t call, WireReader& body);
  void EndStreams();
  bool has_streams() const { return !streams_.empty(); }

 private:
  friend class StreamEnd;
  void ConfirmMessages();

  const NodeId peer_;
  std::map<uint64_t, StreamEnd*> streams_;
  std::vector<uint64_t> owing_;  // streams that have read messages in this turn
  env::TurnTask confirm_;
};

class StreamEnd final : public Stream {
 public:
  // `ended` runs when the stream ends in any way but by this object's destruction.
  explicit StreamEnd(Receiver* receiver, env::Task ended = nullptr)
      : receiver_(receiver), on_ended_(std::move(ended)) {}
  StreamEnd(const StreamEnd&) = delete;
  StreamEnd& operator=(const StreamEnd&) = delete;
  ~StreamEnd() override;

  void Send(std::string_view message) override;
  size_t unread_bytes() const override { return unread_; }
  void Hold(bool held) override;
  void Finish(const Status& status) override;

  // Points to this object until it has ended.
  const std::shared_ptr<StreamEnd*>& handle() const { return handle_; }
  bool ended() const { return *handle_ == nullptr; }
  void SetReceiver(Receiver* receiver) { receiver_ = receiver; }
  void Attach(CallLink& link, uint64_t id);
  // Tells the receiver, which may destroy this object.
  void End(const Status& status);

 private:
  friend class CallLink;
  void OnRecord(relay::Record kind, WireReader& body);
  void Confirm();
  void Detach();

  Receiver* receiver_;
  env::Task on_ended_;
  const std::shared_ptr<StreamEnd*> handle_ = std::make_shared<StreamEnd*>(this);
  CallLink* link_ = nullptr;
  uint64_t id_ = 0;
  std::vector<std::string> early_;  // until it has a link
  size_t unread_ = 0, owed_ = 0;
  bool held_ = false;
};

}  // namespace cairn::sharding
