#include "sim/mount/plain_tree.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <set>

namespace cairn::sim::fs {

namespace item = mount::item;

namespace {

bool WritesBytes(const mount::Item& item, const PlainTree::Node& before,
                 const PlainTree::Node& after) {
  return std::holds_alternative<item::Write>(item.change) ||
         std::holds_alternative<item::Punch>(item.change) || before.bytes != after.bytes;
}

// Whether the step from `now` to `after` destroys something that its mount has not `seen`.
bool Overwrites(const mount::Item& item, const PlainTree::Node& seen, const PlainTree::Node& now,
                const PlainTree::Node& after) {
  const bool deletes = now.links > 0 && after.links == 0;
  const auto takes_name = [&](const auto& entry) {
    return after.Find(entry.first) != entry.second && seen.Find(entry.first) != entry.second;
  };
  return ((deletes || WritesBytes(item, now, after)) && now.written != seen.written) ||
         (after.mode != now.mode && now.mode != seen.mode) ||
         (after.xattr != now.xattr && now.xattr != seen.xattr) ||
         std::ranges::any_of(now.entries, takes_name);
}

}  // namespace

// Works out the nodes after a change. Its functions return whether the rules allow that.
class PlainTree::Planner {
 public:
  Planner(const PlainTree& tree, std::string_view bytes) : tree_(tree), bytes_(bytes) {}

  bool operator()(const item::Make& make) {
    Node& node = Edit(make.ino);
    if (node.mode != 0) return false;
    node = {.mode = make.mode, .bytes = make.target};
    node.links = node.is_directory() ? 1 : 0;
    return Enter(make.parent, make.name, make.ino);
  }
  bool operator()(const item::Link& link) {
    const Node& node = Edit(link.ino);
    return node.links > 0 && !node.is_directory() && Enter(link.parent, link.name, link.ino);
  }
  bool operator()(const item::Unlink& unlink) {
    return Destroy(Leave(unlink.parent, unlink.name), unlink.directory);
  }
  bool operator()(const item::Rename& rename) {
    const Ino moved = Leave(rename.from_parent, rename.from_name);
    const Ino other = Leave(rename.to_parent, rename.to_name);
    if (moved == Ino() || !Enter(rename.to_parent, rename.to_name, moved)) return false;
    if (rename.how == item::Rename::How::kExchange) {
      return other != Ino() && Enter(rename.from_parent, rename.from_name, other) &&
             HasRoot(moved) && HasRoot(other);
    }
    if (other == Ino()) return HasRoot(moved);
    return rename.how == item::Rename::How::kReplace &&
           Destroy(other, Edit(moved).is_directory()) && HasRoot(moved);
  }
  bool operator()(const item::Write& write) {
    std::string& bytes = Edit(write.ino).bytes;
    bytes.resize(std::max<size_t>(bytes.size(), write.offset + write.length));
    bytes.replace(write.offset, write.length, bytes_);
    return write.length == bytes_.size();
  }
  bool operator()(const item::Punch& punch) {
    std::string& bytes = Edit(punch.ino).bytes;
    for (uint64_t at = punch.offset; at < punch.offset + punch.length && at < bytes.size(); ++at)
      bytes[at] = '\0';
    return true;
  }
  bool operator()(const item::SetAttributes& set) {
    Node& node = Edit(set.ino);
    if (set.mode) node.mode = (node.mode & ~07777u) | (*set.mode & 07777);
    if (set.size) node.bytes.resize(*set.size);
    return node.mode != 0;
  }
  bool operator()(const item::SetXattr& set) {
    Edit(set.ino).xattr = set.value;
    return true;
  }
  bool operator()(const item::SetFileLock& /*set*/) { return true; }

  Nodes after;

 private:
  Node& Edit(Ino ino) { return after.try_emplace(ino, tree_.Current(ino)).first->second; }

  bool Enter(Ino parent, const std::string& name, Ino ino) {
    Node& directory = Edit(parent);
    Node& node = Edit(ino);
    ++node.links;
    if (node.is_directory()) {
      node.parent = parent;
      ++directory.links;
    }
    return directory.is_directory() && tree_.Current(parent).links > 0 &&
           directory.entries.emplace(name, ino).second;
  }
  Ino Leave(Ino parent, const std::string& name) {
    Node& directory = Edit(parent);
    const Ino ino = directory.Find(name);
    if (directory.entries.erase(name) == 0) return ino;
    --Edit(ino).links;
    if (Edit(ino).is_directory()) --directory.links;
    return ino;
  }
  bool Destroy(Ino ino, bool directory) {
    if (ino == Ino() || Edit(ino).is_directory() != directory) return false;
    if (directory) Edit(ino).links = 0;
    return tree_.Current(ino).entries.empty();
  }
  bool HasRoot(Ino ino) const {
    for (std::set<Ino> seen; ino != mount::kRootIno && seen.insert(ino).second;) {
      const Node& node = after.contains(ino) ? after.at(ino) : tree_.Current(ino);
      if (!node.is_directory()) return true;
      ino = node.parent;
    }
    return ino == mount::kRootIno;
  }

  const PlainTree& tree_;
  std::string_view bytes_;
};

Ino PlainTree::Node::Find(const std::string& name) const {
  const auto it = entries.find(name);
  return it == entries.end() ? Ino() : it->second;
}

PlainTree::PlainTree(Violations& violations, Counts& counts)
    : violations_(violations), counts_(counts) {
  const Node root{.mode = mount::ModeOf(mount::FileType::kDirectory, 01777), .links = 2};
  versions_[mount::kRootIno].push_back({root, 0});
}

const PlainTree::Node& PlainTree::Current(Ino ino) const {
  static const Node absent;
  const auto it = versions_.find(ino);
  return it == versions_.end() ? absent : it->second.back().node;
}

PlainTree::Node PlainTree::After(Ino ino, Stamp stamp) const {
  // A replay may give a change another result, so the last one counts.
  const std::vector<Version>& versions = versions_.at(ino);
  for (size_t i = versions.size(); i-- > 0;)
    if (versions[i].node.stamp == stamp) return versions[i].node;
  return versions.front().node;
}

size_t PlainTree::CountNamed() const {
  return static_cast<size_t>(std::ranges::count_if(
      versions_, [](const auto& inode) { return inode.second.back().node.links > 0; }));
}

Ino PlainTree::AnyInode(Random& random) const {
  const size_t among = random.Chance(0.7) ? std::min<size_t>(inodes_.size(), 10) : inodes_.size();
  return inodes_[inodes_.size() - 1 - random.Below(among)];
}

bool PlainTree::IsDurable(Ino ino) const {
  return std::ranges::any_of(versions_.at(ino), [this](const Version& version) {
    return version.change != 0 && changes_.at(version.change).promised;
  });
}

// ---- Changes ----

void PlainTree::OnChange(Syscall* call, SessionId session, const mount::Item& item) {
  const std::string name = call != nullptr ? call->name : "a release";
  if (sessions_[session].ended || sessions_[session].away)
    return violations_.Report(
        "lease", fmt::format("{} in session {}, which has lost locks", name, session.value));
  if (const auto* set = std::get_if<item::SetFileLock>(&item.change)) return OnFileLock(*set);
  if (call->locked_in != SessionId() && call->locked_in != session)
    return violations_.Report("file locks", name + " succeeds although its file lock is lost");
  const auto* write = std::get_if<item::Write>(&item.change);
  if (write != nullptr && call->append && write->offset != Current(write->ino).size())
    return violations_.Report("tree", name + " does not land at the end");
  Planner planner(*this, call->bytes);
  if (!std::visit(planner, item.change))
    return violations_.Report("tree", name + " succeeds, but a plain tree refuses it");

  if (const auto* make = std::get_if<item::Make>(&item.change)) inodes_.push_back(make->ino);
  Change& change = changes_[item.time] = {call->kernel, session, item, call->bytes};
  Install(change, std::move(planner.after), item.time);
  sessions_[session].changes.push_back(item.time);
  call->changes.push_back(item.time);
  ++counts_["changes"];
}

void PlainTree::Install(Change& change, Nodes after, Stamp from) {
  change.before.clear();
  for (auto& [ino, node] : after) {
    const Node& before = change.before[ino] = Current(ino);
    if (const auto it = changes_.find(before.stamp); it != changes_.end())
      it->second.built_on = it->second.built_on || it->second.session != change.session;
    node.stamp = change.item.time;
    if (WritesBytes(change.item, before, node)) node.written = node.stamp;
    versions_[ino].push_back({std::move(node), from, change.item.time});
  }
}

void PlainTree::OnRefused(const Syscall& call, int error) {
  if (!call.intent || error == EIO || error == EINTR || error == ESTALE || error == ENOSPC) return;
  Planner planner(*this, call.bytes);
  if (std::visit(planner, call.intent->change))
    violations_.Report("tree", fmt::format("{} gets errno {} without a reason", call.name, error));
}

void PlainTree::OnReturn(const Syscall& call) {
  for (const Stamp stamp : call.changes) changes_.at(stamp).returned = Tick();
}

void PlainTree::OnFileLock(const item::SetFileLock& set) {
  const mount::FileLock& lock = set.lock;
  const std::pair owner(lock.session, lock.owner);
  for (uint64_t byte = lock.first; byte <= lock.last && byte < kLockedBytes; ++byte) {
    auto& holders = locked_[{set.ino, lock.flock, byte}];
    holders.erase(owner);
    if (!set.unlock) holders[owner] = lock.exclusive;
  }
  CheckFileLocks();
}

// A session that is away may have a lock that the store never got. It must not come back with it.
void PlainTree::CheckFileLocks() {
  for (auto& [place, holders] : locked_) {
    std::erase_if(holders,
                  [this](const auto& each) { return sessions_.at(each.first.first).ended; });
    size_t present = 0;
    bool exclusive = false;
    for (const auto& [owner, alone] : holders) {
      if (IsAway(owner.first)) continue;
      ++present;
      exclusive = exclusive || alone;
    }
    if (present < 2 || !exclusive) continue;
    violations_.Report("file locks",
                       fmt::format("locks of inode {:x} conflict", std::get<Ino>(place).value));
  }
}

// ---- Losses ----

void PlainTree::OnSeen(Stamp stamp, SessionId by) {
  const auto it = changes_.find(stamp);
  if (it != changes_.end() && it->second.session != by) Promise(stamp);
}

void PlainTree::Promise(Stamp stamp) {
  if (stamp == 0) return;
  Change& change = changes_.at(stamp);
  change.promised = true;
  if (change.lost)
    violations_.Report("prefix", fmt::format("change {} is synced or seen, but was lost", stamp));
}

Stamp PlainTree::LastOf(SessionId session) const {
  const auto it = sessions_.find(session);
  return it == sessions_.end() || it->second.changes.empty() ? 0 : it->second.changes.back();
}

void PlainTree::OnSynced(const Syscall& call, int error) {
  Losses& losses = losses_[call.kernel];
  if (error == EIO) losses.reported = Tick();
  if (error == 0 && losses.reported < losses.last && losses.last < call.began) {
    violations_.Report(
        "losses", fmt::format("{} succeeds, but no fsync has told of the lost change {}", call.name,
                              losses.last));
  }
}

void PlainTree::OnCleanExit(size_t kernel) {
  if (const Stamp lost = losses_[kernel].last; lost != 0)
    violations_.Report("losses",
                       fmt::format("a mount ends well, but has lost the change {}", lost));
}

Stamp PlainTree::LastKept(SessionId session, Stored stored) const {
  std::set<Ino> touched;
  Stamp kept = 0;
  for (const Stamp stamp : sessions_.at(session).changes) {
    if (changes_.at(stamp).built_on) kept = stamp;
    for (const auto& [ino, before] : changes_.at(stamp).before) touched.insert(ino);
  }
  for (const Ino ino : touched) {
    const auto change = changes_.find(stored(ino).value_or(0));
    if (change != changes_.end() && change->second.session == session)
      kept = std::max(kept, change->first);
  }
  return kept;
}

void PlainTree::KeepUpTo(Session& session, Stamp kept, Stored stored) {
  const std::vector<Stamp>& changes = session.changes;
  size_t& aside = session.aside;
  for (; aside > 0 && changes[changes.size() - aside] <= kept; --aside)
    MakeAgain(changes[changes.size() - aside]);
  if (session.away) return;
  for (; aside < changes.size() && changes[changes.size() - aside - 1] > kept; ++aside)
    TakeBack(changes[changes.size() - aside - 1], stored);
}

void PlainTree::OnLockTaken(SessionId id, Stored stored) {
  Session& session = sessions_[id];
  KeepUpTo(session, LastKept(id, stored), stored);
  session.away = session.was_away = true;
  ++counts_["sessions with taken locks"];
}

void PlainTree::OnReplayed(SessionId id, Stored stored) {
  KeepUpTo(sessions_.at(id), LastKept(id, stored), stored);
}

void PlainTree::OnBack(SessionId id) {
  Session& session = sessions_.at(id);
  KeepUpTo(session, INT64_MAX, [](Ino) { return std::optional<Stamp>(); });
  session.away = false;
  CheckFileLocks();
}

void PlainTree::OnSessionEnded(SessionId id, Stored stored) {
  Session& session = sessions_[id];
  session.ended = true;
  const Stamp kept = LastKept(id, stored);
  KeepUpTo(session, kept, stored);
  counts_["lost changes"] += session.aside;
  std::set<Ino> touched;
  for (const Stamp stamp : session.changes) {
    const Change& change = changes_.at(stamp);
    if (change.lost) losses_[change.kernel].last = std::max(losses_[change.kernel].last, stamp);
    for (const auto& [ino, before] : change.before) touched.insert(ino);
  }
  for (const Ino ino : touched) {
    const Node& node = Current(ino);
    const bool own = changes_.contains(node.stamp) && changes_.at(node.stamp).session == id;
    const std::optional<Stamp> stamp = stored(ino);
    if (!own || (stamp ? *stamp == node.stamp : node.links == 0)) continue;
    violations_.Report(
        "prefix", fmt::format("session {} leaves change {}, but not {} of inode {:x}", id.value,
                              kept, node.stamp, ino.value));
  }
}

void PlainTree::TakeBack(Stamp stamp, Stored stored) {
  Change& change = changes_.at(stamp);
  // An inode without a name may be deleted by now. Nobody can tell what became of its changes.
  change.lost = std::ranges::any_of(change.before, [&](const auto& before) {
    return before.second.links > 0 || stored(before.first).has_value();
  });
  if (change.promised) Promise(stamp);
  for (const auto& [ino, before] : change.before) versions_[ino].push_back({before, Tick()});
}

void PlainTree::MakeAgain(Stamp stamp) {
  Change& change = changes_.at(stamp);
  change.lost = false;
  Planner planner(*this, change.bytes);
  if (!std::visit(planner, change.item.change))
    return violations_.Report("replay",
                              fmt::format("a plain tree refuses change {} by now", stamp));
  for (const auto& [ino, after] : planner.after) {
    const auto seen = change.before.find(ino);
    if (seen == change.before.end() || Overwrites(change.item, seen->second, Current(ino), after)) {
      violations_.Report("replay", fmt::format("change {} is replayed over change {} of inode {:x}",
                                               stamp, Current(ino).stamp, ino.value));
    } else if (seen->second.stamp != Current(ino).stamp) {
      ++counts_["merged changes"];
    }
  }
  Install(change, std::move(planner.after), Tick());
  ++counts_["replayed changes"];
}

// ---- Results ----

template <class Aspect>
bool PlainTree::Fits(const Syscall& call, Ino ino, Aspect aspect,
                     absl::FunctionRef<bool(const Node&)> fits) const {
  const auto found = versions_.find(ino);
  if (found == versions_.end()) return false;
  const std::vector<Version>& versions = found->second;
  for (size_t i = versions.size(); i-- > 0;) {
    if (fits(versions[i].node)) return true;
    // The kernel that makes a change may show the old state until that call returns.
    const auto change = changes_.find(versions[i].change);
    const bool own = change != changes_.end() && change->second.kernel == call.kernel;
    const Stamp visible = std::max(own ? change->second.returned : 0, versions[i].from);
    if (i > 0 && visible < call.began && aspect(versions[i].node) != aspect(versions[i - 1].node))
      break;
  }
  return false;
}

void PlainTree::ReportStale(const Syscall& call, Ino ino, const std::string& what) {
  const Node& node = Current(ino);
  violations_.Report(
      "stale",
      fmt::format("{} in kernel {}, begun at {}, sees {}; inode {:x} has change {}, size {}",
                  call.name, call.kernel, call.began, what, ino.value, node.stamp, node.size()));
}

void PlainTree::CheckName(const Syscall& call, Ino directory, const std::string& name, Ino found) {
  const auto entry = [&](const Node& node) { return node.Find(name); };
  if (!Fits(call, directory, entry, [&](const Node& node) { return entry(node) == found; }))
    ReportStale(call, directory, fmt::format("{} as inode {:x}", name, found.value));
}

void PlainTree::CheckNamed(const Syscall& call, Ino ino, bool has_name) {
  const auto named = [](const Node& node) { return node.links > 0; };
  if (!Fits(call, ino, named, [&](const Node& node) { return named(node) == has_name; }))
    ReportStale(call, ino, has_name ? "a deleted inode" : "ESTALE");
}

void PlainTree::CheckParent(const Syscall& call, Ino directory, Ino found) {
  const auto parent = [](const Node& node) { return node.parent; };
  if (!Fits(call, directory, parent, [&](const Node& node) { return node.parent == found; }))
    ReportStale(call, directory, fmt::format("the parent {:x}", found.value));
}

void PlainTree::CheckAttributes(const Syscall& call, Ino ino, const mount::Inode& seen) {
  const auto fits = [&](const Node& node) {
    return (node.stamp == 0 ? seen.ctime > clock_ : node.stamp == seen.ctime) &&
           node.mode == seen.mode && node.links == seen.links && node.size() == seen.size;
  };
  if (Fits(
          call, ino, [](const Node& node) { return node.stamp; }, fits))
    return;
  ReportStale(call, ino,
              fmt::format("change {}, mode {:o}, {} links, size {}", seen.ctime, seen.mode,
                          seen.links, seen.size));
}

void PlainTree::CheckXattr(const Syscall& call, Ino ino, const std::string& seen) {
  const auto xattr = [](const Node& node) { return node.xattr; };
  if (!Fits(call, ino, xattr, [&](const Node& node) { return node.xattr == seen; }))
    ReportStale(call, ino, "the xattr " + seen);
}

void PlainTree::CheckBytes(const Syscall& call, Ino ino, uint64_t offset, size_t asked,
                           std::string_view seen) {
  for (size_t i = 0; i < seen.size(); ++i) {
    // A read that races with a truncation may return zeros.
    const auto byte = [at = offset + i](const Node& node) {
      return at < node.bytes.size() ? node.bytes[at] : '\0';
    };
    if (Fits(call, ino, byte, [&](const Node& node) { return byte(node) == seen[i]; })) continue;
    return ReportStale(call, ino, fmt::format("byte {} as {}", offset + i, int{seen[i]}));
  }
  const uint64_t end = offset + seen.size();
  const auto ends = [end](const Node& node) { return node.size() <= end; };
  if (seen.size() < asked && !Fits(call, ino, ends, ends))
    ReportStale(call, ino, fmt::format("the end at {}", end));
}

}  // namespace cairn::sim::fs
