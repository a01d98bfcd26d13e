// Relay: carries clients' calls to other members and their answers back, over the connections between
// members. The other member judges a call as if the client had come to it: it gets the client's
// address, certificate name and metadata.
//
// A call runs at most once. Without calls, the relay sends nothing and has no timer.
//
// It belongs to the main loop. Other loops reach it through their Bridge.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "src/net/relay/incoming_calls.h"
#include "src/net/relay/links.h"
#include "src/net/relay/outgoing_calls.h"
#include "src/net/transport/transport.h"

namespace cairn::relay {

inline constexpr uint8_t kRequestsFrame = 56;
inline constexpr uint8_t kAnswersFrame = 57;

class Relay final : private Links::Maker {
 public:
  // `options` are those of the clients' server. The references must outlive this object.
  Relay(env::Executor& executor, transport::Sender& sender, const http::Options& options,
        Destination& destination)
      : executor_(executor),
        options_(options),
        destination_(destination),
        links_(executor, sender, kRequestsFrame, *this) {}
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  // Like http::Site::Take, on another member. A call that this member cannot send, or that the other
  // does not take, comes back as suspended. If the link breaks later, it ends with
  // Reason::kConnectionLost. ResourceExhausted: too much waits for that member already.
  Result<std::unique_ptr<http::LocalCall>> Start(NodeId member, GroupId group,
                                                 const http::CallInfo& info, bool streaming,
                                                 http::FollowingReceiver* receiver) {
    return LinkTo(member).Start(group, info, streaming, receiver);
  }
  // For Destination::OnNote. It arrives before later calls, or is lost.
  void SendNote(NodeId member, GroupId group, std::string_view note) {
    LinkTo(member).SendNote(group, note);
  }
  void OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
    links_.OnFrame(from, kind, payload);
  }
  // Whether other members wait for answers from this one.
  bool busy() const { return links_.busy(); }

 private:
  OutgoingCalls& LinkTo(NodeId member) { return static_cast<OutgoingCalls&>(links_.To(member)); }
  std::unique_ptr<Link> MakeOutgoing(NodeId to, uint64_t id, Link::SendFrame send) override;
  std::unique_ptr<Link> MakeIncoming(NodeId from, uint64_t id, Link::SendFrame send) override;

  env::Executor& executor_;
  const http::Options& options_;
  Destination& destination_;
  Links links_;
};

}  // namespace cairn::relay
