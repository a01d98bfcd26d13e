// BlockingClient: a command's calls to a cluster. Each runs the client's own loop until it has an
// answer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/endpoint_list.h"
#include "src/services/frontend/command.h"

namespace cairn::client {

class BlockingClient : public frontend::RootClient {
 public:
  // `rule` is for Ask. Once `still_runs` fails, so do all calls.
  explicit BlockingClient(Options options, EndpointList::Rule rule = {},
                          std::function<Status()> still_runs = OkStatus)
      : options_(std::move(options)), rule_(rule), still_runs_(std::move(still_runs)) {}

  // Reads the files that the options name. The first call does that too.
  Status Open();

  using RootClient::Ask;
  using RootClient::Tell;
  Result<std::string> Ask(const std::string& path, const std::string& request) override {
    return Search(UnaryAttempt(path, request), rule_);
  }
  Result<std::string> Tell(const std::string& path, const std::string& request) override {
    return TryOnce(UnaryAttempt(path, request));
  }
  // Like Ask and Tell, for any kind of call.
  Result<std::string> Search(Attempt attempt, EndpointList::Rule rule);
  Result<std::string> TryOnce(const Attempt& attempt);

  const Options& options() const { return options_; }
  env::posix::RealEnv& real() { return real_; }
  // Whether the last search has found an endpoint, or has ended with a final error.
  bool has_endpoint() const { return members_ && members_->has_current(); }
  // The one that has answered last. Only after a call.
  const membership::Url& endpoint() { return members_->current().endpoint(); }

 private:
  Result<std::string> Await(const std::function<void(Client::OnReply)>& begin);

  const Options options_;
  const EndpointList::Rule rule_;
  const std::function<Status()> still_runs_;
  env::posix::RealEnv real_;
  std::unique_ptr<Dialer> dialer_;
  std::optional<EndpointList> members_;
};

}  // namespace cairn::client
