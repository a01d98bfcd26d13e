#include "src/operations/setup/join_plan.h"

#include "src/base/invalid.h"

namespace cairn::setup {
namespace {

Status LeaveFirst(const std::string& why) { return Invalid(why + "; run `cairn leave` first"); }

Status CheckSameCluster(const std::string& file, const std::optional<std::string>& found,
                        const std::optional<std::string>& fingerprint) {
  return !found || found == fingerprint ? OkStatus() : LeaveFirst(file + " is of another cluster");
}

// Refuses settings that are not from `cairn init` or `cairn join`, or whose keys are gone.
Status CheckOrigin(const PartFiles& part) {
  if (part.has_certificates || (!part.finished && !part.has_token)) return OkStatus();
  return Invalid((part.finished ? part.layout.config_file() : part.layout.token_file()) +
                 " is from another installation; remove it if that is gone for good");
}

Result<JoinPlan> PlanParts(const JoinFacts& facts) {
  if (facts.is_leaving)
    return Invalid("`cairn leave` was interrupted on this machine; run it again first");
  if (Status s = CheckOrigin(facts.part); !s.ok()) return s;
  if (!facts.part.layout.is_member()) return JoinPlan();
  if (facts.part.finished) return JoinPlan{.only_starts = true};
  if (!facts.wants_worker) return JoinPlan();
  if (!facts.has_bubblewrap) return JoinPlan{.misses_bubblewrap = true};
  if (Status s = CheckOrigin(facts.worker); !s.ok()) return s;
  return JoinPlan{.adds_worker = true};
}

Status CheckStillMember(const JoinFacts& facts) {
  if (!facts.identity || !facts.identity->removed) return OkStatus();
  return LeaveFirst("this member was removed from its cluster");
}

Status CheckMemberFor(const JoinFacts& facts, const pki::JoinToken& token) {
  const PartFiles& member = facts.part;
  if (member.finished) {
    // Old members that were started again could form a second cluster, which clients would trust too.
    const bool same = facts.identity
                          ? facts.identity->cluster.value == token.cluster
                          : member.authorities.value_or(token.fingerprint) == token.fingerprint;
    if (same) return CheckStillMember(facts);
    return LeaveFirst(
        "this machine's member is of another cluster, or from before a restore or a recovery");
  }
  Status trusted =
      CheckSameCluster(member.layout.EtcFile("ca.pem"), facts.trusted, token.fingerprint);
  if (!trusted.ok() || !facts.has_member_data) return trusted;
  return LeaveFirst(member.layout.data_dir() + " has the data of an earlier member");
}

// It may have missed a replacement of the CAs. A restore changes the id, but keeps the CAs.
Status CheckNodeFor(const PartFiles& node, const pki::JoinToken& token) {
  if (node.cluster_of_token == token.cluster) return OkStatus();
  return CheckSameCluster(node.layout.pki_dir() + "/ca.pem", node.authorities, token.fingerprint);
}

}  // namespace

Result<JoinPlan> PlanInit(const JoinFacts& facts) {
  Result<JoinPlan> plan = PlanParts(facts);
  if (!plan.ok()) return plan;
  if (plan->only_starts) {
    if (Status s = CheckStillMember(facts); !s.ok()) return s;
    return plan;
  }
  const PartFiles& member = facts.part;
  // The other members would not trust new authorities.
  if (facts.identity && !facts.identity->alone() && !member.authorities) {
    return Invalid(
        member.layout.data_dir() +
        " is of a cluster with other members. Move it away, or see docs/operating/recovery.md");
  }
  const Status trusted =
      CheckSameCluster(member.layout.EtcFile("ca.pem"), facts.trusted, member.authorities);
  if (!trusted.ok()) return trusted;
  plan->is_new_cluster = !facts.identity || facts.marked_as_new;
  if (facts.identity) plan->kept_member = facts.identity->self;
  return plan;
}

Result<JoinPlan> PlanJoin(const JoinFacts& facts, const pki::JoinToken& token) {
  Result<JoinPlan> plan = PlanParts(facts);
  if (!plan.ok()) return plan;
  const Status fits = facts.part.layout.is_member() ? CheckMemberFor(facts, token)
                                                    : CheckNodeFor(facts.part, token);
  if (!fits.ok()) return fits;
  return plan;
}

// A restored cluster keeps the settings that it had, because compaction would drop its history.
std::vector<frontend::SettingsChange> FirstSettings(const JoinPlan& plan, uint64_t disk_bytes,
                                                    const std::string& lifetime) {
  std::vector<frontend::SettingsChange> changes;
  if (plan.is_new_cluster) changes.push_back(frontend::LastingSettings(disk_bytes));
  if (!lifetime.empty()) changes.push_back({.values = {{"certificate-lifetime", lifetime}}});
  return changes;
}

}  // namespace cairn::setup
