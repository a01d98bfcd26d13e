// What the coordinator tells the audit log.
#include "src/base/audit.h"
#include "src/services/mount/gateway/coordinator.h"
#include "src/services/mount/gateway/item_names.h"

namespace cairn::mount {

void Coordinator::Audit(LinkId id, std::string_view call, std::string_view key,
                        std::string_view refusal) const {
  const auto found = visitors_.find(id);
  if (found == visitors_.end()) return;
  const Visitor& visitor = found->second;
  audit::Write(refusal.empty() ? audit::Kind::kAccess : audit::Kind::kRefusal,
               {.service = "mount",
                .call = call,
                .user = visitor.caller.name,
                .certificate = visitor.certificate,
                .peer = visitor.peer,
                .target = visitor.hello.name,
                .key = key,
                .error = refusal});
}

void Coordinator::AuditItems(LinkId id, const op::Batch& batch) const {
  for (const Item& item : batch.items) Audit(id, CallOfItem(item), KeyOfItem(item));
}

}  // namespace cairn::mount
