// Bridge: carries calls from its loop to another loop of this member, or to another member. Each loop
// has one (docs/internals/loop.md#calls-that-change-loops).
//
//     a loop's Bridge  --- link over Executor::Post --->  the Bridge of the store's loop --> the store
//                      --- likewise ------------------->  the main loop's Bridge --> Relay --> a member
//
// A link between loops has the same two ends as one between members. So it batches records once a turn,
// paces answers by their client, and passes on cancellations and suspensions. But it never breaks, and
// has no timer. Nothing waits for a loop that is stuck: its link fills up, and then refuses calls.
//
// With one loop there are no such links.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/net/http/sites.h"
#include "src/net/relay/relay.h"

namespace cairn::relay {

class Bridge {
 public:
  using Started = Result<std::unique_ptr<http::LocalCall>>;

  // `sites` and `stores` take what comes to this loop. The main loop's `stores` also takes the calls and
  // notes of other members. Only that loop uses `sender`.
  //
  // Make them in the order of their lanes before the loops start, and pass the first as `main` to the
  // others. Destroy them after the loops have stopped. The references must outlive them.
  Bridge(env::Executor& executor, transport::Sender& sender, http::Sites& sites,
         Destination& stores, Bridge* main = nullptr);
  Bridge(const Bridge&) = delete;
  Bridge& operator=(const Bridge&) = delete;
  ~Bridge();

  // Like Relay's, on any loop.
  Started Start(NodeId member, GroupId group, const http::CallInfo& info, bool streaming,
                http::FollowingReceiver* receiver);
  void SendNote(NodeId member, GroupId group, std::string note);

  // Like Start, at the Destination of another loop.
  Started StartOn(env::Lane loop, GroupId group, const http::CallInfo& info,
                  http::FollowingReceiver* receiver);
  // Has the Sites of another loop answer a request whose body is whole.
  void ServeOn(env::Lane loop, const http::HttpRequest& request, http::HttpCall call);

  // Only on the main loop.
  Relay& relay() { return relay_.value(); }

 private:
  class Arrivals;
  // The other loop, and the member to which the link's calls go on. kNobody: they stay in this one.
  using Way = std::pair<env::Lane, NodeId>;

  OutgoingCalls& LinkOf(Way way);
  Link::SendFrame SenderOf(Way way, bool requests);
  void OnFrame(Way way, bool requests, std::string_view frame);

  env::Executor& executor_;
  const env::Lane lane_ = executor_.lane();
  http::Sites& sites_;
  const http::Options& options_ = sites_.options();
  Destination& stores_;
  http::Method http_method_;
  const std::shared_ptr<std::vector<Bridge*>> all_;  // by lane
  std::optional<Relay> relay_;
  std::map<Way, OutgoingCalls> outgoing_;
  std::map<Way, std::unique_ptr<Arrivals>> incoming_;
  Lifetime lifetime_;
};

}  // namespace cairn::relay
