// EndpointList: asks the endpoints of the options in turn, until one answers. Each has its own login.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/services/etcd/client/client.h"

namespace cairn::etcd {

class EndpointList {
 public:
  struct Rule {
    // The error that ends the search. Nothing: another endpoint, or a later attempt, may do better.
    std::optional<Status> (*final_error)(const Status&) = nullptr;
    size_t rounds = 1;  // each endpoint is tried at least so often
    // Further rounds follow for so long, with pauses.
    env::Duration patience{0};
  };

  // `dialer` outlives this object.
  explicit EndpointList(client::Dialer& dialer) : dialer_(dialer) {}
  EndpointList(const EndpointList&) = delete;
  EndpointList& operator=(const EndpointList&) = delete;
  ~EndpointList() { dialer_.env().executor.Cancel(timer_); }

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

  client::Dialer& dialer_;
  size_t endpoint_ = 0;
  std::optional<Client> client_;

  // Of the present search.
  std::string path_, request_;
  Rule rule_;
  Client::OnReply done_;
  env::Time until_;
  size_t failures_ = 0;
  std::vector<std::string> errors_;  // by endpoint
  env::TimerId timer_;
};

// The Rule::final_error for calls that need the role root.
std::optional<Status> FinalErrorForRoot(const Status& why);

}  // namespace cairn::etcd
