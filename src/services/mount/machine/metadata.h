// Metadata: the records of a file system as the parts of its state machine share them. The head, the
// sessions, subtrees and gateways are also in memory. Those that an entry changes are written at its end.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

// News for the link of a session.
struct Event {
  enum class Kind : uint8_t {
    kStep,        // one of its steps is applied; this precedes that step's other events
    kGranted,     // with `lock`, `mode` and `grant`
    kGone,        // the inode of the wanted `lock` does not exist
    kRevoke,      // with `lock`, `grant`, and the `mode` that may stay
    kSuperseded,  // the session has a new link
    kTooLate,     // a batch named segments below the floor, so the mount must send it again
    kEnded,       // or evicted
    kBlocked,     // its request for `lock` is next, and needs an op::Take
    kResend,      // a batch has stopped at a taken lock, and the wait for that is over
    kFlush,       // a snapshot waits for its journal
    kPause,       // a pause has begun or ended
  };
  Kind kind = Kind::kStep;
  SessionId session{};
  LockId lock{};
  LockMode mode = LockMode::kNone;
  uint64_t grant = 0;
};

class Metadata : public apply::Records<RecordFormat> {
 public:
  explicit Metadata(mvcc::Store& store) : store_(store) {}

  Status Load();
  // Its error is a failure of the store.
  Status End();

  // As it was before this entry.
  mvcc::Store& store() { return store_; }
  // Adds or removes a key without a value, which must change, and counts that in `size`.
  void Mark(std::string_view key, bool present, uint64_t& size);

  Head& head() { return head_; }
  const Head& head() const { return head_; }
  Counts& counts() { return head_.counts; }

  const std::map<SessionId, Session>& sessions() const { return sessions_; }
  bool IsAlive(SessionId id) const { return sessions_.contains(id); }
  // Makes it if there is none.
  Session& ChangeSession(SessionId id);
  void EraseSession(SessionId id);

  const std::map<uint64_t, std::string>& gateways() const { return gateways_; }
  void SetGateway(uint64_t member, const std::string& urls);

  const std::map<Ino, Subtree>& subtrees() const { return subtrees_; }
  const std::set<Ino>& full_subtrees() const { return full_subtrees_; }
  // Makes it if there is none.
  Subtree& ChangeSubtree(Ino top);
  // The directory has joined the subtree, but any of its entries may not have yet.
  void MarkJoining(Ino top, Ino directory);

  std::vector<Event>& events() { return events_; }

 private:
  mvcc::Store& store_;
  Head head_, written_head_;
  std::map<SessionId, Session> sessions_;
  std::set<SessionId> changed_sessions_;
  std::map<uint64_t, std::string> gateways_;
  std::map<Ino, Subtree> subtrees_;
  std::set<Ino> changed_subtrees_, full_subtrees_;
  std::vector<Event> events_;
};

}  // namespace cairn::mount
