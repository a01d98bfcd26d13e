// HostedPlanner: puts the planner on a member. Use it on the loop of the store `files`. A member
// takes part in jobs with these three, also in the simulator:
//
//     jobs::AddToStoreKind(host_options);               // after objects::AddStoreKind
//     gateway_options.own_paths = {jobs::ApiPath({})};  // api/api.h
//     jobs::HostedPlanner planner(host, {});
#pragma once

#include <memory>
#include <optional>

#include "src/base/types.h"
#include "src/cluster/member/service_store.h"
#include "src/services/jobs/planner/options.h"

namespace cairn::member {
struct HostOptions;
}

namespace cairn::jobs {

class Planner;

// Lets the store `files` apply the commands of jobs. Every member needs this.
void AddToStoreKind(member::HostOptions& options);

class HostedPlanner {
 public:
  // `host` must outlive this object, but no further turn.
  HostedPlanner(member::HostView& host, const PlannerOptions& options);
  ~HostedPlanner();

  // Null unless this member leads the store `files`. Valid in this turn.
  const Planner* planner() const;
  Term term() const;  // in which that planner leads

 private:
  class Copy;

  std::unique_ptr<Copy> copy_;  // while this member's copy is open
  std::optional<member::ServiceStore> store_;
};

}  // namespace cairn::jobs
