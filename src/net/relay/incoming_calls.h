// IncomingCalls: the end of a link at the member that has the store.
//
// The other end queues whatever arrives for its clients. So this end decides what may be sent. It has
// a Room of its own, in which an answer counts as unsent until the client has taken it.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/types.h"
#include "src/net/http/room.h"
#include "src/net/http/server.h"
#include "src/net/relay/link.h"

namespace cairn::relay {

// The stores of this member.
class Destination {
 public:
  // Null: this member does not serve the group now. A call is never passed on a second time.
  virtual Result<std::unique_ptr<http::LocalCall>> Take(GroupId group, const http::CallInfo& info,
                                                        http::FollowingReceiver* receiver) = 0;
  virtual void OnNote(NodeId from, GroupId group, std::string_view note) = 0;

 protected:
  ~Destination() = default;
};

class IncomingCalls final : public Link {
 public:
  // The references must outlive this object. It gets the memory of a link, divided by `parts`.
  IncomingCalls(env::Executor& executor, NodeId from, uint64_t id, SendFrame send,
                const http::Options& options, Destination& destination, size_t parts = 1);
  ~IncomingCalls() override;

  // The other end keeps each request until it hears that it was taken. Usually the answer says so.
  // This confirms the requests that have none.
  void ConfirmRequests();

 private:
  class Call;
  class Client;

  void OnRecord(Record record, uint64_t call, WireReader& body) override;
  void OnBroken() override;
  void OnTick() override { ConfirmRequests(); }
  bool HasCalls() const override { return !calls_.empty(); }
  void Open(uint64_t id, WireReader& body);
  void Erase(uint64_t call);
  http::Room::Usage AnswerUsage() const;
  std::shared_ptr<Client> ClientAt(std::string_view peer);
  // Runs `step` in a later task, with this call or with http::Room::kAllCalls.
  void Later(uint64_t call, std::function<void(Call&)> step);

  env::Executor& executor_;
  const NodeId from_;
  const http::Options& options_;
  const std::vector<std::string>& metadata_ = options_.metadata;
  Destination& destination_;
  const size_t parts_;
  std::vector<uint64_t> unconfirmed_;  // calls that may owe a confirmation
  std::vector<uint64_t> ended_;        // they are destroyed at the end of the turn
  env::TurnTask sweep_;
  std::vector<std::string> values_;  // of the metadata; a member only to avoid allocations
  size_t unread_ = 0;                // of all calls
  http::Room room_;
  std::map<std::string, std::weak_ptr<Client>, std::less<>> clients_;  // by address
  absl::btree_map<uint64_t, std::unique_ptr<Call>> calls_;
  Lifetime lifetime_;
};

}  // namespace cairn::relay
