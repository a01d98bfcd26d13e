#include "src/operations/common/cluster_client.h"

namespace cairn::operations {

Result<std::unique_ptr<ClusterClient>> ClusterClient::Make(const frontend::Invocation& call) {
  // A password from a pipe or a terminal can be read only once.
  static const Result<client::Options> kOptions = client::ReadOptions(call);
  if (!kOptions.ok()) return kOptions.status();
  auto made = std::make_unique<ClusterClient>(*kOptions);
  if (Status s = made->Open(); !s.ok()) return s;
  return made;
}

}  // namespace cairn::operations
