#include "src/services/volumes/sqlite/participant.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <vector>

#include "src/env/posix/guest_env.h"

namespace cairn::volumes {
namespace {

// Guarded by ProcessLock, and never destroyed.
std::vector<Participant*>& AllParticipants() {
  static auto* const all = new std::vector<Participant*>;
  return *all;
}

template <class Predicate>
Participant* FindParticipant(Predicate wanted) {
  const auto lock = env::posix::ProcessLock();
  const auto found = std::ranges::find_if(AllParticipants(), wanted);
  return found != AllParticipants().end() ? *found : nullptr;
}

// While there is none, the commits of local files need no search.
std::atomic<int> changed_volumes = 0;

}  // namespace

Participant::Participant(Kind kind, const char* name, sqlite3_file* file)
    : kind_(kind), file_(file), name_(name) {
  const auto lock = env::posix::ProcessLock();
  AllParticipants().push_back(this);
}

Participant::~Participant() {
  Reset();
  const auto lock = env::posix::ProcessLock();
  std::erase(AllParticipants(), this);
}

template <class Predicate>
Participant* Participant::FindOther(Predicate wanted) const {
  if (connection() == nullptr) return nullptr;
  return FindParticipant([&](Participant* other) {
    return other != this && other->connection() == connection() && wanted(*other);
  });
}

Participant* Participant::OwnerOf(const Host& host, const char* name) {
  const char* const database = host.api.filename_database(name);
  return FindParticipant([database](const Participant* each) { return each->name_ == database; });
}

sqlite3_file* Participant::WaitingFor(const char* super_journal) {
  if (changed_volumes == 0) return nullptr;
  const Participant* const found = FindParticipant([super_journal](const Participant* each) {
    return each->state_ == State::kPrepared && each->super_journal_ == super_journal;
  });
  return found != nullptr ? found->file_ : nullptr;
}

void Participant::Observe(int what, void* argument) {
  if (what == SQLITE_FCNTL_PDB) {
    const auto lock = env::posix::ProcessLock();
    connection_ = static_cast<sqlite3**>(argument);
  }
  if (what != SQLITE_FCNTL_PRAGMA) return;
  const char* const* const words = static_cast<char**>(argument);
  if (words[2] == nullptr || !absl::EqualsIgnoreCase(words[1], "journal_mode")) return;
  if (kind_ == Kind::kVolume && absl::EqualsIgnoreCase(words[2], "wal")) return;  // no effect
  journal_ = absl::EqualsIgnoreCase(words[2], "off")      ? JournalKind::kNone
             : absl::EqualsIgnoreCase(words[2], "memory") ? JournalKind::kMemory
                                                          : JournalKind::kFile;
}

void Participant::Become(State state) {
  const State old = state_.exchange(state);
  if (kind_ != Kind::kVolume || (old == State::kUnchanged) == (state == State::kUnchanged)) return;
  changed_volumes += old == State::kUnchanged ? 1 : -1;
}

void Participant::NoteChange() {
  if (state_ < State::kChanged) Become(State::kChanged);
}

void Participant::BeginWriting() {
  // Only a journal's file shows a change before the commit.
  Become(journal_ == JournalKind::kFile ? State::kUnchanged : State::kPerhapsChanged);
  // With exclusive locking, a local file has not heard that its last transaction has ended.
  FindOther([](Participant& other) {
    if (other.kind_ == Kind::kLocal) other.Reset();
    return false;
  });
}

bool Participant::IsAlone() const {
  return FindOther([](const Participant&) { return true; }) == nullptr;
}

bool Participant::AnotherHasChanged() const {
  return FindOther([](const Participant& other) { return other.state_ >= State::kChanged; }) !=
         nullptr;
}

void Participant::Prepare(const char* super_journal) {
  const auto lock = env::posix::ProcessLock();
  super_journal_ = super_journal;
  Become(State::kPrepared);
}

bool Participant::MayWriteForGood() const {
  const auto has_changed = [](const Participant& other) {
    return other.kind_ == Kind::kVolume && other.state_ != State::kUnchanged;
  };
  return changed_volumes == 0 || FindOther(has_changed) == nullptr;
}

bool Participant::MaySync() {
  NoteChange();
  if (changed_volumes == 0) return true;
  Participant* const prepared =
      FindOther([](const Participant& other) { return other.state_ == State::kPrepared; });
  if (prepared != nullptr) prepared->Become(State::kChanged);
  return prepared == nullptr;
}

}  // namespace cairn::volumes
