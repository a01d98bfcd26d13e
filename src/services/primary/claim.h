// Claim: gives one period of `cairn run --once-per` to the first caller that takes it.
//
// A claim is a key whose lease lasts a day longer than its period. The store measures that time, so
// no caller's clock can end it early. The key is `NAME.once/START`. Periods of several lengths may
// have the same start, and the lease's TTL tells which of them has that key. The others use
// `NAME.once/START+LENGTH`.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "src/services/primary/lease.h"

namespace cairn::primary {

class Claim {
 public:
  // None may destroy the claim.
  struct Events {
    std::function<void()> open;  // comes once, if nobody has taken the period yet
    // The last event: whether this caller has the period. False may also come before Take.
    std::function<void(const Result<bool>&)> decided;
  };

  // Watches the period that has begun by this machine's clock, as cron goes by that. `holder` becomes
  // the key's value.
  Claim(Store& store, const std::string& name, env::seconds length, std::string holder,
        Events events);

  // Call it at most once, after `open`.
  void Take();
  const std::string& key() const { return key_; }

 private:
  std::string KeyFor(env::seconds length) const;
  void Read();
  void OnRead(Result<etcdserverpb::TxnResponse> answer);
  void OnOccupantsLease(const Result<std::string>& answer);
  void OnOpen();
  void Put();
  void Lose();

  Store& store_;
  const env::seconds length_;
  const std::string key_;
  const std::string holder_;
  Events events_;
  std::optional<Lease> granting_;
  int64_t lease_ = 0;        // from Take
  int64_t revision_ = 0;     // of the last read
  int64_t occupied_at_ = 0;  // the revision of key() in that read; 0: it is absent
  Pending call_;
  Pending watch_;
};

}  // namespace cairn::primary
