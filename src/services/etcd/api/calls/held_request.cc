#include "src/services/etcd/api/calls/held_request.h"

namespace cairn::etcd {
namespace {

constexpr size_t kSmallRequest = 4 << 10;

}  // namespace

std::unique_ptr<HeldRequest> HeldRequest::Hold(const std::shared_ptr<IndexBudget>& budget,
                                               std::string_view bytes, size_t more) {
  std::unique_ptr<HeldRequest> held(new HeldRequest(bytes));
  const size_t size = bytes.size() + more;
  if (size <= kSmallRequest) return held;
  if (!held->share_.emplace(budget).Take(size)) return nullptr;
  return held;
}

Status TooMuchHeld() {
  return {StatusCode::kResourceExhausted,
          "etcdserver: other large requests use all the memory reserved for them; try again later, "
          "or ask for less at a time"};
}

}  // namespace cairn::etcd
