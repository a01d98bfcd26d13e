// WaitingSession: a session with all that it needs, run on the thread that waits for it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/posix/guest_env.h"
#include "src/env/timer.h"
#include "src/services/frontend/login/live_file.h"
#include "src/services/volumes/session/link.h"
#include "src/services/volumes/session/session.h"

namespace cairn::volumes {

class WaitingSession {
 public:
  // A parked session of an equal link, or a new one. `path` is the link's, and `text` its contents.
  static Result<std::unique_ptr<WaitingSession>> Take(const std::string& path,
                                                      std::string_view text);
  // Keeps its connection and its cache for the next Take. Django opens a database for each request.
  static void Park(std::unique_ptr<WaitingSession> session);

  Session& session() { return *session_; }
  env::posix::GuestEnv& loop() { return loop_; }
  const LinkFile& link() const { return link_; }

  // Call it before each use. True once in a child, where the session then is a new one.
  bool NoticeFork();

  // For the lock's holder: finds out whether its stream has broken, and briefly waits for a new one.
  void KeepStream();

  // Why the cluster refuses the client file's login, if this session uses that. Otherwise ok.
  Status EndOfLogin() { return uses_login_ ? file_->state().ended : OkStatus(); }

  // Gives `start` a Session::Done, and returns what that gets.
  template <class Start>
  Status Wait(Start start) {
    std::optional<Status> outcome;
    start([&outcome](const Status& status) { outcome = status; });
    while (!outcome) loop_.RunTurn(env::Time::Never());
    return *std::move(outcome);
  }

 private:
  WaitingSession() = default;
  Status Start(std::string password);
  std::vector<env::Address> Addresses() const;
  void FollowFile();

  std::string key_;     // all that it was made of
  std::string folder_;  // of the link
  LinkFile link_;
  std::optional<client::LiveFile> file_;  // if the link follows one
  bool uses_login_ = false;
  uint32_t forks_ = env::posix::ForkCount();
  env::posix::GuestEnv loop_;
  std::unique_ptr<env::Network> tls_;
  std::optional<Session> session_;
  env::Timer follow_{loop_.env().executor};
};

}  // namespace cairn::volumes
