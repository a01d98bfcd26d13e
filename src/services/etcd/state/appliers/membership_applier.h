// MembershipApplier: applies what members publish about themselves, and changes of the members.
// LeaderMembers has checked each change before its entry was appended. Here every change is applied
// without a check, because the entry has already changed the Raft configuration.
#pragma once

#include <google/protobuf/repeated_field.h>

#include <memory>
#include <string>
#include <string_view>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/services/etcd/state/answer.h"

namespace cairn::etcd {

class MembershipApplier final : public apply::CommandApplier {
 public:
  MembershipApplier(membership::Cluster& cluster, std::unique_ptr<apply::CommandApplier> next)
      : cluster_(cluster), next_(std::move(next)) {}
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> Publish(apply::Context& context, std::string_view body, bool as_witness);
  Result<std::string> Update(apply::Context& context, std::string_view body);
  Result<std::string> Add(apply::Context& context, std::string_view body);
  Result<std::string> Remove(apply::Context& context, std::string_view body);
  Result<std::string> Promote(apply::Context& context, std::string_view body);
  Result<std::string> Restore(apply::Context& context, std::string_view body);

  membership::Cluster& cluster_;
  std::unique_ptr<apply::CommandApplier> next_;
};

etcdserverpb::Member ToProto(const membership::Member& member);
void FillMembers(const membership::Cluster& cluster,
                 google::protobuf::RepeatedPtrField<etcdserverpb::Member>* to);
// As in etcd, the header of a membership call has no revision.
void FillHeader(const HeaderBase& base, etcdserverpb::ResponseHeader* to);

}  // namespace cairn::etcd
