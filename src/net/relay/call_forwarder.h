// CallForwarder: takes the calls for which its loop has no serving site now. It asks a guide where each
// can go, waits until there is such a place, and passes requests and answers through. A call that is
// suspended there goes on at the next place, and its client notices nothing.
//
// Use on the executor's thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "src/base/types.h"
#include "src/net/http/server.h"

namespace cairn::relay {

// The routing state of one call.
struct Search {
  bool streaming = false;
  // For the guide. A call stays with its group, even if another store gets the name.
  std::optional<GroupId> group = {};
  NodeId member = kNobody;  // that it went to last
  std::shared_ptr<std::optional<Status>> inquiry = {};
};

class Guide {
 public:
  // Starts the call somewhere. Null: there is no place yet.
  virtual Result<std::unique_ptr<http::LocalCall>> Lead(const http::CallInfo& info, Search& search,
                                                        http::FollowingReceiver* receiver) = 0;
  // Puts an error into the words of the clients' protocol.
  virtual Status Translate(const Status& error) const = 0;

 protected:
  ~Guide() = default;
};

class CallForwarder {
 public:
  struct Options {
    env::Duration timeout;  // for a call that finds no place
    size_t most_bytes;      // of the requests of all such calls
  };

  // The references must outlive this object. Calls may outlive it, and then do nothing.
  CallForwarder(env::Executor& executor, Guide& guide, Options options)
      : executor_(executor), guide_(guide), options_(options) {}
  CallForwarder(const CallForwarder&) = delete;
  CallForwarder& operator=(const CallForwarder&) = delete;
  ~CallForwarder();

  // For http::Sites::Fallback.
  void Unary(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  std::unique_ptr<http::StreamHandler> Stream(const http::CallInfo& info, http::StreamCall call);

  void EndStreams(const Status& why);
  size_t calls() const { return calls_; }

 private:
  class Passage;

  env::Executor& executor_;
  Guide& guide_;
  const Options options_;
  Passage* newest_ = nullptr;  // a list of those of open calls, which own them
  size_t calls_ = 0;
  size_t held_bytes_ = 0;
};

}  // namespace cairn::relay
