// The gateway's part in rights. It only describes a request; the store judges it.
#pragma once

#include "src/env/timer.h"
#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// Adds what the conditions of policies may ask about.
void DescribeCaller(const Request& request, const GatewayOptions& options,
                    catalogpb::Caller* caller);
void DescribeSignature(const Credentials& credentials, int64_t now_ms, catalogpb::Caller* caller);
// Fails the call unless everybody may read its object, or list its bucket.
void IfPublic(Call& call, env::Task then);
// A read that only asks whether the caller may do the call's action.
catalogpb::Read QuestionOf(const Call& call);
// Runs `then`, mostly at once. But a stranger's write must not reach the disks or the log unless a
// policy may allow it. And the ACL public-read is taken only where it is true already.
void ScreenCall(Call& call, bool anonymous, env::Task then);

// Ends a long transfer whose caller loses the right to it.
class RightsWatch {
 public:
  using OnLost = absl::AnyInvocable<void(catalogpb::Outcome)>;

  RightsWatch(Call& call, OnLost on_lost);

 private:
  void AskLater();

  Call& call_;
  OnLost on_lost_;
  env::Timer timer_;
  Lifetime lifetime_;
};

// Offers GatewayOptions::initial_key to the store, until that has decided.
env::Routine<> AddInitialKey(GatewayContext& context);

}  // namespace cairn::s3
