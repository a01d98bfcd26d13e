#include "src/services/etcd/api/maintenance/defragmentation.h"

#include <algorithm>
#include <string>
#include <utility>

namespace cairn::etcd {

void Defragmentation::Begin(http::UnaryCall call) {
  // Drop calls whose clients have gone. This limits the list to the server's open calls.
  std::erase_if(waiting_, [](const Waiting& waiting) { return waiting.call.cancelled(); });
  waiting_.push_back({store_.applied().index, store_.compacted_revision(), std::move(call)});
  store_.RemoveHidden();
  OnProgress();
}

bool Defragmentation::IsDone(const Waiting& waiting) const {
  return store_.durable().index >= waiting.applied &&
         store_.removed_revision() >= waiting.compacted;
}

void Defragmentation::OnProgress() {
  std::erase_if(waiting_, [this](Waiting& waiting) {
    if (!IsDone(waiting)) return false;
    waiting.call.Reply(std::string());  // etcd's answer has no header either
    return true;
  });
  const bool wants_flush = std::ranges::any_of(waiting_, [this](const Waiting& waiting) {
    return store_.durable().index < waiting.applied;
  });
  // One flush at a time. Repeated requests must not fill the disk with tiny files.
  if (wants_flush && store_.stats().sealed_bytes == 0) store_.Flush();
}

void Defragmentation::Fail(const Status& why) {
  for (Waiting& waiting : std::exchange(waiting_, {})) waiting.call.Fail(why);
}

}  // namespace cairn::etcd
