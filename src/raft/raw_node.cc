#include "src/raft/raw_node.h"

#include <utility>

#include "src/raft/core.h"

namespace cairn::raft {

RawNode::RawNode(const Config& config, const Restored& restored)
    : core_(std::make_unique<Core>(config, restored)) {
  Check();
}
RawNode::RawNode(std::unique_ptr<Core> core) : core_(std::move(core)) {}
RawNode::~RawNode() = default;
RawNode::RawNode(RawNode&&) noexcept = default;
RawNode& RawNode::operator=(RawNode&&) noexcept = default;

RawNode RawNode::Clone() const { return RawNode(std::make_unique<Core>(*core_)); }

void RawNode::Check() {
  if (core_->config.check_invariants) core_->invariants.Check(*core_);
}

void RawNode::Step(Event event) {
  core_->Step(event);
  Check();
}
void RawNode::Step(Message&& message) {
  core_->OnMessage(message);
  Check();
}
void RawNode::Step(const Appended& appended) {
  core_->OnAppended(appended);
  Check();
}
void RawNode::Step(const Applied& applied) {
  core_->OnApplied(applied);
  Check();
}

Result<EntryId> RawNode::Propose(SharedBytes data) {
  Result<EntryId> result = core_->Propose(std::move(data));
  Check();
  return result;
}

Result<EntryId> RawNode::ProposeConfChange(const ConfProposal& proposal) {
  Result<EntryId> result = core_->ProposeConfChange(proposal);
  Check();
  return result;
}

Result<EntryId> RawNode::UndoConfChange(SharedBytes context) {
  Result<EntryId> result = core_->UndoConfChange(std::move(context));
  Check();
  return result;
}

bool RawNode::HasReady() const { return core_->HasReady(); }

void RawNode::TakeReady(Ready* ready) {
  core_->TakeReady(*ready);
  Check();
}

bool RawNode::Install(const Snapshot& snapshot) {
  const bool installed = core_->Install(snapshot);
  Check();
  return installed;
}

void RawNode::Compact(LogIndex upto) {
  core_->Compact(upto);
  Check();
}

void RawNode::LimitCache(size_t bytes) {
  core_->config.max_cache_bytes = bytes;
  if (cache_bytes() > bytes) core_->EvictCache();
  Check();
}

size_t RawNode::cache_bytes() const { return core_->log.cache_bytes(); }

void RawNode::LimitUncommitted(size_t bytes) { core_->config.max_uncommitted_bytes = bytes; }

NodeStatus RawNode::status() const { return core_->status(); }
Role RawNode::role() const { return core_->role_kind(); }
Term RawNode::term() const { return core_->term; }
NodeId RawNode::leader() const { return core_->leader(); }
NodeId RawNode::transfer_to() const {
  const auto* l = std::get_if<Leader>(&core_->role);
  return l != nullptr && l->transfer.has_value() ? l->transfer->to : kNobody;
}
LogIndex RawNode::commit_index() const { return core_->log.commit_index(); }
std::optional<Term> RawNode::TermAt(LogIndex index) const { return core_->log.TermAt(index); }

}  // namespace cairn::raft
