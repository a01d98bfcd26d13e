// The member's side of kCheckCall.
#pragma once

#include "src/operations/trust/check_protocol.h"
#include "src/operations/trust/parts.h"

namespace cairn::pki {

class CheckService {
 public:
  explicit CheckService(const frontend::Process& process) : objects_(process.objects) {}

  Reply<CheckAnswer> Serve(Parts& parts, const Incoming<kCheckCall>& call);

 private:
  // 0 unless this member's replica of the store `files` serves. The member must have a node.
  env::Future<uint64_t> StoreId(env::Executor& executor) const;

  frontend::ObjectStore& objects_;
};

}  // namespace cairn::pki
