// RecentWriters: the sessions that may hold a volume's lock, as its leader sees them.
//
// A new leader must not grant the lock while the last holder may still report. So a leader grants it
// only to sessions that it has listed in the log, and its successor waits only for those. A session
// stays listed while it keeps writing, so its transactions need no further entry.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "src/env/time.h"
#include "src/services/volumes/state/commands.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes {

class RecentWriters {
 public:
  // ---- After an election

  void Inherit(const WriterList& listed, env::Time now);
  // The session does not hold the lock. A stream that it has left cannot know that, and is ignored.
  // True: it was the last one that might have.
  bool Report(Ticket ticket);
  void StopAwaiting() { awaited_.clear(); }

  // ---- Who belongs on the list

  // The session asks for the lock, on the stream that began with this ticket.
  void Note(Ticket stream, env::Time now);
  // The session has the lock, or is about to get it.
  void Keep(Ticket ticket, env::Time now);
  // Its stream has closed.
  void Leave(Ticket ticket);
  // Drops those that have left, or were idle for that long. True: there were any.
  bool MaybeDrop(env::Duration idle, env::Time now);

  // ---- The list in the log

  // The list to propose, if it has changed and no other is on its way. OnProposed must follow.
  std::optional<WriterList> TakeChange();
  void OnProposed(bool applied);
  bool IsListed(uint64_t session) const;

  size_t size() const { return writers_.size(); }
  bool has_work() const { return changed_ || !writers_.empty(); }

 private:
  struct Writer {
    uint64_t first_tag = 0;
    env::Time active = {};
    bool listed = false, left = false;
  };

  std::map<uint64_t, Writer> writers_;
  WriterList awaited_;
  std::optional<WriterList> proposed_;
  bool changed_ = false;
};

}  // namespace cairn::volumes
