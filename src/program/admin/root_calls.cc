#include "src/program/admin/root_calls.h"

#include <string>
#include <utility>

namespace cairn::admin {

void ServeRootCalls(etcd::EtcdFrontEnd& etcd, std::vector<frontend::RootCall> calls) {
  etcd.ExtendFirst([calls = std::move(calls)](etcd::StoreApi& api) {
    for (const frontend::RootCall& root_call : calls) {
      api.services().HandleForRoot(
          root_call.path, /*reads=*/false,
          [handler = root_call.handler](std::string_view request, env::Time deadline,
                                        http::UnaryCall call) {
            handler(request, deadline, [call](Result<std::string> answer) mutable {
              if (!answer.ok()) return call.Fail(answer.status());
              call.ReplyToWrite(*std::move(answer));
            });
          });
    }
  });
}

}  // namespace cairn::admin
