// The part of SessionLink that serves snapshots. They never change, so only their names need a lock.
#include <algorithm>
#include <utility>

#include "src/replication/replica/replica.h"
#include "src/services/mount/gateway/session_link.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {

bool SessionLink::IsRemoved(uint64_t snapshot) const {
  return snapshot != 0 && !parts_.machine.snapshots().all().contains(snapshot);
}

// Afterwards this copy has the listed snapshots. So does that of each later link, which begins with an
// entry.
void SessionLink::ListSnapshots(uint64_t call) {
  parts_.replica.ReadIndex(Deadline(), lifetime_.Guard([this, call](const Status& fresh) {
    if (!fresh.ok()) return Fail(fresh);
    static_assert(kMaxSnapshots <= wire::kMaxListed);
    wire::Listed listed{call};
    for (const auto& [number, snapshot] : parts_.machine.snapshots().all()) {
      // A subtree's mount does not see it as the plain folder that it once was.
      if (root_ == kRootIno || (FindInode(root_, number) && Reaches(root_, number)))
        listed.entries.emplace_back(snapshot.name, Entry{Ino(number), FileType::kDirectory});
    }
    std::ranges::sort(listed.entries, {}, &std::pair<std::string, Entry>::first);
    Send(std::move(listed));
  }));
}

void SessionLink::Do(const wire::Inspect& inspect) {
  wire::Inspected answer{.call = inspect.call, .gone = true};
  if (inspect.snapshot == 0 || IsRemoved(inspect.snapshot) ||
      !Reaches(inspect.ino, inspect.snapshot))
    return Send(std::move(answer));
  const View view(parts_.store, inspect.snapshot);
  Node node;
  Result<bool> found = view.Get(KeyOf(Table::kNodes, inspect.ino.value), &node);
  if (found.ok() && node.inode.xattr_bytes > 0)
    found = view.Get(KeyOf(Table::kXattrs, inspect.ino.value), &answer.xattrs);
  if (!found.ok()) return Fail(found.status());
  answer.gone = !*found;
  answer.inode = std::move(node.inode);
  Send(std::move(answer));
}

void SessionLink::AskForJournal() {
  const Session& session = parts_.machine.sessions().at(session_);
  const uint64_t number = parts_.machine.head().flushes;
  if (!session.read_only && session.flushed < number) Send(wire::Flush{number});
}

void SessionLink::Do(const wire::Flushed& flushed) { Queue(op::Flushed{flushed.number}); }

}  // namespace cairn::mount
