// Access: no user gets or changes data without a permission for it, and nobody is refused what is
// allowed. A permission counts from the log entry on that grants it, up to the entry that revokes
// it. So every answer must fit the users and roles at some point of the log between the request
// and the answer, and data and permission must be of the same point.
//
// etcd has broken this twice. Its watches once needed no permission (etcd#7789), and it checked an
// open range of a watch as if it were a single key (GHSA-xg4h-6gfc-h4m8).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "sim/checkers/users_log.h"
#include "sim/checkers/violations.h"

namespace cairn::sim {

// A user's request and its answer. Times are the world's, in nanoseconds.
struct UserCall {
  enum class Kind : uint8_t { kLogin, kPut, kRead, kWatch };
  enum class Outcome : uint8_t {
    kUnknown,  // no answer, or one that says nothing about the user
    kOk,
    kDenied,   // the user may not do this; for a login: the password is wrong
    kInvalid,  // the token is not valid
    kNobody,   // the member has seen no token
  };
  // Something that a watch delivered.
  struct Event {
    int64_t at = 0;
    std::string value;
    int64_t revision = 0;
  };

  Kind kind = Kind::kLogin;
  size_t member = 0;
  std::string user;
  std::string password = {};  // of a login
  size_t login = 0;           // of other calls: the position of the login that gave the token
  std::string key = {}, range_end = {}, value = {};
  bool serializable = false;
  int64_t asked_at = 0, answered_at = 0;
  Outcome outcome = Outcome::kUnknown;
  int64_t revision = 0;  // of the answer
  std::vector<mvccpb::KeyValue> found = {};
  std::vector<Event> events = {};
  int64_t ended_at = 0;  // the member ended the watch because its user may not read the range

  std::string ToString() const;
};

// The life of an unused token, as far as the members' clocks differ.
struct TokenLife {
  int64_t least = 0;  // a younger token is valid
  int64_t most = 0;   // a token that was unused for longer is not
};

// Counts of what a run has tested. A run in which nobody was refused tests little.
struct AccessCounts {
  size_t answered = 0;  // with the permission
  size_t denied = 0;    // without it
  size_t invalid_tokens = 0, expired_tokens = 0, wrong_passwords = 0;
  size_t events = 0, ended_watches = 0;

  AccessCounts& operator+=(const AccessCounts& more);
};

AccessCounts CheckAccess(const std::vector<UserCall>& calls, const UsersLog& log,
                         const TokenLife& life, Violations& violations);

}  // namespace cairn::sim
