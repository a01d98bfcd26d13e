// Claim: asks for a key that only the first caller gets. The key stays for a time, which the store
// measures, so no caller's clock can end it early.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "src/services/primary/lease.h"

namespace cairn::primary {

class Claim {
 public:
  // Gets whether this caller was the first. Then its `name` is the value.
  using Done = std::function<void(const Result<bool>&)>;

  Claim(Store& store, std::string key, std::string name, env::Duration time, Done done);

 private:
  void Put();

  Store& store_;
  const std::string key_;
  const std::string name_;
  const Done done_;
  std::optional<Lease> lease_;
  Pending call_;
};

}  // namespace cairn::primary
