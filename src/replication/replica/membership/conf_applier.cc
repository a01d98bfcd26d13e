#include "src/replication/replica/membership/conf_applier.h"

#include <utility>

#include "src/base/mutation.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {
namespace {

using raft::conf_change::ConfEntry;

Status TakenBack() {
  return CannotChangeMembers("the change could not be committed in time and was taken back");
}

bool IsUndoOf(const ConfEntry& next, const raft::ConfState& conf) {
  if (!next.changes.empty()) return false;  // a client asked for it
  return !raft::conf_change::IsJoint(conf) || next.conf != raft::conf_change::Leave(conf);
}

}  // namespace

void ConfApplier::Apply(const raft::Entry& entry) {
  const auto conf = raft::conf_change::Decode(entry.data);
  CHECK(conf.ok(), "the core looked at it when it came in");
  logged_.Applied(entry.index);
  const bool outlives = Outlives(*conf);
  const std::optional<CommandTag> tag = ReadTag(conf->context.view());
  const bool ours = tag && commands_.IsPending(*tag);
  const std::string_view command = tag ? CommandOf(conf->context.view()) : std::string_view();
  Result<std::string> reply = machine_.ApplyConf(entry.id(), conf->conf, command, ours);
  if (!turns_.running()) return;
  // The round also gives the leader time to apply the entry. Before that it would refuse the next
  // change.
  if (outlives) Confirm();
  if (!ours) return;
  // This entry stops a member that it removes, and a removed member gets no answer to a round.
  if (!reply.ok() || !raft::conf_change::Holds(conf->conf, self_) ||
      MUTATION("change-answered-when-applied")) {
    return commands_.Answer(tag->sequence, std::move(reply));
  }
  commands_.NoteApplied(tag->sequence);
  unconfirmed_ = {tag->sequence, conf->conf, *std::move(reply)};
  Confirm();
}

bool ConfApplier::Outlives(const ConfEntry& next) {
  if (!unconfirmed_) return false;
  const bool taken_back = IsUndoOf(next, unconfirmed_->conf);
  if (taken_back || !raft::conf_change::IsJoint(unconfirmed_->conf) ||
      !raft::conf_change::Holds(next.conf, self_) || !commands_.IsPending(unconfirmed_->sequence)) {
    Answer(taken_back);
    return false;
  }
  unconfirmed_->conf = next.conf;  // the joint configuration is left
  return true;
}

// A later entry always ends a joint configuration, so there is nothing to confirm before it.
void ConfApplier::Confirm() {
  if (raft::conf_change::IsJoint(unconfirmed_->conf)) return;
  const uint64_t sequence = unconfirmed_->sequence;
  reads_.Add(commands_.DeadlineOf(sequence), [this, sequence](const Status& status) {
    if (!status.ok()) return;  // the deadline has passed, or the replica stops
    if (unconfirmed_ && unconfirmed_->sequence == sequence) Answer(/*taken_back=*/false);
  });
}

void ConfApplier::Answer(bool taken_back) {
  Unconfirmed change = *std::exchange(unconfirmed_, std::nullopt);
  if (!commands_.IsPending(change.sequence)) return;  // the deadline has passed
  if (taken_back) return commands_.Answer(change.sequence, TakenBack());
  commands_.Answer(change.sequence, std::move(change.reply));
}

}  // namespace cairn::replica
