// EndpointList: asks the endpoints of the options in turn, until one answers. Each has its own login.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/base/rotation.h"
#include "src/env/timer.h"
#include "src/services/frontend/client/client.h"

namespace cairn::client {

class EndpointList {
 public:
  struct Rule {
    // The error that ends the search. Nothing: another endpoint, or a later attempt, may do better.
    std::optional<Status> (*final_error)(const Status&) = nullptr;
    size_t rounds = 1;  // each endpoint is tried at least so often
    // Further rounds follow for so long, with pauses.
    env::Duration timeout{0};
  };

  // `dialer` outlives this object.
  explicit EndpointList(Dialer& dialer) : dialer_(dialer) {}
  EndpointList(const EndpointList&) = delete;
  EndpointList& operator=(const EndpointList&) = delete;

  // Only for a request that may run twice, and one at a time. It begins with current().
  // Unavailable: the message has each endpoint's last error. `done` may destroy this object.
  void Ask(std::string path, std::string request, Rule rule, Client::OnReply done);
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
  std::string path_, request_;
  Rule rule_;
  Client::OnReply done_;
  env::Time until_;
  std::vector<std::string> errors_;  // by endpoint
  env::Timer timer_{dialer_.env().executor};
};

// The Rule::final_error for calls that need the role root.
std::optional<Status> FinalErrorForRoot(const Status& why);

}  // namespace cairn::client
