// Console: runs the calls of the console's pages, as the user who has logged in.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/console/calls.h"

namespace cairn::console {

void ReplyError(int status, std::string_view why, http::HttpCall& call);

class Console {
 public:
  static constexpr std::string_view kFolder = "/status/call/";

  // `host` is the view of the first group's loop, and outlives it. `tls`: all clients come over TLS.
  Console(member::HostView& host, bool tls);
  // Fill them before the loops start.
  ConsoleCalls& CallsOn(const member::HostView& view) { return parts_[view.lane()].calls; }

  // `user` is judged again, once this member knows the present users.
  void Serve(const http::HttpRequest& request, const auth::Caller& user, http::HttpCall call);

 private:
  // It belongs to the loop of its calls.
  struct Part {
    explicit Part(member::HostView& view) : calls(view) {}

    ConsoleCalls calls;
    uint64_t last_number = 0;
    env::RoutineSet<uint64_t> running;
  };

  env::Routine<> Run(Part& part, std::string name, ConsoleRequest request, http::HttpCall call);
  env::Routine<Status> Identify(ConsoleRequest& request);

  member::HostView& host_;
  const bool tls_;
  std::deque<Part> parts_;           // by env::Lane
  std::map<std::string, int> open_;  // calls by user
  uint64_t last_number_ = 0;
  env::RoutineSet<uint64_t> running_;  // they outlast their clients, so each change is audited
};

}  // namespace cairn::console
