#include <utility>

#include "tests/model/explorer.h"

namespace cairn::raft::model {
namespace {

ConfState Voters(std::initializer_list<uint64_t> ids) {
  ConfState conf;
  for (const uint64_t id : ids) conf.voters.emplace_back(id);
  return conf;
}

ConfProposal Change(std::initializer_list<ConfChange> changes,
                    Transition transition = Transition::kShortest) {
  return {changes, transition, {}};
}

constexpr ConfChangeKind kAdd = ConfChangeKind::kAddVoter;
constexpr ConfChangeKind kRemove = ConfChangeKind::kRemove;

Options Make(std::string name, std::initializer_list<uint64_t> voters) {
  Options o;
  o.name = std::move(name);
  o.conf = Voters(voters);
  return o;
}

void AddElectionsAndLogs(int scale, std::vector<Options>& all) {
  // Two elections, in any order or at the same time. Promises are on disk immediately.
  Options elections = Make("elections", {1, 2, 3});
  elections.campaigns = 2 + scale;
  elections.max_messages = 4 + 2 * static_cast<size_t>(scale);
  all.push_back(elections);

  // Nodes crash before their votes are durable. There must still be only one vote per term.
  Options votes = Make("votes and crashes", {1, 2, 3});
  votes.slow_disks = true;
  votes.campaigns = 2;
  votes.crashes = 1 + scale;
  votes.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(votes);

  // Two successive leaders with conflicting entries. Messages may arrive twice.
  Options logs = Make("logs", {1, 2, 3});
  logs.campaigns = 2;
  logs.proposals = 1;
  logs.duplicates = scale;
  logs.max_messages = 4 + static_cast<size_t>(scale);
  all.push_back(logs);

  // Figure 8 needs three leaders and a crash. With two nodes, both are always needed, so there are
  // fewer combinations.
  Options figure_8 = Make("terms", {1, 2});
  figure_8.slow_disks = true;
  figure_8.campaigns = 3;
  figure_8.proposals = 1;
  figure_8.crashes = 1 + scale;
  figure_8.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(figure_8);
}

void AddConfChanges(int scale, std::vector<Options>& all) {
  // One voter is added and one removed. No node may lead too early.
  Options one = Make("one voter more, one less", {1, 2});
  one.campaigns = 2;
  one.changes = {Change({{kAdd, NodeId(3)}}), Change({{kRemove, NodeId(1)}})};
  one.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(one);

  // All voters change at once, and the change is undone.
  Options joint = Make("joint", {1, 2});
  joint.campaigns = 2;
  joint.changes = {Change({{kAdd, NodeId(3)}, {kRemove, NodeId(1)}})};
  joint.undos = 1;
  joint.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(joint);

  // A leader does not replicate a change to a majority. The change is lost with its leadership.
  Options lost = Make("a change lost", {1, 2, 3});
  lost.campaigns = 2;
  lost.changes = {Change({{kRemove, NodeId(3)}})};
  lost.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(lost);

  // Two leaders remove a voter and undo the removal.
  Options removal = Make("a removal taken back", {1, 2, 3});
  removal.campaigns = 2;
  removal.changes = {Change({{kRemove, NodeId(3)}}, Transition::kJoint)};
  removal.undos = 1;
  removal.max_messages = 3 + static_cast<size_t>(scale);
  all.push_back(removal);
}

Options WithWitness(std::string name, int scale) {
  Options o = Make(std::move(name), {1, 2, 3});
  o.conf.witnesses = {NodeId(3)};
  o.max_messages = 3 + static_cast<size_t>(scale);
  return o;
}

void AddWitnesses(int scale, std::vector<Options>& all) {
  // Nobody is late, so the witness only votes. It is asked to campaign, and offered leadership.
  Options idle = WithWitness("an idle witness", scale);
  idle.campaigns = 1 + scale;
  idle.transfers = 1;
  all.push_back(idle);

  // A leader goes on with the witness, and the other machine campaigns.
  Options standing_in = WithWitness("a witness stands in", scale);
  standing_in.waits = 1 + scale;
  standing_in.proposals = scale;
  all.push_back(standing_in);

  // That leader, or the witness, crashes with writes that are not durable.
  Options crashes = WithWitness("a witness and crashes", scale);
  crashes.slow_disks = true;
  crashes.campaigns = 1 + scale;
  crashes.waits = 1;
  crashes.crashes = 1;
  all.push_back(crashes);
}

}  // namespace

std::vector<Options> Scenarios(int scale) {
  std::vector<Options> all;
  AddElectionsAndLogs(scale, all);
  AddConfChanges(scale, all);
  AddWitnesses(scale, all);
  // Leadership is transferred while another node campaigns.
  Options transfer = Make("transfer", {1, 2, 3});
  transfer.campaigns = 1 + scale;
  transfer.transfers = 1;
  transfer.proposals = 1;
  transfer.max_messages = 4 + static_cast<size_t>(scale);
  all.push_back(transfer);
  return all;
}

}  // namespace cairn::raft::model
