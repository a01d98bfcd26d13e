// Passwords: checks and hashes them without holding up the member.
//
// A hash costs 80 ms of CPU time by intention. So a thread computes one after another. It has the
// normal priority, because clients wait for it. After a wrong password it rests three times as long
// as a hash needs, so a flood of them costs about a quarter of a core.
//
// Each user has a line of its own, and the lines take turns. So wrong passwords for one user delay
// others by one hash and one rest at most, and never keep them out. A full line refuses at once.
//
// A password that was right is remembered for some minutes, as a code that only this process can
// compute. So a thousand clients of one user that log in again cost one hash. Wrong passwords always
// cost one.
//
// A process has one, so that the lines are fair. It belongs to the loop of its executor.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/timer.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/bcrypt.h"
#include "src/store/auth/login/digest.h"

namespace cairn::auth {

struct PasswordOptions {
  int bcrypt_cost = kDefaultBcryptCost;
  // Different passwords of one user that may wait for a hash. The calls that wait for them are
  // bounded by what clients may hold (http::Admission).
  size_t most_waiting_per_user = 16;
  size_t most_waiting = 1000;
  env::Duration remembered_for = std::chrono::minutes(10);  // since the last login with it
  size_t most_remembered = 10'000;
};

class Passwords {
 public:
  using Checked = absl::AnyInvocable<void(Status)>;
  using Hashed = absl::AnyInvocable<void(Result<std::string>)>;

  // `executor` must outlive this object. Its end waits for the current hash, and drops all that waits.
  Passwords(env::Executor& executor, const PasswordOptions& options);

  // Compares `password` with the hash of this user. `done` may run inside this call. Its errors:
  //   kAuthFailed  the password is wrong
  //   Unavailable  too many passwords wait already
  void Check(const Caller& user, std::string_view hash, std::string_view password, Checked done);
  // Makes the hash for a new password. InvalidArgument: CheckNewPassword; Unavailable: as above.
  void Hash(std::string_view password, Hashed done);

  // Any loop may ask, to send its questions there.
  env::Executor& executor() const { return executor_; }
  // Hashes computed since the start.
  uint64_t hashes() const { return hashes_; }

 private:
  // One call of Bcrypt, and everybody who waits for its result.
  struct Job {
    std::string password;
    std::string setting;
    env::Time began;
    std::vector<absl::AnyInvocable<void(const std::string& hash)>> done;
  };
  using JobPtr = std::shared_ptr<Job>;
  struct Remembered {
    uint64_t since = 0;
    Digest code;
    env::Time until;
  };

  // Null: there is no room.
  Job* Enqueue(std::string_view user, std::string_view password, std::string_view setting);
  void RunNext();
  void OnHashed(const std::string& hash);
  void Finish(Job& job, const std::string& hash);
  Digest CodeOf(const Caller& user, std::string_view password) const;
  bool IsRemembered(const Caller& user, const Digest& code);
  void Remember(const Caller& user, const Digest& code);

  env::Executor& executor_;
  const PasswordOptions options_;
  Digest key_;  // of the codes
  absl::flat_hash_map<std::string, Remembered> remembered_;
  // By user; new passwords have the line of nobody. No line is empty.
  std::map<std::string, std::deque<JobPtr>, std::less<>> lines_;
  size_t waiting_ = 0;  // jobs in all lines
  std::string served_;  // the user whose turn it was
  JobPtr running_;      // not in a line any more
  bool wrong_ = false;  // the last password
  env::Time rests_until_{};
  env::Timer rest_{executor_};
  uint64_t hashes_ = 0;
  std::unique_ptr<env::Worker> worker_;  // made for the first hash; destroyed first
};

}  // namespace cairn::auth
