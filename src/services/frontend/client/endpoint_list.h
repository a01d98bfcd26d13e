// EndpointList: asks the endpoints of the options in turn, until one answers. Each has its own login.
// Commands use it through BlockingClient.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/env/timer.h"
#include "src/services/frontend/client/client.h"

namespace cairn::client {

// Makes one call to one endpoint, and replies once.
using Attempt = std::function<void(Client& client, Client::OnReply done)>;

Attempt UnaryAttempt(std::string path, std::string request);
// `read` gets each message, and may end the attempt. Otherwise the stream's end does. The reply is
// empty.
Attempt StreamAttempt(std::string path, std::string request, Client::Requests requests,
                      std::function<std::optional<Status>(std::string_view, bool is_first)> read);

class EndpointList {
 public:
  struct Rule {
    // The error that ends the search. Nothing: another endpoint, or a later attempt, may do better.
    std::optional<Status> (*final_error)(const Status&) = nullptr;  // null: none does
    RetryRule retry = {};
  };

  // `dialer` outlives this object.
  explicit EndpointList(Dialer& dialer) : dialer_(dialer) {}
  EndpointList(const EndpointList&) = delete;
  EndpointList& operator=(const EndpointList&) = delete;

  // Only for a request that may run twice, and one at a time. It begins with current().
  // Unavailable: the message has each endpoint's error. `done` may destroy this object.
  void Ask(Attempt attempt, Rule rule, Client::OnReply done);
  // The endpoint that has answered last, or else the next to try. Use it for all other requests.
  Client& current();
  // False before the first call, and after a search in which none has answered.
  bool has_current() const { return client_.has_value(); }

 private:
  void Try();
  void OnAnswer(Result<std::string> answer);

  Dialer& dialer_;
  Rotation<membership::Url> rotation_{dialer_.options().endpoints};
  std::optional<Client> client_;

  // Of the present search.
  Attempt attempt_;
  Rule rule_;
  Client::OnReply done_;
  env::Time began_;
  EndpointErrors errors_;
  env::Timer timer_{dialer_.env().executor};
};

// For Rule::final_error.
std::optional<Status> FinalErrorForRoot(const Status& why);
std::optional<Status> FinalUnlessOutage(const Status& why);

}  // namespace cairn::client
