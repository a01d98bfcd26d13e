// Survey: keeps a table with the space of everything in the cluster. The metrics and all callers share
// it, so neither its memory nor its work grows with their number.
#pragma once

#include <functional>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/operations/usage/buckets.h"
#include "src/services/frontend/service.h"

namespace cairn::usage {

// Use it on the first group's loop.
class Survey {
 public:
  // `report` gives that of the status. `on_table` runs after each survey.
  Survey(const frontend::Process& process, std::function<cairnpb::Report()> report,
         env::Task on_table);

  // Waits for a table whose survey began at most a second before this call.
  env::Routine<Status> Refresh(env::Time deadline);
  // Its rows are in no order, and lack the owners that follow from permissions.
  const UsageList& table() const { return table_; }

 private:
  env::Routine<Status> Pass(background::Job& job);
  void AddStores(UsageList* table) const;
  env::Routine<> AddFileSystems(UsageList* table);

  member::HostView& host_;
  router::EtcdFrontEnd& clients_;
  const std::function<cairnpb::Report()> report_;
  env::Task on_table_;
  BucketSurvey buckets_;
  UsageList table_;
  std::optional<env::Time> began_;  // the survey of that table
  background::Runner runner_;
  background::Job job_;
};

}  // namespace cairn::usage
