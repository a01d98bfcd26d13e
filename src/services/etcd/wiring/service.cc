#include "src/services/etcd/wiring/service.h"

#include "src/cluster/member/member_options.h"
#include "src/services/etcd/wiring/store_kind.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/login/key_files.h"

namespace cairn::etcd {

frontend::Service AsService() { return {.flags = config::EtcdFlags()}; }

frontend::Setup SetupOf(const config::EtcdConfig& settings) {
  return {.weight = 1,
          .largest_request = settings.limits.max_request_bytes,
          .add_store_kinds =
              [](member::HostOptions& options) {
                AddStoreKind(options);
                // The member that asked the leader passes this error on to its client unchanged.
                options.refusal = ToEtcdError;
              },
          .check_files =
              [jwt = settings.login.jwt](env::FileSystem& files, const cairnpb::Report&) {
                return jwt ? auth::ReadSigningKey(files, *jwt).status() : OkStatus();
              }};
}

}  // namespace cairn::etcd
