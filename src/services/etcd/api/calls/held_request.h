// HeldRequest: the bytes of a request that must wait for its answer.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/etcd/state/range/range_answer.h"

namespace cairn::etcd {

class HeldRequest {
 public:
  // Returns null if the budget is used up. Small requests are always held: the limit on open calls
  // bounds them. `more`: what else is kept for the request, in bytes.
  static std::unique_ptr<HeldRequest> Hold(const std::shared_ptr<IndexBudget>& budget,
                                           std::string_view bytes, size_t more = 0);
  std::string_view bytes() const { return bytes_; }

 private:
  explicit HeldRequest(std::string_view bytes) : bytes_(bytes) {}
  const std::string bytes_;
  std::optional<BudgetShare> share_;  // none for small requests, which are most
};

// The error for a request that does not fit into the memory budget.
Status TooMuchHeld();

}  // namespace cairn::etcd
