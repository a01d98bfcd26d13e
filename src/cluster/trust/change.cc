#include "src/cluster/trust/change.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/membership/removed.h"
#include "src/cluster/trust/logins.h"

namespace cairn::trust {
namespace {

// TLS judges a certificate by the clock of its own machine, which may be late.
constexpr int64_t kKeptAfterExpirySeconds = 86'400;

Status Refusal(std::string why) { return {StatusCode::kPermissionDenied, std::move(why)}; }
Status NotNow(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }
Status NoSuchInvitation() {
  return Refusal("the token has expired, was ended, or is unknown; `cairn invite` makes another");
}
Status InvitationUsed() {
  return Refusal("another machine has used the token; `cairn invite` makes another");
}

bool MayInvite(const auth::Directory& users, const std::string& name) {
  if (name.empty()) return !users.enabled();
  const auth::User* const user = users.FindUser(name);
  return user != nullptr && user->HasRole(auth::kRoot);
}

void EndWithUsers(Record& record, const auth::Directory& users) {
  std::erase_if(record.invitations,
                [&](const auto& entry) { return !MayInvite(users, entry.second.maker); });
  for (auto& [key, certificate] : record.certificates) {
    if (users.FindUser(certificate.user) == nullptr) certificate.revoked = true;
  }
}

// Machines act on a new edition only if this has changed.
std::string GistOf(const Record& record) {
  const Bulletin bulletin = BulletinOf(record);
  std::string gist = codec::Encode(bulletin.cluster, bulletin.revoked, bulletin.peer_revoked,
                                   bulletin.peer_kept(), record.generation, record.phase());
  if (record.only_recorded) gist += codec::Encode(ClientsOf(record), PeersOf(record));
  return gist;
}

class Rules {
 public:
  Rules(Record& record, const Command& command, const Facts& facts)
      : record_(record), command_(command), facts_(facts) {}

  void EndOutdated() {
    // Invitations that were used or ended may have come back, and the CAs on the disks may be others.
    if (std::exchange(record_.cluster, command_.cluster) != command_.cluster) {
      record_.invitations.clear();
      record_.replacement.reset();
      record_.published.clear();
      record_.leaving.clear();
      record_.replacement_due = false;
    }
    EndWithUsers(record_, facts_.users);
    RetireMembers();
    AddUnrecorded();
    const auto left = [this](NodeId id) { return !facts_.cluster.Find(id); };
    std::erase_if(record_.published, left);
    std::erase_if(record_.invitations, [&](const auto& entry) {
      const Invitation& each = entry.second;
      return std::ranges::any_of(each.origins, left) ||
             each.made + each.seconds <= command_.reached;
    });
    std::erase_if(record_.certificates, [this](const auto& entry) {
      return entry.second.until + kKeptAfterExpirySeconds <= command_.reached;
    });
    std::erase_if(record_.logins,
                  [this](const std::string& key) { return !record_.certificates.contains(key); });
  }

  Status operator()(const Tidy&) { return OkStatus(); }

  Status operator()(const Invite& invite) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    if (record_.phase() != Phase::kSettled)
      return NotNow("no machine can join while the CAs are being replaced; see `cairn ca status`");
    if (record_.invitations.size() >= kMostInvitations)
      return NotNow("there are too many join tokens; end some with `cairn invite rm`");
    Invitation invitation = invite.invitation;
    invitation.maker = command_.caller.name;
    record_.invitations.try_emplace(invite.hash, std::move(invitation));
    return OkStatus();
  }

  Status operator()(const EndInvitation& end) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    record_.invitations.erase(end.hash);
    return OkStatus();
  }

  Status operator()(const Claim& claim) {
    if (Status s = MayClaim(record_, claim); !s.ok()) return s;
    Invitation* const invitation = FindInvitation(claim.hash);
    invitation->claimant = claim.claimant;
    invitation->used_by = claim.name;
    return OkStatus();
  }

  Status operator()(const AdmitMember& admit) {
    Invitation* const invitation = FindInvitation(admit.hash);
    if (invitation == nullptr || invitation->claimant.empty()) return NoSuchInvitation();
    if (invitation->member != kNobody && invitation->member != admit.member.id)
      return InvitationUsed();
    invitation->member = admit.member.id;
    return (*this)(Publish{admit.member});
  }

  Status operator()(const AdmitNode& admit) {
    Invitation* const invitation = FindInvitation(admit.hash);
    if (invitation == nullptr || invitation->claimant.empty()) return NoSuchInvitation();
    if (!invitation->node_token.empty()) return OkStatus();
    invitation->node_token = admit.node_token;
    return (*this)(NoteNode{admit.node});
  }

  Status operator()(const Publish& publish) {
    Member member = publish.member;
    if (!facts_.cluster.Find(member.id)) return Refusal("the member was removed");
    if (record_.only_recorded && std::ranges::count(record_.published, member.id) == 0)
      record_.published.push_back(member.id);
    // From here on, these keys end with the member.
    for (const std::string& key : {member.keys.peer, member.keys.member, member.keys.root})
      record_.hand_made.erase(key);
    const auto known = std::ranges::find(record_.members, member.id, &Member::id);
    if (known != record_.members.end() && known->keys.peer == member.keys.peer) {
      member.authorities.insert(known->authorities.begin(), known->authorities.end());
      member.edition = std::max(member.edition, known->edition);
    }
    if (known != record_.members.end() && known->keys == member.keys) {
      *known = std::move(member);
      return OkStatus();
    }
    if (known != record_.members.end()) {
      record_.former.push_back(std::move(*known));
      record_.members.erase(known);
    }
    record_.members.push_back(std::move(member));
    Pardon(publish.formerly);
    return OkStatus();
  }

  Status operator()(const NoteNode& note) {
    const auto known = std::ranges::find(record_.nodes, note.node.identity, &Node::identity);
    if (known == record_.nodes.end()) {
      record_.nodes.push_back(note.node);
      record_.hand_made.erase(note.node.key);  // from here on, it ends with the node
      return OkStatus();
    }
    // Otherwise a certificate that was forged with an old CA could be renewed under the new one.
    if (known->key != note.node.key)
      return Refusal("the cluster knows this node by another key; join again with a new token");
    const uint64_t edition = std::max(known->edition, note.node.edition);
    *known = note.node;
    known->edition = edition;
    return OkStatus();
  }

  Status operator()(const EndNode& end) {
    const auto known = std::ranges::find(record_.nodes, end.identity, &Node::identity);
    if (known == record_.nodes.end()) return OkStatus();
    record_.ended_nodes[known->key] = record_.edition;
    record_.nodes.erase(known);
    return OkStatus();
  }

  Status operator()(const Certify& certify) {
    const std::string& user = certify.certificate.user;
    if (Status s = MayActFor(user); !s.ok()) return s;
    if (facts_.users.FindUser(user) == nullptr)
      return {StatusCode::kNotFound, "there is no user " + Quoted(user)};
    const auto known = record_.certificates.find(certify.key);
    if (known != record_.certificates.end() && known->second.user == user &&
        !known->second.revoked) {
      // A member that is a phase behind signs with the old CA. Settle must not forget the key then.
      if (!record_.replacement || known->second.authority != record_.replacement->authority)
        known->second.authority = certify.certificate.authority;
      known->second.until = std::max(known->second.until, certify.certificate.until);
      return OkStatus();
    }
    // Anybody can present a public key, and could then revoke it for its real holder.
    if (known != record_.certificates.end() || IsOfMember(certify.key) ||
        record_.hand_made.contains(certify.key))
      return Refusal("this key was revoked, or is somebody else's; make a new one");
    const auto its = [&](const auto& entry) { return entry.second.user == user; };
    const auto own = static_cast<size_t>(std::ranges::count_if(record_.certificates, its));
    if (own >= kMostOwnCertificates && !MayAdminister().ok())
      return NotNow("you have too many certificates that have not expired; ask an administrator");
    if (record_.certificates.size() >= kMostCertificates)
      return NotNow("the cluster has too many certificates that have not expired");
    record_.certificates.emplace(certify.key, certify.certificate);
    return OkStatus();
  }

  Status operator()(const Revoke& revoke) {
    if (record_.hand_made.contains(revoke.key)) return RevokeHandMade(revoke.key);
    const auto known = record_.certificates.find(revoke.key);
    if (known == record_.certificates.end()) return OkStatus();
    if (Status s = MayActFor(known->second.user); !s.ok()) return s;
    known->second.revoked = true;
    return OkStatus();
  }

  Status operator()(const Begin& begin) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    if (!MayBegin(begin)) return OkStatus();
    record_.unasked = 0;
    return Start(begin.replacement);
  }

  Status operator()(const Exempt& exempt) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    if (exempt.generation != record_.generation || record_.phase() == Phase::kSettled)
      return OkStatus();
    record_.replacement->without.insert(exempt.machines.begin(), exempt.machines.end());
    CutOffExempted(*record_.replacement);
    return OkStatus();
  }

  Status operator()(const Advance&) {
    if (record_.phase() == Phase::kSettled || !Awaited(record_, facts_.cluster).empty() ||
        SecondsToWait(record_, command_.reached) > 0)
      return OkStatus();
    Replacement& replacement = *record_.replacement;
    if (replacement.phase == Phase::kDropOld) {
      Settle(replacement);
    } else {
      replacement.phase =
          replacement.phase == Phase::kTrustBoth ? Phase::kSignWithNew : Phase::kDropOld;
      replacement.since = record_.edition + 1;
      if (!record_.logins.empty()) record_.wait_began = command_.reached;
    }
    return OkStatus();
  }

  Status operator()(const AdmitOnlyRecorded&) {
    record_.only_recorded = true;
    return OkStatus();
  }

  Status operator()(const NoteHandMade& note) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    if (!record_.hand_made.contains(note.key)) {
      // A machine that keeps its own certificates may have told its key meanwhile.
      const Holders holders = note.made.of_peer_ca ? PeersOf(record_) : ClientsOf(record_);
      if (holders.contains({note.key, note.made.common_name})) return OkStatus();
      if (IsTaken(note.key))
        return Refusal("this key was revoked, or is somebody else's; make a new one");
      if (record_.hand_made.size() >= kMostCertificates)
        return NotNow("the cluster has too many certificates; end some with `cairn cert rm`");
    }
    record_.hand_made[note.key] = note.made;
    return OkStatus();
  }

  Status operator()(const Recall& recall) {
    for (const auto& [key, lost] : recall.certificates) {
      if (lost.revoked || facts_.users.FindUser(lost.user) == nullptr) continue;
      const auto known = record_.certificates.find(key);
      if (known == record_.certificates.end()) {
        if (!IsTaken(key) && record_.certificates.size() < kMostCertificates)
          record_.certificates.emplace(key, lost);
      } else if (known->second.user == lost.user) {
        known->second.until = std::max(known->second.until, lost.until);
      } else {
        continue;
      }
      if (recall.logins.contains(key)) record_.logins.insert(key);
    }
    for (const auto& [key, lost] : recall.hand_made) {
      if (!IsTaken(key) && record_.hand_made.size() < kMostCertificates)
        record_.hand_made.emplace(key, lost);
    }
    return OkStatus();
  }

  Status operator()(const AnnounceLeave& announce) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    if (!facts_.cluster.Find(announce.member)) return Refusal("the member was removed");
    record_.leaving[announce.member] = announce.hash;
    return OkStatus();
  }

  Status operator()(const NoteErased& note) {
    const Member* const leaver = FindLeaver(record_, note.hash);
    if (leaver == nullptr) return OkStatus();
    const NodeId id = leaver->id;
    for (Member& gone : record_.former) {
      if (gone.id == id) gone.authorities.clear();
    }
    return OkStatus();
  }

  Status operator()(const RenewLogins&) {
    record_.logins_renewed = record_.former.size();
    return OkStatus();
  }

  Status operator()(const CertifyLogin& login) {
    if (Status s = (*this)(login.certify); !s.ok()) return s;
    record_.logins.insert(login.certify.key);
    return OkStatus();
  }

  Status operator()(const ExtendLogin& extend) {
    if (!record_.logins.contains(extend.key) || record_.certificates.at(extend.key).revoked)
      return Refusal("this login was revoked, or its user was removed");
    Certificate& known = record_.certificates.at(extend.key);
    known.until = std::max(known.until, extend.until);
    if (!extend.shown.empty()) known.authority = extend.shown;
    return OkStatus();
  }

  Status operator()(const WaitForLogins& wait) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    record_.wait_seconds = wait.seconds;
    return OkStatus();
  }

  Status operator()(const BeginUnasked& unasked) {
    if (!MayBegin(unasked.begin) ||
        !HarmOfUnasked(record_, facts_.cluster, command_.reached).empty())
      return OkStatus();
    ++record_.unasked;
    record_.wait_seconds = kUsualWaitSeconds;
    Replacement replacement = unasked.begin.replacement;
    replacement.without = RemovedMachines(record_);
    return Start(replacement);
  }

  Status operator()(const NoteStandbys& note) {
    record_.standbys = note.standbys;
    return OkStatus();
  }

  Status operator()(const RevokeAsFollowed& revoke) {
    for (auto& [key, certificate] : record_.certificates) {
      if (revoke.keys.contains(key)) certificate.revoked = true;
    }
    return OkStatus();
  }

 private:
  bool MayBegin(const Begin& begin) const {
    return begin.generation == record_.generation && record_.phase() == Phase::kSettled;
  }

  Status Start(const Replacement& made) {
    // After a restore, the record may still have members of the earlier cluster.
    std::vector<Member*> current;
    for (Member& member : record_.members) {
      if (facts_.cluster.Find(member.id)) current.push_back(&member);
    }
    const auto& sealed = made.sealed;
    const auto is_sealed_for = [&](const Member* member) { return sealed.contains(member->id); };
    if (sealed.size() != current.size() || !std::ranges::all_of(current, is_sealed_for))
      return {StatusCode::kUnavailable, "the members have just changed; try again"};
    // Whoever has the old keys may have made some.
    record_.invitations.clear();
    record_.replacement_due = false;
    ++record_.generation;
    Replacement& replacement = record_.replacement.emplace(made);
    replacement.phase = Phase::kTrustBoth;
    replacement.began = replacement.since = record_.edition + 1;
    for (Member* member : current) {
      member->authorities.insert(replacement.authority);
      replacement.kept.insert(member->keys.peer);
    }
    CutOffExempted(replacement);
    return OkStatus();
  }

  Status MayAdminister() const { return facts_.users.MayAdminister(command_.caller); }
  Status MayActFor(const std::string& user) const {
    return user == command_.caller.name ? facts_.users.CheckCaller(command_.caller)
                                        : MayAdminister();
  }

  Invitation* FindInvitation(const std::string& hash) {
    const auto found = record_.invitations.find(hash);
    return found == record_.invitations.end() ? nullptr : &found->second;
  }

  bool IsOfMember(const std::string& key) const {
    const auto has = [&](const Member& m) { return m.keys.member == key || m.keys.root == key; };
    return std::ranges::any_of(record_.members, has) || std::ranges::any_of(record_.former, has);
  }

  // Whether somebody has the key, or had it.
  bool IsTaken(const std::string& key) const {
    const auto is_peer = [&](const Member& member) { return member.keys.peer == key; };
    return IsOfMember(key) || record_.certificates.contains(key) ||
           record_.ended_nodes.contains(key) || std::ranges::any_of(record_.members, is_peer) ||
           std::ranges::any_of(record_.former, is_peer) ||
           std::ranges::count(record_.nodes, key, &Node::key) > 0;
  }

  Status RevokeHandMade(const std::string& key) {
    if (Status s = MayAdminister(); !s.ok()) return s;
    const HandMade made = record_.hand_made.extract(key).mapped();
    if (made.of_peer_ca) {
      record_.ended_nodes[key] = record_.edition;
    } else {
      record_.certificates[key] = {made.common_name, "", made.until, /*revoked=*/true};
    }
    return OkStatus();
  }

  // The machine that had this peer key is a member again, so it may have the CAs' keys.
  void Pardon(const std::string& peer_key) {
    for (Member& gone : record_.former) {
      if (!peer_key.empty() && gone.keys.peer == peer_key) gone.authorities.clear();
    }
  }

  // A restore forgets the members, but the same machines may be back under new ids. Revoking their
  // keys at once would cut them off, so that waits until each has said which keys it has.
  void RetireMembers() {
    const bool all_known =
        std::ranges::all_of(facts_.cluster.Members(), [this](const membership::Member& member) {
          return member.is_witness || record_.Find(member.id) != nullptr;
        });
    std::erase_if(record_.members, [&](const Member& member) {
      const bool gone =
          facts_.cluster.Removed(member.id) || (all_known && !facts_.cluster.Find(member.id));
      if (gone) record_.former.push_back(member);
      // That list is empty at format 6, and lacks the members from before a restore.
      if (gone && std::ranges::count(record_.published, member.id) > 0)
        record_.replacement_due = true;
      return gone;
    });
    for (const Member& member : record_.members) {
      if (facts_.cluster.Find(member.id)) Pardon(member.keys.peer);
    }
  }

  // Members that left before they published their keys count as having those of today's CAs.
  void AddUnrecorded() {
    Names authorities;
    for (const Member& member : record_.members)
      authorities.insert(member.authorities.begin(), member.authorities.end());
    if (authorities.empty()) return;
    for (const NodeId id : membership::RemovedMembers(facts_.store)) {
      if (std::ranges::count(record_.former, id, &Member::id) == 0)
        record_.former.push_back({id, log::Hex(id.value), {}, authorities});
    }
  }

  void CutOffExempted(Replacement& replacement) const {
    for (const Member& member : record_.members) {
      if (replacement.without.contains(member.name)) replacement.kept.erase(member.keys.peer);
    }
  }

  // Forgets what only the old CAs have vouched for.
  void Settle(Replacement& replacement) {
    replacement.phase = Phase::kSettled;
    for (Member& member : record_.members) {
      if (member.edition < replacement.since) continue;
      member.authorities = {replacement.authority};
      replacement.sealed.erase(member.id);
    }
    std::erase_if(record_.certificates, [&](const auto& entry) {
      return entry.second.authority != replacement.authority &&
             !record_.logins.contains(entry.first);
    });
    std::erase_if(record_.ended_nodes,
                  [&](const auto& entry) { return entry.second < replacement.began; });
  }

  Record& record_;
  const Command& command_;
  const Facts& facts_;
};

}  // namespace

Status MayClaim(const Record& record, const Claim& claim) {
  const auto found = record.invitations.find(claim.hash);
  if (found == record.invitations.end() || !found->second.IsOpen(claim.now))
    return NoSuchInvitation();
  const std::string& claimant = found->second.claimant;
  return claimant.empty() || claimant == claim.claimant ? OkStatus() : InvitationUsed();
}

const Member* FindLeaver(const Record& record, const std::string& hash) {
  for (const auto& [id, announced] : record.leaving) {
    if (announced != hash || record.Find(id) != nullptr) continue;
    const auto gone = std::ranges::find(record.former, id, &Member::id);
    if (gone != record.former.end()) return &*gone;
  }
  return nullptr;
}

Result<Record> Apply(Record record, const Command& command, const Facts& facts) {
  const std::string before = GistOf(record);
  Rules rules(record, command, facts);
  rules.EndOutdated();
  if (Status s = std::visit(rules, command.change); !s.ok()) return s;
  rules.EndOutdated();
  if (GistOf(record) != before) ++record.edition;
  return record;
}

Record FollowUsers(Record record, const auth::Directory& users) {
  const std::string before = GistOf(record);
  EndWithUsers(record, users);
  if (GistOf(record) != before) ++record.edition;
  return record;
}

}  // namespace cairn::trust
