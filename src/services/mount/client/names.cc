// The requests about names and directories.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/services/mount/client/flags.h"
#include "src/services/mount/client/parts.h"

namespace cairn::mount {
namespace {

// Then a search for an offset lets revocations and other calls through.
constexpr size_t kNamesPerSearchStep = 4096;

// `entry` is the real one of that name.
bool IsSnapshotsFolder(const ClientParts& p, Ino directory, std::string_view name,
                       const std::optional<Entry>& entry) {
  return !entry && directory == p.link.root() && name == kSnapshotsName &&
         p.context.snapshot_inodes.mounted() == 0;
}

bool IsOperator(const ClientParts& p, const Call& call) {
  const uint32_t uid = p.permissions.CallerOf(call).uid;
  return !p.link.squashed() && (uid == 0 || uid == p.context.options.operator_uid);
}

int SendNamed(ClientParts& p, const Call& call, const Named& named) {
  if (!p.context.kernel.ReplyNamed(call.request, named)) p.gate.Forget(named.attributes.ino, 1);
  return kReplied;
}

// Ends a request that has made a name.
int SendNewName(ClientParts& p, Call& call, Ino directory, std::string_view name, Ino ino) {
  call.undo = [&p, ino] { p.gate.Forget(ino, 1); };
  return p.Acknowledge(call, p.NewName(directory, name, ino),
                       [&p](Call& done, const Named& named) { return SendNamed(p, done, named); });
}

// After an unlink or a rename, the kernel drops the attributes of the inodes that it has looked up.
// If another mount has changed the names since, those are the wrong ones. The reply then waits for
// a drop of the right ones.
class Aftermath {
 public:
  bool begun() const { return begun_; }

  int Begin(ClientParts& p, Call& call, bool contended, std::initializer_list<Ino> inodes) {
    begun_ = true;
    call.signal = Call::Signal::kOnlyFatal;
    for (const Ino ino : inodes) {
      if (const Inode* inode = p.cache.Peek(ino); inode != nullptr && inode->links == 0) {
        p.gate.OnOrphaned(ino);
        if (!p.gate.IsOpen(ino))
          p.quota.OnRemoved(*inode, p.cache.IsCounted(ino) ? inode->stored : 0);
      }
      p.GiveUpIfOrphan(ino);
      if (!contended || !p.gate.MayHaveAttributes(ino)) continue;
      if (drops_ == nullptr) drops_ = std::make_shared<int>(0);
      ++*drops_;
      p.gate.DropAttributes(ino, [&p, drops = drops_, id = call.id] {
        if (--*drops == 0) p.calls.Wake(id);
      });
    }
    return Result(p, call);
  }
  int Result(ClientParts& p, Call& call) const {
    return drops_ != nullptr && *drops_ > 0 ? kLacking : p.Acknowledge(call);
  }

 private:
  bool begun_ = false;
  std::shared_ptr<int> drops_;
};

void RemoveName(ClientParts& p, Request request, item::Unlink unlink) {
  p.calls.Start(request, [&p, unlink = std::move(unlink), after = Aftermath()](Call& call) mutable {
    if (after.begun()) return after.Result(p, call);
    if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
    if (unlink.name.size() > kMaxNameBytes) return ENAMETOOLONG;
    std::optional<Entry> entry;
    if (!p.cache.GetNamed(call, unlink.parent, unlink.name, LockMode::kExclusive, &entry))
      return kLacking;
    if (IsSnapshotsFolder(p, unlink.parent, unlink.name, entry)) return EROFS;
    // Its owner could make a plain folder without a quota in its place.
    const bool subtree = entry && p.cache.InodeOf(entry->ino).subtree == entry->ino;
    if (subtree && !IsOperator(p, call)) return EPERM;
    constexpr auto kAdds = ClientParts::Adds::kNothing;
    if (const int error = subtree && wire::HasSeventhFormat(p.link.space())
                              ? p.Change(call, item::RemoveSubtree{unlink}, kAdds)
                              : p.Change(call, unlink, kAdds))
      return error;
    p.gate.OnUnlinked(unlink.parent, unlink.name);
    return after.Begin(p, call, p.gate.IsContended(unlink.parent), {entry->ino});
  });
}

int ApplyRename(ClientParts& p, Call& call, item::Rename rename, bool whiteout, Aftermath& after) {
  if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
  if (std::max(rename.from_name.size(), rename.to_name.size()) > kMaxNameBytes) return ENAMETOOLONG;
  std::optional<Entry> from, to;
  if (!p.cache.GetNamed(call, rename.from_parent, rename.from_name, LockMode::kExclusive, &from) ||
      !p.cache.GetNamed(call, rename.to_parent, rename.to_name, LockMode::kExclusive, &to)) {
    return kLacking;
  }
  if (IsSnapshotsFolder(p, rename.from_parent, rename.from_name, from) ||
      IsSnapshotsFolder(p, rename.to_parent, rename.to_name, to)) {
    return EROFS;
  }
  // A file that is written and then renamed must not appear without its bytes.
  if (from && from->type == FileType::kRegular && p.handles.TakeLoss(from->ino)) return EIO;
  // The kernel would move or swap its names, but both stay. With new lookups it does nothing itself.
  if (from && from == to && rename.how != item::Rename::How::kNoReplace) return ESTALE;
  if (whiteout) {
    rename.whiteout = p.NewIno();
    if (rename.whiteout == Ino()) return ENOSPC;
    rename.uid = p.permissions.CallerOf(call).uid;
    rename.gid = p.permissions.CallerOf(call).gid;
  }
  if (const int error = p.Change(call, rename, ClientParts::Adds::kNothing)) return error;
  // Another mount is likely to read this file next.
  if (from->type == FileType::kRegular && p.locks.SetCompanion(rename.to_parent, from->ino))
    p.journal.SendSoon();
  const Ino replaced = to ? to->ino : Ino();
  p.gate.OnRenamed(rename, from->ino, replaced);
  return after.Begin(p, call,
                     p.gate.IsContended(rename.from_parent) || p.gate.IsContended(rename.to_parent),
                     {from->ino, replaced});
}

// The call holds the locks. Inode 0: the name is absent.
Named GiveNamed(ClientParts& p, Ino directory, std::string_view name, Ino ino) {
  Named named = ino != Ino() ? p.Introduce(ino, CacheGate::Use::kKernel) : Named();
  // The gate could not tell when a new snapshot takes this name.
  if (directory == wire::kSnapshotsIno && ino == Ino()) return named;
  named.name_timeout = p.gate.GiveName(directory, name, ino);
  if (!p.permissions.MayCacheNames(directory)) named.name_timeout = {};
  // The kernel lets root pass by a name that it knows, even if the mount would refuse a squashed one.
  if (p.cache.IsListed(directory) && !p.link.squashed()) p.gate.Prolong(directory, name, named);
  return named;
}

// The kernel resolves a file handle with ".", and finds the path of a directory with "..". A handle is
// as good as a path, so neither needs a permission. The cluster grants no lock outside a subtree.
int LookUpHandle(ClientParts& p, Call& call, Ino ino, bool parent) {
  const Inode* inode = p.cache.Get(call, ino);
  if (inode == nullptr) return kLacking;
  if (inode->links == 0) return ESTALE;
  if (parent && !inode->is_directory()) return ENOTDIR;
  Ino found = ino;
  if (parent && ino != p.link.root()) {
    found = inode->parent;
    // The directory has been moved out of the mounted folder.
    if (found == ino) return ESTALE;
  }
  // The kernel would take the file system's root for the mount's, because both have node 1.
  if (found == kRootIno && found != p.link.root()) return ESTALE;
  inode = p.cache.Get(call, found);
  if (inode == nullptr || p.gate.PassSize(call, found, inode->size) != 0) return kLacking;
  if (parent && ino == wire::kSnapshotsIno)
    p.seeking_snapshots.insert(p.context.kernel.CallerOf(call.request).thread);
  return SendNamed(p, call, p.Introduce(found, CacheGate::Use::kKernel));
}

// A READDIR, from one run to the next.
class PageOfListing {
 public:
  PageOfListing(uint64_t offset, size_t most, bool plus)
      : offset_(offset), most_(most), plus_(plus), search_(offset) {}

  int Send(ClientParts& p, Call& call, Handle& handle) {
    const Inode* inode = p.cache.Get(call, handle.ino);
    if (inode == nullptr || !FindPlace(p, call, handle)) return kLacking;
    std::vector<DirectoryEntry> entries;
    if (offset_ < 1) entries.push_back({".", {handle.ino, FileType::kDirectory}, 1});
    if (offset_ < 2) entries.push_back({"..", {inode->parent, FileType::kDirectory}, 2});
    if (offset_ < 2 && handle.shows_snapshots)
      entries.push_back({kSnapshotsName, {wire::kSnapshotsIno, FileType::kDirectory}, 2});
    const size_t first = entries.size();
    if (place_ && !Gather(p, call, handle.ino, entries)) return kLacking;

    // The kernel goes on from one of these offsets, or from the request's own.
    handle.stems = {};
    if (place_) handle.stems.Add(handle.ino, *place_);
    for (size_t i = first + 1; i < entries.size(); ++i) {
      const std::string_view place = PlaceBetween(entries[i - 1].name, entries[i].name);
      entries[i - 1].next_offset = OffsetOf(place);
      handle.stems.Add(handle.ino, place);
    }
    p.stems.Add(handle.stems);
    entries.resize(std::min(entries.size(), most_));

    const bool plus =
        plus_ && !p.gate.IsContended(handle.ino) && !p.gate.IsShut(handle.ino, *inode);
    for (size_t i = first; plus && i < entries.size(); ++i) {
      const Ino ino = entries[i].entry.ino;
      // New attributes would make the kernel forget the ACL, and `ls -l` would ask for that again.
      if (p.gate.IsProlonged(handle.ino, entries[i].name, ino)) continue;
      // A listing takes no locks from others.
      if (p.locks.Use({ino}) && !p.gate.ExposesPadding(ino, p.cache.InodeOf(ino).size))
        entries[i].named = GiveNamed(p, handle.ino, entries[i].name, ino);
    }
    for (size_t i = p.context.kernel.ReplyEntries(call.request, entries); i < entries.size(); ++i)
      p.gate.Forget(entries[i].named.attributes.ino, 1);
    return kReplied;
  }

 private:
  // False: the call waits.
  bool FindPlace(ClientParts& p, Call& call, const Handle& handle) {
    if (offset_ <= kOffsetAfterDots) place_ = "";
    if (!place_) place_ = handle.stems.Find(handle.ino, offset_);
    if (!place_) place_ = p.stems.Find(handle.ino, offset_);
    if (place_ || offset_ == kEndOffset) return true;
    bool more = true;
    const auto visit = [&](std::string_view name, Entry) {
      more = search_.Visit(name);
      return more && ++visited_ < kNamesPerSearchStep;
    };
    while (more && visited_ < kNamesPerSearchStep) {
      more = false;
      if (!p.cache.Walk(call, handle.ino, std::string(search_.last_name()), visit)) return false;
    }
    if (more) {
      visited_ = 0;
      p.context.After({}, [&p, id = call.id] { p.calls.Wake(id); });
      return false;
    }
    place_ = search_.Result();
    return true;
  }

  // Adds one name more than fits, because each offset depends on the next name. False: the call waits.
  bool Gather(ClientParts& p, Call& call, Ino directory,
              std::vector<DirectoryEntry>& entries) const {
    const auto add = [&](std::string_view name, Entry entry) {
      entries.push_back({name, entry, kEndOffset});
      return entries.size() <= most_;
    };
    for (std::string after = JustBefore(*place_); entries.size() <= most_;
         after = entries.back().name) {
      const size_t before = entries.size();
      if (!p.cache.Walk(call, directory, after, add)) return false;
      if (entries.size() == before) break;
    }
    return true;
  }

  uint64_t offset_;
  size_t most_;
  bool plus_;
  PlaceSearch search_;
  size_t visited_ = 0;                // in this step of the search
  std::optional<std::string> place_;  // no value after FindPlace: the listing has ended
};

}  // namespace

void Client::Lookup(Request request, Ino directory, std::string_view name) {
  parts_->calls.Start(request, [&p = *parts_, directory, name = std::string(name)](Call& call) {
    if (name.size() > kMaxNameBytes) return ENAMETOOLONG;
    if (name == "." || name == "..") return LookUpHandle(p, call, directory, name == "..");
    if (const int error = p.permissions.Check(call, directory, kMaySearch)) return error;
    std::optional<Entry> entry;
    if (!p.cache.GetNamed(call, directory, name, LockMode::kShared, &entry)) return kLacking;
    if (IsSnapshotsFolder(p, directory, name, entry)) {
      entry = {wire::kSnapshotsIno, FileType::kDirectory};
      if (p.cache.Get(call, entry->ino) == nullptr) return kLacking;
    }
    if (entry && p.gate.PassSize(call, entry->ino, p.cache.InodeOf(entry->ino).size) != 0)
      return kLacking;
    // The mount that has just put this small file here is likely to replace it.
    if (entry && entry->type == FileType::kRegular && !p.gate.IsKnown(entry->ino) &&
        p.cache.InodeOf(entry->ino).size <= kMaxWriteBytes &&
        p.cache.InodeOf(entry->ino).ctime == p.cache.InodeOf(directory).mtime)
      p.locks.SetCompanion(directory, entry->ino);
    return SendNamed(p, call, GiveNamed(p, directory, name, entry ? entry->ino : Ino()));
  });
}

void Client::Make(Request request, Ino directory, std::string_view name, const NewInode& inode) {
  item::Make make{.parent = directory,
                  .name = std::string(name),
                  .mode = inode.mode,
                  .device = inode.device,
                  .target = std::string(inode.target)};
  parts_->calls.Start(request,
                      [&p = *parts_, make = std::move(make), umask = inode.umask](Call& call) {
                        Ino ino;
                        if (const int error = p.Make(call, make, umask, &ino)) return error;
                        return SendNewName(p, call, make.parent, make.name, ino);
                      });
}

void Client::Link(Request request, Ino ino, Ino directory, std::string_view name) {
  item::Link link{directory, std::string(name), ino};
  parts_->calls.Start(request, [&p = *parts_, link = std::move(link)](Call& call) {
    constexpr auto kAdds = ClientParts::Adds::kSomething;
    const bool first = p.gate.IsNameless(link.ino);
    if (const int error = p.Refusal(kAdds)) return error;
    if (p.cache.Get(call, link.parent, LockMode::kExclusive) == nullptr) return kLacking;
    if (p.gate.PassSize(call, link.ino, kMaxFileBytes) != 0) return kLacking;
    // As with a rename, it must not appear without its bytes.
    if (first && p.handles.TakeLoss(link.ino)) return EIO;
    if (const int error =
            first ? p.Change(call, item::FirstLink{link}, kAdds) : p.Change(call, link, kAdds))
      return error;
    return SendNewName(p, call, link.parent, link.name, link.ino);
  });
}

void Client::Unlink(Request request, Ino directory, std::string_view name) {
  RemoveName(*parts_, request, {directory, std::string(name), false});
}

void Client::RemoveDirectory(Request request, Ino directory, std::string_view name) {
  RemoveName(*parts_, request, {directory, std::string(name), true});
}

void Client::Rename(Request request, Ino directory, std::string_view name, Ino to_directory,
                    std::string_view to_name, uint32_t flags) {
  using How = item::Rename::How;
  const bool whiteout = (flags & kRenameWhiteout) != 0;
  flags &= ~kRenameWhiteout;
  if (flags > static_cast<uint32_t>(How::kExchange))
    return parts_->context.kernel.Reply(request, EINVAL);
  item::Rename rename{directory, std::string(name), to_directory, std::string(to_name),
                      static_cast<How>(flags)};
  parts_->calls.Start(request, [&p = *parts_, rename = std::move(rename), whiteout,
                                after = Aftermath()](Call& call) mutable {
    return after.begun() ? after.Result(p, call) : ApplyRename(p, call, rename, whiteout, after);
  });
}

void Client::OpenDirectory(Request request, Ino ino) {
  parts_->calls.Start(request, [&p = *parts_, ino](Call& call) {
    if (p.cache.Get(call, ino) == nullptr) return kLacking;
    if (const int error = p.permissions.Check(call, ino, kMayRead)) return error;
    const HandleId handle = p.OpenHandle(ino);
    p.handles.Find(handle)->shows_snapshots =
        ino == p.link.root() &&
        !p.seeking_snapshots.extract(p.context.kernel.CallerOf(call.request).thread).empty();
    if (!p.context.kernel.ReplyOpened(call.request, {handle})) p.CloseHandle(handle);
    return kReplied;
  });
}

void Client::ReadDirectory(Request request, HandleId handle, uint64_t offset, size_t most,
                           bool plus) {
  parts_->calls.Start(request, [&p = *parts_, handle,
                                page = PageOfListing(offset, most, plus)](Call& call) mutable {
    Handle* directory = p.handles.Find(handle);
    return directory == nullptr ? EBADF : page.Send(p, call, *directory);
  });
}

}  // namespace cairn::mount
