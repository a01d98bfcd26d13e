// A cluster's role among sites that share a repository (docs/internals/standby.md). The first group
// keeps it, and src/operations/sites/protocol decides how it changes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::apply {

inline constexpr std::string_view kSiteKey = "site";

// cairnpb::Site::Role has the same numbers.
enum class SiteRole : uint8_t {
  kActive,
  kStandby,
  kPromoting,
  kHandingOver,
  kHandedOver,
  kSuperseded
};

// How far an order has come.
enum class SitePhase : uint8_t {
  kNone,
  // Of a hand-over, while the cluster still takes writes:
  kCatchUp,      // it makes a backup, and waits for its standbys
  kPauseMounts,  // mounts stop their changes, and save them
  // Of a promotion or its rehearsal, once it has a candidate:
  kFetch,   // `files` gets the records and the bytes
  kStage,   // members say that they have their stores and the master key
  kVerify,  // only in a rehearsal: members read all of that again
  kClaim,   // only in a promotion: it takes the repository over
};

struct SiteBackup {
  friend bool operator==(const SiteBackup&, const SiteBackup&) = default;

  uint64_t number = 0;  // 0: none
  uint64_t run = 0;
  int64_t unix_seconds = 0;
  uint64_t every_seconds = 0;  // of the schedule that has made it
};
void Fields(auto& io, Is<SiteBackup> auto& v) {
  io(v.number, codec::Fixed(v.run), v.unix_seconds, v.every_seconds);
}

// The backup that a promotion will serve if it can, and what it must claim for that.
struct Candidate {
  friend bool operator==(const Candidate&, const Candidate&) = default;

  SiteBackup backup = {};
  uint64_t from = 0;       // the site that has the repository
  NodeId hand_over = {};   // the fence of its hand-over; 0: none is open
  bool planned = false;    // `backup` is that hand-over's
  uint64_t takeovers = 0;  // since `backup` was made, with this one
};
void Fields(auto& io, Is<Candidate> auto& v) {
  io(v.backup, codec::Fixed(v.from), v.hand_over, v.planned, v.takeovers);
}

// Why a member or a store does not get on.
struct Obstacle {
  friend bool operator==(const Obstacle&, const Obstacle&) = default;

  // The member cannot open the repository, or keep its stage. So another does the leader's part.
  bool unfit = false;
  std::string text = {};
  uint64_t repeats = 0;  // only the actor counts them; it may be trying again with success
};
void Fields(auto& io, Is<Obstacle> auto& v) { io(v.unfit, v.text, v.repeats); }

struct Rehearsal {
  friend bool operator==(const Rehearsal&, const Rehearsal&) = default;

  uint64_t bytes = 0;      // of objects and files that it has read
  uint64_t switch_ms = 0;  // an estimate for the restart of the members; 0: none has succeeded
};
void Fields(auto& io, Is<Rehearsal> auto& v) { io(v.bytes, v.switch_ms); }

// A command has the whole next record. It takes effect only on the record that its proposer has seen.
struct SiteRecord {
  friend bool operator==(const SiteRecord&, const SiteRecord&) = default;

  bool follows() const { return role == SiteRole::kStandby || role == SiteRole::kPromoting; }
  // An operator may be waiting for it.
  bool has_order() const {
    return order != 0 || cancels || role == SiteRole::kPromoting || (follows() && source == 0);
  }
  bool pauses_mounts() const {
    return phase == SitePhase::kPauseMounts || role == SiteRole::kHandingOver;
  }
  // The identity that the repository's marks about this fence have.
  uint64_t name() const { return known_as != 0 ? known_as : owner; }
  // The next record of a cluster that takes this role. It has a new fence, and forgets the rest.
  SiteRecord Become(SiteRole next) const;
  // The next record of a cluster that a recovery gives this identity. It has the same fence, and no
  // order goes on. FailedPrecondition: a promotion has taken the repository over, and must end.
  Result<SiteRecord> Recovered(uint64_t identity) const;
  static SiteRole RoleOf(NodeId fence);

  uint64_t number = 0;  // of changes so far
  uint64_t owner = 0;   // the cluster's identity; a restored copy of the record does not count
  SiteRole role = SiteRole::kActive;
  NodeId fence = {};  // the `member` of the alarm FENCED that all stores should have; 0: none
  // The last backup of a hand-over, or the one on which a promotion ends or has ended.
  SiteBackup backup = {};
  // The ids that have finished the present step: of groups in a hand-over, and else of members.
  std::vector<uint64_t> done = {};
  // The identity that has taken over from this one. In a promotion, it is the cluster's next.
  uint64_t successor = 0;

  // Of a hand-over:
  bool cancels = false;

  // Of a standby:
  uint64_t wanted_source = 0;  // the operator's choice; 0: the only other cluster of the repository
  uint64_t source = 0;         // it follows this identity and its successors; 0: not chosen yet
  bool replaces_data = false;  // it has had a source, so its own data may be gone

  // Of a promotion:
  bool only_planned = false;       // it ends without a takeover unless the source has handed over
  std::string wanted_backup = {};  // empty: the newest
  bool planned = false;
  uint64_t takeovers = 0;  // since `backup` was made, with this one
  bool is_final = false;   // it has taken over, and `backup` can no longer change
  std::string plan = {};   // never changes once it is set
  // After the switch: the former identity, until the object store has resumed.
  uint64_t settles = 0;

  // The rest came with format version 7. Of a hand-over, a promotion or a rehearsal:
  uint64_t order = 0;  // the number of the record with which it began
  SitePhase phase = SitePhase::kNone;
  bool revocable = false;  // no other site can know of it yet, so `resume` needs no repository
  bool rehearses = false;
  Candidate candidate = {};
  bool chose_again = false;       // because the followed site had made newer backups
  std::vector<NodeId> away = {};  // members that get no store which the others can hold
  uint64_t master_key = 0;        // that the candidate's bytes need
  std::string lacks = {};         // a forced promotion goes on without this
  std::string refusal = {};       // why the last promotion or rehearsal has given up
  Rehearsal rehearsal = {};
  std::map<uint64_t, Obstacle> obstacles = {};  // by member, or by group

  // Of a standby:
  bool checks_locks = false;               // locked objects of its own would be lost
  std::vector<uint64_t> passed_over = {};  // other clusters that the operator knows of

  // After `cairn recover`:
  std::vector<uint64_t> formers = {};  // earlier identities; a takeover of one stops this cluster
  uint64_t known_as = 0;               // 0: as `owner`
};
void Fields(auto& io, Is<SiteRecord> auto& v) {
  io(v.number, codec::Fixed(v.owner), v.role, v.fence, v.backup, v.done, codec::Fixed(v.successor),
     v.cancels, codec::Fixed(v.wanted_source), codec::Fixed(v.source), v.replaces_data,
     v.only_planned, v.wanted_backup, v.planned, v.takeovers, v.is_final, v.plan,
     codec::Fixed(v.settles));
  io.Tail(true, v.order, v.phase, v.revocable, v.rehearses, v.candidate, v.chose_again, v.away,
          v.master_key, v.lacks, v.refusal, v.rehearsal, v.obstacles, v.checks_locks, v.passed_over,
          v.formers, v.known_as);
  io.Check(v.role <= SiteRole::kSuperseded && v.phase <= SitePhase::kClaim);
  io.SkipRest();
}

// `identity` is the cluster's. Without a record of its own, it is active.
SiteRecord ReadSite(const mvcc::Store& first, uint64_t identity);
// Its error is Aborted if the record has changed since it was `next.number - 1`.
std::string SiteCommand(const SiteRecord& next);

}  // namespace cairn::apply
