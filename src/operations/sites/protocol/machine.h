// The decisions of a site (docs/internals/standby.md). They have no clock, thread or I/O.
//
// Each member makes *passes*. A pass begins with a view of the site's record, and no findings. Decide
// names a task, the member does it and notes what it has found, and Decide names the next. So any
// member can go on after any crash.
//
// The view may be old, and several members may act at once. That is safe, because each change of the
// record names the one before it, and because the record has each claim before anybody makes it.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/apply/site.h"

namespace cairn::standby {

// The first group, as far as this member has applied its log.
struct SiteView {
  apply::SiteRecord site;
  NodeId self, leader;
  std::map<NodeId, std::string> members;  // that vote and hold data, with their names
  size_t voters = 0;                      // with a witness
  bool changes_voters = false;
  std::vector<NodeId> unreached;
  std::map<GroupId, std::string> groups;  // only in a hand-over; with the names of their stores
  bool has_plan = false;                  // this member can switch without the others
  bool has_waited = false;  // the record has had this role, phase and plan for some seconds
};

// Each may be repeated. The arguments are in the view's record, or in Step::backup.
enum class Task : uint8_t {
  kRest,    // the pass is over
  kChange,  // proposes Step::record, and ends the pass
  kOpen,    // the repository, with its key
  kProveTarget,
  // The site that serves:
  kCatchUp,   // makes a backup, and waits for the standbys that follow
  kSaveLast,  // finds `last_backup`
  kAnnounce,
  kCancelHandOver,  // finds `verdict`
  kSettle,          // resumes the object store after a promotion
  // A standby:
  kReadSwitch,    // finds `switch_to`
  kChooseSource,  // finds `source`
  kCheckLocks,
  kSurvey,  // finds `offer`
  kStage,   // this member's stores; finds `stores`
  kFeed,    // the records of `files`; finds `master_key`
  kFetch,   // their bytes
  kCheckKey,
  kNoteApplied,
  kVerifyStage,
  kVerifyBytes,   // finds `rehearsal`
  kTakeHandOver,  // finds `verdict`
  kTakeOver,      // finds `successor`
  kMakePlan,      // seals `files`; finds `plan`
  kPrepare,       // stores the plan; finds `stores`
  kOrderSwitch,
  kSwitch,  // restarts this member under Step::identity
  kEnd
};

enum class Verdict : uint8_t { kTaken = 1, kCancelled = 2 };

// Another cluster whose backups are newer than the followed site's.
struct Rival {
  uint64_t identity = 0;  // 0: no cluster has newer backups
  uint64_t backup = 0;
};
// Tells the operator how to choose.
std::string ChoiceOf(const Rival& rival, uint64_t source);

struct Offer {
  // The wanted backup, or else that of an open hand-over, or else the newest.
  apply::Candidate candidate;
  Rival rival;
};

struct PlacedStore {
  std::string name;
  std::vector<NodeId> holders;
};

struct Findings {
  void Note(Task task, Status outcome) { outcomes[static_cast<size_t>(task)] = std::move(outcome); }

  // Aborted and Cancelled only mean "not now".
  std::array<std::optional<Status>, static_cast<size_t>(Task::kEnd)> outcomes;
  apply::SiteBackup last_backup;
  Verdict verdict = Verdict::kCancelled;
  uint64_t switch_to = 0, source = 0, master_key = 0, successor = 0;
  Offer offer;
  std::vector<PlacedStore> stores;  // without the default one, which all members hold
  apply::Rehearsal rehearsal;
  std::string plan;
};

struct Step {
  Task task = Task::kRest;
  apply::SiteBackup backup = {};
  uint64_t identity = 0;
  apply::SiteRecord record = {};
  Status outcome = {};  // of the pass, if this step ends it
};

Step Decide(const SiteView& view, const Findings& found);

// The member that does what only one needs to do. That is the leader, unless it is unfit.
NodeId ActorOf(const SiteView& view);
// Why the present order does not get on. Empty: it may only need time.
std::string ObstacleOf(const SiteView& view);

// Beside its passes, each member looks for a takeover of these identities.
std::vector<uint64_t> IdentitiesToWatch(const SiteView& view);
// The next record, once `successor` has taken over from one of them.
apply::SiteRecord Superseded(const apply::SiteRecord& site, uint64_t identity, uint64_t successor);

}  // namespace cairn::standby
