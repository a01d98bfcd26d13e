// Judge: knows when the user has no rights, and reports each call that succeeds all the same.
#pragma once

#include <functional>
#include <set>
#include <string_view>

#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "sim/options.h"

namespace cairn::sim::rights {

inline constexpr char kUser[] = "anna", kPassword[] = "secret";
inline constexpr char kUsersKey[] = "SIMULATEDACCESSKEY01";

class Judge {
 public:
  using Verdict = std::function<void(bool succeeded)>;

  Judge(const RunOptions& run, Violations& violations, Counts& counts)
      : options(run), violations_(violations), counts_(counts) {}

  // After the answer to a revocation, and before the request that gives the rights back.
  void OnRevoked() { revocation_ = ++counts_["revocations"]; }
  void OnGranting() { revocation_ = 0; }

  // A call begins. `what` is a literal.
  Verdict Begin(std::string_view what, bool stranger = false) {
    return [this, what, stranger, revocation = revocation_](bool succeeded) {
      const bool forbidden = stranger || (revocation != 0 && revocation == revocation_);
      if (forbidden && succeeded)
        violations_.Report("rights", std::string(what) + " succeed without a right");
      if (forbidden) ++counts_["refusals"];
      if (!succeeded) return;
      ++counts_[what];
      served.insert(what);
    };
  }

  const RunOptions& options;
  std::set<std::string_view> served;
  std::string newest_store = "shop";

 private:
  Violations& violations_;
  Counts& counts_;
  uint64_t revocation_ = 0;  // that is in force
};

}  // namespace cairn::sim::rights
