#include "src/cluster/monitor/diagnosis.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/base/fixed_words.h"
#include "src/base/text.h"
#include "src/cluster/monitor/finding.h"
#include "src/cluster/monitor/objects.h"
#include "src/cluster/monitor/risks.h"
#include "src/cluster/monitor/site.h"
#include "src/cluster/monitor/store_ports.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

class Causes {
 public:
  explicit Causes(const cairnpb::Report& report) : report_(report) {}

  std::string Of(const std::string& code) const {
    if (code == "store_degraded") return OfStores(cairnpb::Store::DEGRADED);
    if (code == "objects_disk_away") return OfDisks(Disk::AWAY);
    if (code == "objects_disk_lost") return OfDisks(Disk::LOST);
    if (code == "store_no_leader") return OfStores(cairnpb::Store::NO_LEADER);
    if (code == "one_copy" && Has("member_down")) return "member_down";
    if (code == "requests_fail" && Has("no_majority")) return "no_majority";
    if (code == "objects_lack_copies" || code == "objects_counting" ||
        code == "objects_share_machines") {
      for (const char* disks : {"objects_disk_away", "objects_disk_lost"}) {
        if (Has(disks)) return Of(disks).empty() ? disks : Of(disks);
      }
    }
    return "";
  }

 private:
  using Copy = cairnpb::Store::Copy;
  using Disk = cairnpb::Objects::Disk;

  bool Has(const char* code) const {
    return std::ranges::count(report_.problems(), code, &cairnpb::Problem::code) > 0;
  }
  // False: the member is not to blame.
  bool Blame(const std::string& name, std::string* cause) const {
    const auto member = std::ranges::find(report_.members(), name, &cairnpb::Member::name);
    if (member == report_.members().end()) return false;
    *cause = member->state() == cairnpb::Member::DOWN        ? "member_down"
             : member->state() == cairnpb::Member::STOPPED   ? "member_stopped"
             : member->state() == cairnpb::Member::UNSTARTED ? "member_unstarted"
                                                             : "";
    return !cause->empty();
  }
  bool BlameCopies(const cairnpb::Store& store, std::string* cause) const {
    const auto explained = [&](const Copy& copy) {
      const bool works = copy.state() == Copy::LEADER || copy.state() == Copy::FOLLOWER ||
                         copy.state() == Copy::WITNESS || copy.state() == Copy::LEAVING;
      return works || Blame(copy.member(), cause);
    };
    return std::ranges::all_of(store.copies(), explained) &&
           std::ranges::all_of(store.shards(),
                               [&](const auto& shard) { return BlameCopies(shard, cause); });
  }
  std::string OfStores(cairnpb::Store::State state) const {
    std::string cause;
    for (const cairnpb::Store& store : report_.stores()) {
      if (store.state() != state) continue;
      cause.clear();
      if (!BlameCopies(store, &cause) || cause.empty()) return "";
    }
    return cause;
  }
  std::string OfDisks(Disk::State state) const {
    std::string cause;
    for (const Disk& disk : report_.objects().disks()) {
      if (disk.state() == state && !Blame(disk.member(), &cause)) return "";
    }
    return cause;
  }

  const cairnpb::Report& report_;
};

// One cause is one warning. Its effects stay in the report, because programs rely on their codes.
// Sets Problem::cause where another problem of the report explains all of it.
void FindCauses(cairnpb::Report* report) {
  for (cairnpb::Problem& problem : *report->mutable_problems())
    problem.set_cause(Causes(*report).Of(problem.code()));
}

using cairnpb::Event;
using cairnpb::Member;
using cairnpb::Problem;
using cairnpb::Report;
using Names = std::vector<std::string>;

constexpr float kSlowSyncMs = 100;
constexpr int64_t kRecentMinutes = 10;

std::string Because(const Member& member) {
  return member.reason().empty() ? "." : " (" + member.reason() + ").";
}

bool Votes(const Member& member) {
  return member.role() != Member::LEARNER && member.role() != Member::JOINING;
}

bool IsAway(const Member& member) {
  return member.state() == Member::DOWN || member.state() == Member::UNSTARTED;
}

Finding NoMajority(const Report& report) {
  Names away;
  for (const Member& member : report.members()) {
    if (Votes(member) && (IsAway(member) || member.state() == Member::STOPPED)) {
      away.push_back(member.name());
    }
  }
  const std::string first =
      away.empty() ? "Members without a vote need a leader to admit them. If none appears"
                   : "Bring back " + Listed(away) +
                         ". If only the network is broken, the other side may still serve: ask "
                         "there. Only if a majority is gone for good";
  return {Problem::CRITICAL, "no_majority",
          "There is no majority: " + report.seen_from() + " finds " +
              Grouped(report.working_voters()) + " of " +
              Counted(report.voters(), "voter", "voters") + " working.",
          first + ", use cairn recover.", "docs/operating/recovery.md"};
}

void CheckLeader(const Report& report, Findings& found) {
  if (!report.has_majority()) {
    found.push_back(NoMajority(report));
  } else if (!report.has_leader()) {
    found.push_back({Problem::CRITICAL, "no_leader", "A majority runs, but it has no leader.",
                     "An election takes a few seconds. If this lasts, look for slow disks, lost "
                     "connections and damage in the members' logs.",
                     "docs/internals/leadership.md"});
  } else if (report.stalled()) {
    found.push_back({Problem::CRITICAL, "stalled",
                     report.leader() + " leads, but its writes are not committed.",
                     "Check the disks of the voters, and the network between them.",
                     "docs/internals/leadership.md#leaders-that-are-not-fit"});
  }
  const uint64_t elections = std::ranges::count_if(report.events(), [&](const Event& event) {
    return event.kind() == Event::LEADER &&
           report.time_ms() - event.time_ms() < kRecentMinutes * 60'000;
  });
  // The first leader and a rolling restart explain this many.
  if (elections > report.voters() + 1) {
    found.push_back({Problem::NOTE, "many_elections",
                     "There were " + Grouped(elections) + " elections within " +
                         Grouped(kRecentMinutes) + " minutes.",
                     "Unless you caused them, check disks, CPUs and network, or raise "
                     "--election-timeout.",
                     "docs/internals/leadership.md"});
  }
}

void CheckCopies(const Report& report, Findings& found) {
  if (report.data_copies() == 1) {
    found.push_back({Problem::WARNING, "one_copy",
                     "New writes have only one copy. The other one is away or behind.",
                     "Bring it back or let it catch up. Do not stop the leader meanwhile.",
                     "docs/operating/witness.md#one-copy"});
  }
  if (report.has_leader() || !report.has_majority()) return;
  const Member* best = nullptr;
  bool witness = false;
  for (const Member& member : report.members()) {
    if (IsAway(member) || !Votes(member)) continue;
    witness = witness || member.role() == Member::WITNESS;
    if (member.has_lag() && (best == nullptr || member.lag() < best->lag())) best = &member;
  }
  if (!witness || best == nullptr || best->lag() == 0) return;
  found.push_back(
      {Problem::CRITICAL, "copy_out_of_date",
       best->name() + " is " + Counted(best->lag(), "entry", "entries") +
           " behind what the witness knows.",
       "If this lasts, bring back the member that ran last. Only if it is gone for good, "
       "use cairn recover.",
       "docs/operating/witness.md#what-happens-when-something-fails"});
}

void CheckAlarms(const Report& report, Findings& found) {
  std::map<std::string, Names> by_type;
  for (const cairnpb::Alarm& alarm : report.alarms())
    by_type[alarm.type()].push_back(alarm.member());
  for (const auto& [type, members] : by_type) {
    const std::string raised = "The alarm " + type + " is raised for " + Listed(members) + ".";
    if (type == "NOSPACE") {
      found.push_back(
          {Problem::CRITICAL, "no_space",
           raised + " Puts and new leases fail; reads and deletes work.",
           "Delete keys and compact, or raise the setting quota-backend-bytes. Then run:",
           "docs/operating/capacity.md#make-room", "cairn store disarm default"});
    } else if (type == "CORRUPT") {
      found.push_back({Problem::CRITICAL, "corrupt", raised + " The members' states differ.",
                       "Decide which member is right, make it the leader, and replace the others. "
                       "Disarm the alarm only after that.",
                       "docs/operating/repair.md#the-alarm-corrupt"});
    } else {
      found.push_back({Problem::WARNING, "alarm", raised + " It makes /health fail.",
                       "A client has raised it. To end all alarms, run:", "",
                       "cairn store disarm default"});
    }
  }
}

Finding Away(const Report& report, const Member& member) {
  const bool down = member.state() == Member::DOWN;
  Finding finding{Problem::WARNING, down ? "member_down" : "member_unstarted",
                  down
                      ? report.seen_from() + " has not reached " + member.name() + " for " +
                            Span(member.unreached_seconds()) + Because(member)
                      : "The member " + member.name() + " has not taken part yet" + Because(member),
                  "Start the member, or check its machine and the network."};
  const Reason reason = ReasonIn(member.reason());
  if (reason == Reason::kDifferentClusters) {
    finding.advice = "Delete nothing yet: either side may have the only copy of your data.";
    finding.page = "docs/operating/repair.md#members-of-different-clusters";
    return finding;
  }
  const bool empty = down && reason == Reason::kPeerHasNoData;
  if (empty) finding.advice = "Mount its disk.";
  if (!report.has_majority()) return finding;  // the members cannot be changed
  if (empty) {
    finding.advice += " If its data is gone for good, run:";
    finding.command = "cairn member replace " + member.id();
    finding.page = "docs/operating/changing-members.md#replace-a-member";
  } else if (down) {
    finding.advice += " If it is gone for good, replace it.";
    finding.page = "docs/operating/changing-members.md#replace-a-member";
  } else {
    finding.advice += " If it was added by mistake, run:";
    finding.command = "cairn member rm " + member.id();
    finding.page = "docs/operating/changing-members.md#add-a-member";
  }
  return finding;
}

void CheckState(const Report& report, const Member& member, Findings& found) {
  const auto warn = [&](const char* code, const std::string& what, const char* advice,
                        const char* page) {
    found.push_back({Problem::WARNING, code, member.name() + what, advice, page});
  };
  switch (member.state()) {
    case Member::DOWN:
    case Member::UNSTARTED:
      return found.push_back(Away(report, member));
    case Member::STOPPED:
      return warn("member_stopped", " has stopped serving" + Because(member),
                  "Read the end of its log. If its disk is full or has failed, repair that. The "
                  "member then returns by itself.",
                  "docs/operating/operations.md#when-a-disk-fails-or-is-full");
    case Member::DAMAGED:
      return warn("member_damaged", " has damaged data" + Because(member),
                  "Leave it running and delete nothing. It repairs itself from the others.",
                  "docs/operating/repair.md");
    case Member::NO_VOTE:
      return warn("member_without_vote", " is new or has lost its log, and may not vote yet.",
                  "Wait until a leader has admitted it. Stop no other member meanwhile.",
                  "docs/operating/repair.md");
    case Member::LEADERLESS:
      return warn("member_leaderless", " knows no leader, so its clients cannot write.",
                  "If this lasts, check its connection to the leader.", "");
    case Member::BEHIND:
      return warn("member_behind",
                  member.has_lag() ? " is " + Counted(member.lag(), "entry", "entries") + " behind."
                                   : " is behind.",
                  "It catches up by itself. If its lag does not fall, check its disk and network.",
                  "docs/internals/snapshots.md");
    case Member::CONNECTING:
      return warn("member_connecting", " has just connected, and its state is not known yet.",
                  "Ask again in a second.", "");
    default:
      return;
  }
}

void CheckMember(const Report& report, const Member& member, Findings& found) {
  CheckState(report, member, found);
  if (!member.cannot_reach().empty()) {
    found.push_back({Problem::WARNING, "broken_link",
                     member.name() + " cannot reach " +
                         Listed({member.cannot_reach().begin(), member.cannot_reach().end()}) +
                         ", although others can.",
                     "Check firewalls, peer URLs, certificates, the MTU and packet loss. Its log "
                     "has the error."});
  }
  if (member.sync_ms() >= kSlowSyncMs) {
    found.push_back(
        {Problem::WARNING, "slow_disk",
         "The disk of " + member.name() + " takes " + Rounded(member.sync_ms()) + " ms for a sync.",
         "Find what else uses the disk, or give the log its own with --wal-dir.",
         "docs/operating/operations.md#a-directory-for-the-log"});
  }
  if (member.role() == Member::LEARNER && member.state() == Member::OK && report.has_leader()) {
    found.push_back({Problem::NOTE, "learner_ready",
                     "The learner " + member.name() + " has caught up.",
                     "If it should vote, run:", "", "cairn member promote " + member.id()});
  }
}

void CheckVersions(const Report& report, Findings& found) {
  std::map<std::string, Names> by_version;
  for (const Member& member : report.members()) {
    if (member.older()) by_version["an older one that reports no details"].push_back(member.name());
    if (member.has_version()) by_version[member.version()].push_back(member.name());
  }
  if (by_version.size() < 2) return;
  Names groups;
  for (const auto& [version, names] : by_version)
    groups.push_back(version + " on " + Listed(names));
  found.push_back(
      {Problem::NOTE, "mixed_versions", "The versions differ: " + Join(groups, "; ") + ".",
       "Finish the upgrade, one member after another.", "docs/operating/versions.md#upgrading"});
}

// These are only warnings, because the cluster and its other stores go on.
void CheckStores(const Report& report, Findings& found) {
  using cairnpb::Store;
  const auto warn = [&](const char* code, const std::string& what, const char* advice,
                        auto applies) {
    Names names;
    for (const Store& store : report.stores()) {
      if (applies(store)) names.push_back(store.name());
    }
    if (names.empty()) return;
    found.push_back({Problem::WARNING, code, TheStoresHave(names) + " " + what,
                     std::string(advice) + " For details, run:", "docs/operating/stores.md",
                     "cairn store status " + names.front()});
  };
  warn("store_no_leader", "no leader, so writes fail there.",
       "An election takes a few seconds, and needs a majority of the replicas.",
       [](const Store& store) { return store.state() == Store::NO_LEADER; });
  warn("store_alarm", "an alarm.", "Remove its cause, and disarm it in that store.",
       [](const Store& store) { return !store.alarms().empty(); });
  warn("store_degraded", "a copy that does not work.",
       "If this lasts, repair that member or move the store.",
       [](const Store& store) { return store.state() == Store::DEGRADED; });
}

void CheckRisks(const Report& report, const Risks& of_cluster, Findings& found) {
  for (const Member& member : report.members()) {
    for (Risk& risk : RisksOfMachine(member.name(), member.machine(), report.time_ms()))
      found.push_back(std::move(risk.finding));
  }
  for (const Risk& risk : of_cluster) found.push_back(risk.finding);
}

void Add(const Finding& finding, Report* report) {
  Problem* problem = report->add_problems();
  problem->set_severity(finding.severity);
  problem->set_code(finding.code);
  problem->set_what(finding.what);
  problem->set_advice(finding.advice);
  problem->set_command(finding.command);
  problem->set_page(finding.page);
  auto& problems = *report->mutable_problems();
  for (int i = problems.size() - 1; i > 0 && problems[i - 1].severity() < finding.severity; --i) {
    problems.SwapElements(i - 1, i);
  }
  if (problems[0].severity() == Problem::WARNING) report->set_health(Report::DEGRADED);
  if (problems[0].severity() == Problem::CRITICAL) report->set_health(Report::FAILING);
}

std::string Summary(const Report& report) {
  if (!report.has_leader() || report.stalled()) return "Writes and linearizable reads fail.";
  if (report.has_site()) return "The cluster takes no writes: it is " + SiteLine(report) + ".";
  if (report.health() == Report::FAILING) return "An alarm stops writes.";
  if (report.voters() == 1) return "The cluster serves. It depends on its only voter.";
  if (report.data_copies() == 1) return "The cluster serves, but has only one copy of new writes.";
  const uint32_t needed = report.voters() / 2 + 1;
  if (report.working_voters() <= needed) return "The cluster serves, but cannot spare a voter.";
  return "The cluster serves, and can spare " + Grouped(report.working_voters() - needed) +
         " of its " + Grouped(report.working_voters()) + " working voters.";
}

}  // namespace

void Diagnose(const Risks& risks, Report* report) {
  Findings found;
  CheckLeader(*report, found);
  CheckCopies(*report, found);
  CheckAlarms(*report, found);
  for (const Member& member : report->members()) CheckMember(*report, member, found);
  CheckStores(*report, found);
  CheckStorePorts(*report, found);
  CheckObjects(*report, found);
  CheckVersions(*report, found);
  CheckRisks(*report, risks, found);
  CheckSite(*report, found);
  report->set_health(Report::HEALTHY);
  for (const Finding& finding : found) Add(finding, report);
  FindCauses(report);
  report->set_summary(Summary(*report));
}

void WarnOfOtherCluster(const std::string& endpoint, const std::string& cluster_id,
                        Report* report) {
  Add({Problem::WARNING, "other_cluster",
       endpoint + " belongs to another cluster, " + cluster_id + ", with other data.",
       "Correct the list of endpoints. If it should be a member of this cluster, add it anew.",
       "docs/operating/changing-members.md#it-has-begun-a-cluster-of-its-own-by-mistake"},
      report);
}

}  // namespace cairn::monitor
