// Console: runs the calls of the console's pages, as the user who has logged in.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/common/console.h"

namespace cairn::admin {

void ReplyError(int status, std::string_view why, http::HttpCall& call);

class Console {
 public:
  static constexpr std::string_view kFolder = "/status/call/";

  // `host` outlives it. `tls`: all clients come over TLS.
  Console(member::HostView& host, bool tls);
  frontend::ConsoleCalls& calls() { return calls_; }

  // `user` is judged again, once this member knows the present users.
  void Serve(const http::HttpRequest& request, const auth::Caller& user, http::HttpCall call);

 private:
  env::Routine<> Run(std::string name, frontend::ConsoleRequest request, http::HttpCall call);
  env::Routine<Status> Identify(frontend::ConsoleRequest& request);

  const bool tls_;
  frontend::ConsoleCalls calls_;
  std::map<std::string, int> open_;  // calls by user
  uint64_t last_number_ = 0;
  env::RoutineSet<uint64_t> running_;  // they outlast their clients, so each change is audited
};

}  // namespace cairn::admin
