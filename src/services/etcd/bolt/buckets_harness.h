// For tests: the file that Writer makes of some buckets.
#pragma once

#include <string>

#include "src/services/etcd/bolt/file_harness.h"
#include "src/services/etcd/bolt/writer.h"

namespace cairn::bolt {

inline std::string WriteBuckets(const Buckets& buckets) {
  const auto add = [&](Writer& writer) {
    for (const auto& [name, records] : buckets) {
      writer.BeginBucket(name);
      for (const auto& [key, value] : records) writer.Add(key, value);
    }
  };
  Writer plan;
  add(plan);
  Writer writer(plan.Finish());
  add(writer);
  writer.Finish();
  return writer.TakePages();
}

}  // namespace cairn::bolt
