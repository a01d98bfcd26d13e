#include "src/services/mount/machine/books.h"

namespace cairn::mount {

Status Books::Load() {
  Note(ReadRecord(store_, KeyOf(Table::kHead), &head_).status());
  written_head_ = head_;
  const auto load = [this](Table table, auto record_for) {
    Note(ReadPage(store_, KeyOf(table), EndOf(table), SIZE_MAX - 1, [&](const mvcc::KeyValue& kv) {
           if (!DecodeRecord(kv.value, record_for(NumberIn(kv.key, 0)))) Note(DamagedRecord());
         }).status());
  };
  load(Table::kSessions, [this](uint64_t id) { return &sessions_[SessionId(id)]; });
  load(Table::kGateways, [this](uint64_t member) { return &gateways_[member]; });
  return failure_;
}

Status Books::End() {
  for (const SessionId id : changed_sessions_) {
    Put(KeyOf(Table::kSessions, id.value), sessions_.at(id));
  }
  changed_sessions_.clear();
  if (head_ != written_head_) Put(KeyOf(Table::kHead), head_);
  written_head_ = head_;
  txn_ = nullptr;
  return failure_;
}

void Books::PutBytes(std::string_view key, std::string_view value, bool fresh) {
  if (!failed()) Note(fresh ? txn_->Add(key, value, 0) : txn_->Put(key, value, 0));
}

bool Books::Erase(std::string_view key) {
  if (failed()) return false;
  const Result<int64_t> erased = txn_->DeleteRange({key, {}});
  Note(erased.status());
  return erased.ok() && *erased > 0;
}

void Books::Mark(std::string_view key, bool present, uint64_t& size) {
  if (present) {
    PutBytes(key, {}, /*fresh=*/false);
    ++size;
  } else if (Erase(key)) {
    --size;
  }
}

Session& Books::ChangeSession(SessionId id) {
  changed_sessions_.insert(id);
  return sessions_[id];
}

void Books::EraseSession(SessionId id) {
  sessions_.erase(id);
  changed_sessions_.erase(id);
  Erase(KeyOf(Table::kSessions, id.value));
}

void Books::SetGateway(uint64_t member, const std::string& urls) {
  gateways_[member] = urls;
  Put(KeyOf(Table::kGateways, member), urls);
}

}  // namespace cairn::mount
