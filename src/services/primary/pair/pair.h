// Pair: one copy of a program that has a primary and backups (docs/using/survive.md#cairn-pair).
//
// A copy begins as a Backup, and may become the Primary. A primary that loses its place kills its
// program, which may have run requests that are not in the log. It then begins again as a backup.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/services/primary/lease.h"
#include "src/services/primary/pair/backup.h"
#include "src/services/primary/pair/passing.h"
#include "src/services/primary/pair/primary.h"

namespace cairn::primary {

class Pair {
 public:
  // `ended` is the last event: after Stop, or with the reason why this copy cannot go on. It must not
  // destroy the pair. `store` outlives it.
  Pair(const env::Env& env, Store& store, PairOptions options, StartProgram start, Tell tell,
       std::function<void(const Status&)> ended);
  Pair(const Pair&) = delete;
  Pair& operator=(const Pair&) = delete;

  void Add(Request request);
  // Whether this copy is the primary that a backup means. `cluster` is its kClusterField, if any.
  bool Serves(const Passed& passed, std::string_view cluster) const;
  // Finishes what it can within a few seconds, and lets a backup take over at once.
  void Stop() { End(OkStatus()); }

  struct Report {
    std::string_view role;  // "primary", "backup", "replaying" or "stopping"
    std::string primary;    // its URL; empty if none is known
    uint64_t requests;      // that this copy's program has got since the very first start
  };
  Report report();

 private:
  void Join();
  void NewLease();
  void OnLeaseEnded();
  void OnHolder(const Holder& holder);
  void Lead(Reign reign);
  void Rejoin(const std::string& why);
  void Serve();
  void DropPasser();
  void End(const Status& why);
  void Drain(env::Time until);
  void Finish();
  // For the events of a role, which must not be destroyed within them. The task is dropped if the
  // role has changed meanwhile.
  void Soon(env::Task task);

  const env::Env env_;
  Store& store_;
  const PairOptions options_;
  const Tell tell_;
  std::function<void(const Status&)> ended_;  // null once it has run
  std::optional<Status> ending_;
  uint64_t role_changes_ = 0;
  Requests requests_;
  Machine machine_;
  std::optional<Lease> lease_;
  int64_t revoked_lease_ = 0;  // that of its own last reign
  Pending revoking_;
  std::optional<Backup> backup_;
  std::optional<Passer> passer_;
  std::optional<Primary> primary_;
  Lifetime lifetime_;
};

}  // namespace cairn::primary
