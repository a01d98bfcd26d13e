// The history of a run with a sharded store: what the shards applied, and what clients saw.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/etcd/kv.pb.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/time.h"

namespace cairn::sim::shard {

// The accounts are the keys b0, b1 and so on. Each value begins with a balance.
inline constexpr int kAccounts = 6, kFirstBalance = 100;
inline const std::string kBankBegin = "b", kBankEnd = "c";
// The other keys are k0 to k7. In a run with users, the right to those from k4 on comes and goes.
inline constexpr size_t kOtherKeys = 8;
inline const std::string kGuardedBegin = "k4", kKeysEnd = "l";

// The changes of one revision, by key. A deletion has the version 0.
using Changes = std::map<std::string, mvccpb::KeyValue>;

// The root, or the plain store that becomes the first shard.
inline constexpr GroupId kStoreGroup{2};

struct Call {
  enum class Kind : uint8_t {
    kRange,
    kPut,
    kDelete,
    kTxn,
    kCompact,
    kGrant,
    kRevoke,
    kAllow,  // these two change the right to the guarded keys
    kForbid,
    kOther,
  };
  Kind kind = Kind::kOther;
  std::string method, request;
  std::string fence_key = {};
  int64_t fence_revision = 0;
  std::string request_id = {};
  bool limited = false;  // its user may lack the right to the guarded keys

  env::Time invoked = {}, answered = env::Time::Never();
  int64_t floor = 0;  // the highest revision that any client had seen when it was invoked
  Status status = {};
  bool unknown = true;  // a try may have had an effect, and no answer says so
  std::string response = {};
  int64_t revision = 0;  // of the response
};

// A watch has shown exactly these events from `first` to `last`.
struct Watched {
  std::string key, range_end;
  int64_t first = 0, last = 0;
  std::vector<mvccpb::Event> events = {};
};

struct History {
  struct Revision {
    env::Time seen;
    Changes changes;
  };
  std::map<int64_t, Revision> applied;
  int64_t last_plain = 0;        // the last revision before the store became sharded
  std::map<size_t, Call> calls;  // a backup counts as a Range
  std::map<size_t, Watched> watches;

  // Clients share what they know.
  int64_t seen_revision = 1;
  int64_t most_compacted = 0;  // of all compactions that were asked for
  std::vector<int64_t> leases;
  int64_t last_value = 0;
};

}  // namespace cairn::sim::shard
