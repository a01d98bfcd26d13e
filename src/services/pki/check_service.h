// The member's side of kCheckCall.
#pragma once

#include "src/services/pki/parts.h"

namespace cairn::pki {

class CheckService {
 public:
  explicit CheckService(const frontend::Process& process) : objects_(process.objects) {}

  Reply Serve(Parts& parts, const Call& call);

 private:
  // 0 unless this member's replica of the store `files` serves.
  uint64_t StoreId() const;

  frontend::ObjectStore& objects_;
};

}  // namespace cairn::pki
