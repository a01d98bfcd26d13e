#include "src/store/mvcc/applied_point.h"

namespace cairn::mvcc {

Status FutureRevision() {
  return {StatusCode::kOutOfRange, Reason::kFutureRevision,
          "required revision is a future revision"};
}

Status RevisionIsCompacted() {
  return {StatusCode::kOutOfRange, Reason::kCompacted, "required revision has been compacted"};
}

}  // namespace cairn::mvcc
