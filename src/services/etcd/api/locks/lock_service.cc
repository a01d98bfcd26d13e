#include "src/services/etcd/api/locks/lock_service.h"

#include <string>
#include <utility>

#include "proto/etcd/lock.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/proto.h"
#include "src/services/etcd/api/locks/inner_call.h"

namespace cairn::etcd {

LockService::LockService(Methods& methods, InnerCalls inner_calls, LockClaims& claims)
    : inner_calls_(inner_calls), claims_(claims) {
  methods.HandleWithLeader("/v3lockpb.Lock/Lock", this, &LockService::Lock);
  methods.HandleWithLeader("/v3lockpb.Lock/Unlock", this, &LockService::Unlock);
}

void LockService::Lock(const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
  v3lockpb::LockRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  ClaimRequest claim;
  claim.name = request.name();
  claim.lease = request.lease();
  // etcd's code and text.
  claim.lost = {StatusCode::kUnknown, "mutex: session is expired"};
  claim.answer = [](const Ownership& owned) {
    std::string answer;
    ProtoWriter writer(&answer);
    writer.BytesAlways(v3lockpb::LockResponse::kHeaderFieldNumber, owned.header);
    writer.Bytes(v3lockpb::LockResponse::kKeyFieldNumber, owned.key);
    return answer;
  };
  claims_.Start(info, std::move(claim), std::move(call));
}

// Like etcd, this deletes any key that the client names, and does not mind if there is none.
void LockService::Unlock(const http::CallInfo& info, std::string_view message,
                         http::UnaryCall call) {
  v3lockpb::UnlockRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key(request.key());
  Relay(inner_calls_, info, "/etcdserverpb.KV/DeleteRange", deletion.SerializeAsString(),
        std::move(call), [](const std::string& bytes) {
          auto deleted = ParsedAnswer<etcdserverpb::DeleteRangeResponse>(bytes);
          v3lockpb::UnlockResponse response;
          response.mutable_header()->Swap(deleted.mutable_header());
          return response.SerializeAsString();
        });
}

}  // namespace cairn::etcd
