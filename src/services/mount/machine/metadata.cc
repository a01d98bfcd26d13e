#include "src/services/mount/machine/metadata.h"

namespace cairn::mount {

Status Metadata::Load() {
  Note(ReadRecord(store_, KeyOf(Table::kHead), &head_).status());
  written_head_ = head_;
  const auto load = [this](Table table, auto record_for) {
    Note(ReadPage(store_, KeyOf(table), EndOf(table), SIZE_MAX - 1, [&](const mvcc::KeyValue& kv) {
           if (!DecodeRecord(kv.value, record_for(NumberIn(kv.key, 0)))) Note(DamagedRecord());
         }).status());
  };
  load(Table::kSessions, [this](uint64_t id) { return &sessions_[SessionId(id)]; });
  load(Table::kGateways, [this](uint64_t member) { return &gateways_[member]; });
  load(Table::kSubtrees, [this](uint64_t top) { return &subtrees_[Ino(top)]; });
  for (const auto& [top, subtree] : subtrees_) {
    if (subtree.full()) full_subtrees_.insert(top);
  }
  return failure();
}

Status Metadata::End() {
  for (const SessionId id : changed_sessions_) {
    Put(KeyOf(Table::kSessions, id.value), sessions_.at(id));
  }
  changed_sessions_.clear();
  for (const Ino top : changed_subtrees_) {
    const Subtree& subtree = subtrees_.at(top);
    full_subtrees_.erase(top);
    if (subtree.full()) full_subtrees_.insert(top);
    if (subtree.inodes > 0) {
      Put(KeyOf(Table::kSubtrees, top.value), subtree);
    } else {
      Delete(KeyOf(Table::kSubtrees, top.value));
      subtrees_.erase(top);
    }
  }
  changed_subtrees_.clear();
  if (head_ != written_head_) Put(KeyOf(Table::kHead), head_);
  written_head_ = head_;
  txn_ = nullptr;
  return failure();
}

void Metadata::Mark(std::string_view key, bool present, uint64_t& size) {
  if (present) {
    PutEmpty(key);
    ++size;
  } else if (Delete(key)) {
    --size;
  }
}

Session& Metadata::ChangeSession(SessionId id) {
  changed_sessions_.insert(id);
  return sessions_[id];
}

void Metadata::EraseSession(SessionId id) {
  sessions_.erase(id);
  changed_sessions_.erase(id);
  Delete(KeyOf(Table::kSessions, id.value));
}

void Metadata::SetGateway(uint64_t member, const std::string& urls) {
  gateways_[member] = urls;
  Put(KeyOf(Table::kGateways, member), urls);
}

Subtree& Metadata::ChangeSubtree(Ino top) {
  changed_subtrees_.insert(top);
  return subtrees_[top];
}

void Metadata::MarkJoining(Ino top, Ino directory) {
  const std::string key = KeyOf(Table::kJoining, top.value, directory.value);
  if (std::string from; !Get(key, &from)) ++ChangeSubtree(top).joining;
  Put(key, std::string());
}

}  // namespace cairn::mount
