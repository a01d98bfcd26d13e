// `hadoop fs`, on local files and on the store.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "src/services/jobs/wiring/store_tree.h"

namespace cairn::jobs {

// Where Hadoop's paths lead.
struct HadoopPaths {
  // As Dialect::resolve. The result is local or s3://, without a slash at its end.
  Result<std::string> Resolve(std::string path, bool local) const;

  std::string root;  // of HDFS; empty: there is none, and paths without a scheme are local
  std::string user;
};

// `words` begin with the verb, such as "-ls". An error in `store` counts only for an s3:// path. Returns the
// exit status.
Result<int> RunHadoopFs(std::span<const std::string> words, const HadoopPaths& paths,
                        const Result<StoreTree*>& store);

}  // namespace cairn::jobs
