#include "src/cluster/member/witness_keeper.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/witness/last_word.h"
#include "src/store/command/command.h"

namespace cairn::member {

void WitnessKeeper::OnGreeting(NodeId from, const witness::Greeting& greeting) {
  GroupMember* first = map_.first();
  if (first == nullptr) return;
  const NodeId leader = first->replica().leader();
  if (leader == kNobody) return KeepLastWord(*first, greeting.noted);
  greetings_without_leader_ = 0;
  const std::optional<membership::Member> member = first->cluster().Find(from);
  if (leader != host_.self() || !member) return;
  if (!proposing_) Admit(*first, *member, greeting);
  MaybeSendRoster(*first, from, greeting);
}

env::Time WitnessKeeper::Deadline() const {
  return host_.executor().Now() + 5 * options_.replica.election_timeout;
}

// The leader of a new cluster waits for the witness's versions, so these pass the gate.
void WitnessKeeper::Admit(GroupMember& first, const membership::Member& member,
                          const witness::Greeting& greeting) {
  const auto done = [this, id = member.id](const Result<std::string>& outcome) {
    proposing_ = false;
    if (!outcome.ok()) WarnOfRefusal(id, outcome.status().message());
  };
  std::string command;
  if (!member.is_witness && first.versions().served()) {
    proposing_ = true;
    command = membership::WitnessCommand(member.id, greeting.name);
    return first.replica().ProposeConfChange(command, Deadline(), done);
  }
  if (first.versions().Of(member.id) != greeting.speaks) {
    command::Encode(command::Kind::kMemberVersion,
                    version::EncodePublished({member.id, greeting.speaks}), &command);
  } else if (member.is_witness && member.name != greeting.name) {
    command = membership::PublishCommand(member.id, greeting.name, {});
  } else {
    return;
  }
  proposing_ = true;
  first.ungated_replica().Propose(command, Deadline(), done);
}

void WitnessKeeper::WarnOfRefusal(NodeId id, const std::string& why) {
  if (!refusal_limit_.Allow(host_.executor().Now())) return;
  log::Warn("a witness is not admitted yet; will retry", {{"member", id}, {"error", why}});
}

// The witness relies on the roster to cover every group that existed when it started.
void WitnessKeeper::MaybeSendRoster(GroupMember& first, NodeId to,
                                    const witness::Greeting& greeting) {
  const uint64_t incarnation = greeting.incarnation;
  if (refreshing_ || Checksum(Roster(first, incarnation)) == greeting.roster) return;
  refreshing_ = true;
  map_.Refresh(Deadline(), [this, to, incarnation](const Status& refreshed) {
    refreshing_ = false;
    background::LogFailure("send a witness its roster")(refreshed);
    if (!refreshed.ok() || map_.first() == nullptr) return;
    host_.sender().Send(to, transport::Channel::kControl,
                        {witness::kRosterFrame, Roster(*map_.first(), incarnation), {}});
  });
}

std::string WitnessKeeper::Roster(GroupMember& first, uint64_t incarnation) const {
  const placement::StoreMap& map = map_.map();
  witness::Roster roster{incarnation, map.version(), map.last_group()};
  for (const auto& [group, store] : map.all()) roster.groups.push_back(group);
  for (const membership::Member& m : first.cluster().Members()) roster.members.push_back(m.id);
  return witness::Encode(roster);
}

void WitnessKeeper::KeepLastWord(GroupMember& first, raft::EntryId noted) {
  // An ordinary election is over by then, and must not wait for this write.
  constexpr int kTimeoutInGreetings = 3;
  if (noted <= last_word_ || ++greetings_without_leader_ < kTimeoutInGreetings) return;
  last_word_ = noted;
  const std::string folder = env::ParentOf(options_.store_folder);
  if (Status s = witness::WriteLastWord(host_.env().files, folder, noted); !s.ok()) {
    log::Warn("cannot record the witness's last entry", {{"error", s}});
  }
  const LogIndex last = first.replica().status().last_index;
  if (noted.index <= last) return;
  log::Warn(
      "this member cannot lead: the witness knows of entries that it lacks",
      {{"entries", noted.index - last},
       {"what-to-do", "bring back the member that ran last; read docs/operating/witness.md"}});
}

}  // namespace cairn::member
