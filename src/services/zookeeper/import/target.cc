#include "src/services/zookeeper/import/target.h"

#include <algorithm>

namespace cairn::zookeeper::importing {

int64_t ZxidAbove(int64_t zxid) {
  constexpr int64_t kSpareElections = 1024;
  return ((zxid >> 32) + kSpareElections) << 32;
}

int64_t ZxidsSkippedAt(int64_t unix_nanos) {
  // Counting from 2025 keeps zxids small enough for readers of JSON that use doubles.
  constexpr int64_t kFirstMicros = 1'735'689'600'000'000;
  return std::max<int64_t>(unix_nanos / 1000 - kFirstMicros, 0);
}

Status BeginImport(Side& target, int64_t source_zxid, int64_t skipped) {
  const Result<Error> error = target.Ask(call::ImportBegin(ZxidAbove(source_zxid) + skipped));
  if (!error.ok() || *error == Error::kOk) return error.status();
  if (*error == Error::kUnimplemented) {
    return {StatusCode::kFailedPrecondition,
            "--to is not Cairn; give the --listen-zookeeper-urls of its members"};
  }
  if (*error == Error::kNotEmpty) {
    return {StatusCode::kFailedPrecondition,
            "the target has nodes of its own, or its import is finished; nothing was changed"};
  }
  return target.Refusal(*error, "the import");
}

Status EndImport(Side& target, int64_t source_zxid) {
  const Result<Error> error = target.Ask(call::ImportEnd(ZxidAbove(source_zxid)));
  return !error.ok() || *error == Error::kOk ? error.status() : target.Refusal(*error, "to finish");
}

}  // namespace cairn::zookeeper::importing
