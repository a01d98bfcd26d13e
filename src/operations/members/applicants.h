// Applicants: gives processes without data their place in the cluster, on a member with
// --initial-cluster-state=auto (docs/operating/changing-members.md#members-that-look-after-themselves).
//
// An applicant has no login. It has passed the TLS of the peer port, so it could pose as any member
// anyway. The checks here are against mistakes:
//
//   - It must have this member's --initial-cluster-token, and mean this cluster's id.
//   - It replaces only a member with its own name and peer URLs, and only if the process at that
//     address says that it has no data.
//   - No store may depend on the old member, whose disk may yet turn up.
//
// An applicant asks several times a second, and gets the outcome of the last attempt for it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/cluster/membership/introduction.h"
#include "src/net/transport/introduction_client.h"
#include "src/operations/members/member_changes.h"

namespace cairn::members {

class Applicants {
 public:
  // `peers` has the network of the peer ports. Both references outlive it.
  Applicants(env::Env peers, member::Host& host, MemberChanges& changes, const std::string& token);
  Applicants(const Applicants&) = delete;
  Applicants& operator=(const Applicants&) = delete;
  ~Applicants();

 private:
  struct Case {
    membership::Offer offer;
    env::Time next_attempt;  // Never while one runs
  };

  membership::Offer OnApplicant(const transport::Applicant& applicant);
  env::Routine<> Attempt(transport::Applicant applicant);
  env::Routine<Result<NodeId>> Place(const transport::Applicant& applicant);
  Status MayReplace(const membership::Cluster& cluster, const membership::Member& old,
                    const std::string& name) const;
  env::Routine<bool> IsVacant(const std::vector<std::string>& peer_urls);

  const env::Env peers_;
  member::Host& host_;
  MemberChanges& changes_;
  const uint64_t token_;
  std::map<uint64_t, Case> cases_;  // by nonce
  env::RoutineSet<uint64_t> attempts_;
};

}  // namespace cairn::members
