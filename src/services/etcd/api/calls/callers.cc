#include "src/services/etcd/api/calls/callers.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/store/auth/rights.h"

namespace cairn::etcd {
namespace {

const auth::Caller& Who(const CallerPtr& caller) {
  static const auth::Caller kNobody;
  return caller != nullptr ? *caller : kNobody;
}

}  // namespace

Result<CallerPtr> Callers::Identify(std::string_view token, std::string_view common_name,
                                    std::string_view peer) const {
  if (!enabled()) return CallerPtr();
  if (!token.empty()) {
    Result<CallerPtr> caller = login_.Verify(token, peer);
    if (!caller.ok()) return ToEtcdError(caller.status());
    return caller;
  }
  if (common_name.empty()) return CallerPtr();
  if (!common_name.ends_with(suffix_) && directory_.cluster() == nullptr) {
    return Status(StatusCode::kPermissionDenied,
                  "cairn: this certificate is for no user of this store; log in, or use one with "
                  "the common name USER" +
                      suffix_);
  }
  if (certified_name_ != common_name) {
    certified_name_ = common_name;
    certified_ = std::make_shared<const auth::Caller>(auth::Caller{UserOf(common_name)});
  }
  return certified_;
}

std::string Callers::UserOf(std::string_view common_name) const {
  if (common_name.empty()) return {};
  // A tenant's certificate must not pass for one of the cluster.
  const bool poses = !suffix_.empty() && common_name.starts_with(auth::kOfCluster);
  if (poses || !common_name.ends_with(suffix_)) return auth::ClusterUser(common_name);
  return std::string(common_name.substr(0, common_name.size() - suffix_.size()));
}

Result<Conditions> Callers::ConditionsOf(const http::CallInfo& info, command::Kind kind,
                                         std::string_view message) const {
  Result<CallerPtr> caller = Of(info);
  if (!caller.ok()) [[unlikely]]
    return caller.status();
  if (*caller == nullptr && enabled()) [[unlikely]]
    return IsSomebody(nullptr);
  Conditions conditions{.caller = *std::move(caller)};
  if (const std::string& text = info.metadata[kFence]; !text.empty()) [[unlikely]] {
    Result<Fence> fence = ParseFence(text);
    if (!fence.ok()) return fence.status();
    conditions.fence = *std::move(fence);
  }
  if (!info.metadata[kRequestId].empty()) [[unlikely]] {
    Result<RequestId> request = RequestIdOf(info, kind, message);
    if (!request.ok()) return request.status();
    conditions.request = *std::move(request);
  }
  return conditions;
}

Status Callers::IsSomebody(const CallerPtr& caller) const {
  return ToEtcdError(directory_.CheckCaller(Who(caller)));
}

Status Callers::MayAdminister(const CallerPtr& caller) const {
  return ToEtcdError(directory_.MayAdminister(Who(caller)));
}

Status Callers::JudgeRead(const CallerPtr& caller, mvcc::KeyRange range) const {
  return ToEtcdError(directory_.MayRead(Who(caller), range));
}

Status Callers::MayDo(const CallerPtr& caller, const TxnRequest& request) const {
  if (!directory_.enabled()) [[likely]]
    return OkStatus();
  return ToEtcdError(MayTxn(directory_, lessor_, Who(caller), request));
}

Status Callers::MayDo(const CallerPtr& caller, const DeleteRangeRequest& request) const {
  if (!directory_.enabled()) [[likely]]
    return OkStatus();
  return ToEtcdError(MayDelete(directory_, Who(caller), request));
}

Status Callers::MayReadKeysOf(int64_t lease, const CallerPtr& caller) const {
  if (!directory_.enabled()) [[likely]]
    return OkStatus();
  return ToEtcdError(etcd::MayReadKeysOf(lease, directory_, lessor_, Who(caller)));
}

Status Callers::MayWriteKeysOf(int64_t lease, const CallerPtr& caller) const {
  if (!directory_.enabled()) [[likely]]
    return OkStatus();
  return ToEtcdError(etcd::MayWriteKeysOf(lease, directory_, lessor_, Who(caller)));
}

}  // namespace cairn::etcd
