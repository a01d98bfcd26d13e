#include "src/services/mount/machine/stored.h"

#include <memory>

namespace cairn::mount {

Status DamagedRecord() { return {StatusCode::kDataLoss, "a record of the file system is damaged"}; }

Result<std::optional<std::string>> ReadPage(mvcc::Store& store, std::string_view from,
                                            std::string_view to, size_t max, mvcc::Visitor visit) {
  std::optional<std::string> rest;
  if (from >= to) return rest;
  const Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan({.keys = {from, to}});
  if (!scan.ok()) return scan.status();
  size_t visited = 0;
  for (bool more = true; more && !rest;) {
    const Result<bool> stepped =
        (*scan)->Step(max + 1 - visited, SIZE_MAX, [&](const mvcc::KeyValue& kv) {
          if (visited < max) {
            ++visited;
            visit(kv);
          } else if (!rest) {
            rest = kv.key;
          }
        });
    if (!stepped.ok()) return stepped.status();
    more = *stepped;
  }
  return rest;
}

}  // namespace cairn::mount
