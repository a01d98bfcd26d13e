// Submitter: a user who runs one job after the other, through the gateways. It repeats each request
// until it has an answer. Destroy it only with its process.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "sim/counts.h"
#include "sim/jobs/plan.h"
#include "sim/objects/caller.h"
#include "sim/options.h"

namespace cairn::sim::batch {

// Half of the submitters have this account, so that there are shares to keep.
inline constexpr std::string_view kOtherKey = "OTHERACCOUNTSKEY0000", kOtherBucket = "other";

// Shared by the submitters and the workers of a run.
struct Shared {
  const RunOptions& options;
  Violations& violations;
  Counts& counts;
  const jobs::Buffers buffers;
  std::deque<Plan> plans = {};  // by number
};

class Submitter {
 public:
  Submitter(env::sim::Process& process, Shared& shared, bool other_account)
      : process_(process),
        shared_(shared),
        bucket_(other_account ? kOtherBucket : bucket::kBucket),
        caller_(process, other_account ? kOtherKey : bucket::kAccessKey) {}

  void Next();
  // It finishes the job that it has begun.
  void Stop() { stopping_ = true; }
  bool idle() const { return plan_ == nullptr; }
  std::string Describe() const;

 private:
  using Then = std::function<void()>;
  using OnJob = std::function<void(const jobspb::JobInfo&)>;
  using OnNames = std::function<void(const std::vector<std::string>&)>;

  Random& random() { return process_.random(); }
  // `take` returns false to have the request repeated.
  void Insist(const s3::ClientRequest& request, const std::string& body,
              const std::function<bool(const s3::ClientAnswer&)>& take);
  void CallJobs(const s3::ClientRequest& request, const std::string& body, const OnJob& then);
  // An object without bytes is deleted if `deletes` is set.
  void WriteAll(Files objects, bool deletes, const Then& then);
  Files Inputs() const;
  std::string PathOfKey(const std::string& key) const {
    return "/" + std::string(bucket_) + "/" + key;
  }
  void List(const OnNames& then);

  void Submit();
  void Watch();
  void Collect(std::vector<std::string> names);
  void CheckOutput();

  env::sim::Process& process_;
  Shared& shared_;
  const std::string_view bucket_;
  bucket::Caller caller_;
  size_t member_ = 0;
  bool stopping_ = false;
  std::string last_answer_;

  const Plan* plan_ = nullptr;
  jobspb::JobInfo info_;
  std::vector<std::string> seen_;  // in the output folder, while the job seemed to run
  Files output_;
};

}  // namespace cairn::sim::batch
