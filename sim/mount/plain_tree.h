// PlainTree: the file system as one machine would have it, with its whole history. It shares no code
// with the product. It takes each change when a mount makes it, and takes back those that a session
// loses. While locks are taken from a session, its unapplied changes are set aside. Every result
// must fit one of its states during the call.
//
// The mounts' clocks count changes, so an inode's ctime names its last one.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "sim/checkers/violations.h"
#include "sim/counts.h"
#include "src/base/random.h"
#include "src/services/mount/tree/item.h"

namespace cairn::sim::fs {

using mount::Ino;
using mount::SessionId;
using Stamp = mount::Timestamp;

// A call of a program, as the checkers know it.
struct Syscall {
  size_t kernel = 0;  // each life of a mount has its own
  Stamp began = 0;
  std::string name{};
  std::optional<mount::Item> intent{};  // of the request in progress, if a rule may refuse it
  std::string bytes{};                  // of a write
  bool append = false;
  bool fsync = false;
  SessionId locked_in{};  // the session in which the program took the file lock that it has
  std::vector<Stamp> changes{};
};

class PlainTree {
 public:
  struct Node {
    uint64_t size() const { return is_directory() ? entries.size() : bytes.size(); }
    bool is_directory() const { return mount::TypeOf(mode) == mount::FileType::kDirectory; }
    Ino Find(const std::string& name) const;

    Stamp stamp = 0;
    Stamp written = 0;  // the last change of its bytes
    uint32_t mode = 0;  // 0: it does not exist
    uint32_t links = 0;
    Ino parent{};
    std::string bytes{};  // or a symlink's target
    std::string xattr{};
    std::map<std::string, Ino> entries{};
  };

  PlainTree(Violations& violations, Counts& counts);

  Stamp Tick() { return ++clock_; }
  const Node& Current(Ino ino) const;
  // As the change `stamp` has left it, or else as it was first.
  Node After(Ino ino, Stamp stamp) const;
  size_t CountNamed() const;
  // Any inode that has ever existed, most often a young one.
  Ino AnyInode(Random& random) const;
  // Whether a change of it has been promised.
  bool IsDurable(Ino ino) const;

  // `call` is null for the client's own work.
  void OnChange(Syscall* call, SessionId session, const mount::Item& item);
  void OnRefused(const Syscall& call, int error);
  void OnReturn(const Syscall& call);
  // A mount of another session has seen the change, or an `fsync` has covered it.
  void OnSeen(Stamp stamp, SessionId by);
  void Promise(Stamp stamp);
  // The session's last change so far, or 0.
  Stamp LastOf(SessionId session) const;
  // An `fsync` has its reply. It may succeed only if each earlier loss has failed one.
  void OnSynced(const Syscall& call, int error);
  void OnCleanExit(size_t kernel);

  // Gives an inode's ctime in the store, right after the news.
  using Stored = absl::FunctionRef<std::optional<Stamp>(Ino)>;
  void OnLockTaken(SessionId id, Stored stored);
  // For a session that is away: some more of its items are applied.
  void OnReplayed(SessionId id, Stored stored);
  // None of its locks is taken any more.
  void OnBack(SessionId id);
  void OnSessionEnded(SessionId id, Stored stored);
  bool IsAway(SessionId session) const {
    return sessions_.contains(session) && sessions_.at(session).away;
  }
  bool WasAway(SessionId session) const {
    return sessions_.contains(session) && sessions_.at(session).was_away;
  }

  void CheckName(const Syscall& call, Ino directory, const std::string& name, Ino found);
  void CheckNamed(const Syscall& call, Ino ino, bool has_name);
  void CheckParent(const Syscall& call, Ino directory, Ino found);
  void CheckAttributes(const Syscall& call, Ino ino, const mount::Inode& seen);
  void CheckXattr(const Syscall& call, Ino ino, const std::string& seen);
  void CheckBytes(const Syscall& call, Ino ino, uint64_t offset, size_t asked,
                  std::string_view seen);

 private:
  using Nodes = std::map<Ino, Node>;
  struct Version {
    Node node;
    Stamp from;  // a change, or the moment of a loss or a replay
    Stamp change = 0;
  };
  struct Change {
    size_t kernel = 0;
    SessionId session{};
    mount::Item item{};
    std::string bytes{};  // of a write
    Nodes before{};
    Stamp returned = INT64_MAX;
    bool promised = false;
    bool built_on = false;  // by another session
    bool lost = false;
  };
  struct Session {
    std::vector<Stamp> changes;
    size_t aside = 0;  // so many of the last ones are taken back
    bool ended = false;
    bool away = false;
    bool was_away = false;
  };
  struct Losses {
    Stamp last = 0;      // lost change
    Stamp reported = 0;  // the last failure of an `fsync`
  };
  class Planner;

  // Whether `fits` holds for a state that the call may see. A change that leaves `aspect` as it is
  // does not end the state before it.
  template <class Aspect>
  bool Fits(const Syscall& call, Ino ino, Aspect aspect,
            absl::FunctionRef<bool(const Node&)> fits) const;
  void ReportStale(const Syscall& call, Ino ino, const std::string& what);
  void OnFileLock(const mount::item::SetFileLock& set);
  void CheckFileLocks();
  // The session's last change that the store has, or 0.
  Stamp LastKept(SessionId session, Stored stored) const;
  // Takes changes back, or makes them again, until the tree has those up to `kept`.
  void KeepUpTo(Session& session, Stamp kept, Stored stored);
  void TakeBack(Stamp stamp, Stored stored);
  void MakeAgain(Stamp stamp);
  void Install(Change& change, Nodes after, Stamp from);

  Violations& violations_;
  Counts& counts_;
  Stamp clock_ = 0;
  std::map<Ino, std::vector<Version>> versions_;
  std::vector<Ino> inodes_{mount::kRootIno};  // by age
  std::map<Stamp, Change> changes_;
  std::map<SessionId, Session> sessions_;
  std::map<size_t, Losses> losses_;  // by kernel
  // By inode, family and byte: the holders, and whether each has it exclusively.
  std::map<std::tuple<Ino, bool, uint64_t>, std::map<std::pair<SessionId, uint64_t>, bool>> locked_;
};

// Programs lock no range that begins beyond these bytes.
inline constexpr uint64_t kLockedBytes = 3;

}  // namespace cairn::sim::fs
