// LiveFile: a client file while a program uses it. Commands, mounts and SQLite's library all have this.
//
// Each Refresh reads the file again. For one from `cairn login`, it also asks the cluster, and takes over
// the next certificate, the CAs, the members and the site that takes writes.
//
//   - The key never changes, and the members judge only by that. So a lost answer loses nothing, and the
//     files may be of different ages, as after a crash.
//   - Programs that share the files change them under a lock, and only if they are still as they were
//     before the question. Nobody waits for that lock.
//   - If they cannot be written, files() has their new contents.
//
// Any thread may use it.
#pragma once

#include <cstdint>
#include <string>

#include "src/env/guarded.h"
#include "src/env/time.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/frontend/login/inquiry.h"
#include "src/services/frontend/login/unsaved_files.h"

namespace cairn::client {

class LiveFile {
 public:
  static constexpr env::Duration kUsualTimeout = env::seconds(3);

  struct State {
    config::ClientFile file;  // with absolute paths
    uint64_t site = 0;        // the cluster that has last answered; 0: none has
    // These two say what to do.
    Status ended = {};    // the cluster refuses the login for good
    Status unsaved = {};  // the files on the disk are behind
    Status failure = {};  // why else the last Refresh has got no answer
  };
  using Ask = decltype(&AskAboutLogin);

  // `home` is what `~/` stands for. Tests give their own `ask`.
  LiveFile(config::ClientFile file, std::string home, env::Duration timeout = kUsualTimeout,
           Ask ask = AskAboutLogin);

  static bool Renews(const config::ClientFile& file);

  // `now` is Executor::BootTime. A program whose calls are `failing` need not wait as long.
  bool IsDue(env::Time now, bool failing);
  // It blocks: usually for one handshake and one call, and else for about the timeout.
  State Refresh();

  State state() { return *state_.Lock(); }
  // TLS must read the certificates from here.
  env::FileSystem& files() { return files_; }

 private:
  struct Contents;
  struct Pace {
    env::Time when_failing, otherwise;
    membership::Url answered;
  };

  Result<Contents> Read(const config::ClientFile& known);
  // Returns when to ask again.
  env::Duration Renew(State& state);
  Status Take(const Contents& present, const LoginAnswer& answer);

  const std::string home_;
  const env::Duration timeout_;
  const Ask ask_;
  UnsavedFiles files_;
  env::Guarded<State> state_;
  env::Guarded<Pace> pace_;
};

}  // namespace cairn::client
