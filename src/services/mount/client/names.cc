// The requests about names and directories.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/services/mount/client/parts.h"

namespace cairn::mount {
namespace {

// Offsets 1 and 2 follow "." and "..".
constexpr uint64_t kDots = 2;

// `entry` is the real one of that name.
bool IsSnapshotsFolder(Ino directory, std::string_view name, const std::optional<Entry>& entry) {
  return !entry && directory == kRootIno && name == kSnapshotsName;
}

int SendNamed(ClientParts& p, const Call& call, const Named& named) {
  if (!p.context.kernel.ReplyNamed(call.request, named)) p.gate.Forget(named.attributes.ino, 1);
  return kReplied;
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
      p.GiveUpIfOrphan(ino);
      if (!contended || !p.gate.MayHaveAttributes(ino)) continue;
      if (drops_ == nullptr) drops_ = std::make_shared<int>(0);
      ++*drops_;
      p.gate.DropAttributes(ino, [&p, drops = drops_, id = call.id] {
        if (--*drops == 0) p.calls.Wake(id);
      });
    }
    return Result();
  }
  int Result() const { return drops_ != nullptr && *drops_ > 0 ? kLacking : 0; }

 private:
  bool begun_ = false;
  std::shared_ptr<int> drops_;
};

void RemoveName(ClientParts& p, Request request, item::Unlink unlink) {
  p.calls.Start(request, [&p, unlink = std::move(unlink), after = Aftermath()](Call& call) mutable {
    if (after.begun()) return after.Result();
    if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
    if (unlink.name.size() > kMaxNameBytes) return ENAMETOOLONG;
    std::optional<Entry> entry;
    if (!p.cache.GetNamed(call, unlink.parent, unlink.name, LockMode::kExclusive, &entry))
      return kLacking;
    if (IsSnapshotsFolder(unlink.parent, unlink.name, entry)) return EROFS;
    if (const int error = p.Change(call, unlink, ClientParts::Adds::kNothing)) return error;
    p.gate.OnUnlinked(unlink.parent, unlink.name);
    return after.Begin(p, call, p.gate.IsContended(unlink.parent), {entry->ino});
  });
}

int ApplyRename(ClientParts& p, Call& call, const item::Rename& rename, Aftermath& after) {
  if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
  if (std::max(rename.from_name.size(), rename.to_name.size()) > kMaxNameBytes) return ENAMETOOLONG;
  std::optional<Entry> from, to;
  if (!p.cache.GetNamed(call, rename.from_parent, rename.from_name, LockMode::kExclusive, &from) ||
      !p.cache.GetNamed(call, rename.to_parent, rename.to_name, LockMode::kExclusive, &to)) {
    return kLacking;
  }
  if (IsSnapshotsFolder(rename.from_parent, rename.from_name, from) ||
      IsSnapshotsFolder(rename.to_parent, rename.to_name, to)) {
    return EROFS;
  }
  // A file that is written and then renamed must not appear without its bytes.
  if (from && from->type == FileType::kRegular && p.handles.TakeLoss(from->ino)) return EIO;
  // The kernel would move or swap its names, but both stay. With new lookups it does nothing itself.
  if (from && from == to && rename.how != item::Rename::How::kNoReplace) return ESTALE;
  if (const int error = p.Change(call, rename, ClientParts::Adds::kNothing)) return error;
  const Ino replaced = to ? to->ino : Ino();
  p.gate.OnRenamed(rename, from->ino, replaced);
  return after.Begin(p, call,
                     p.gate.IsContended(rename.from_parent) || p.gate.IsContended(rename.to_parent),
                     {from->ino, replaced});
}

// Moves the handle's names on until they include `offset`, or the directory ends. A listing goes on
// from a name, so changes meanwhile neither hide nor repeat other names.
bool SeekListing(ClientParts& p, Call& call, Handle& handle, uint64_t offset) {
  if (offset <= kDots || offset < handle.first_offset || handle.names.empty()) {
    handle.first_offset = kDots;
    handle.names = {""};
  }
  while (offset >= handle.first_offset + handle.names.size()) {
    uint64_t at = handle.first_offset + handle.names.size() - 1;
    const uint64_t from = at;
    std::string last;
    const auto skip = [&](std::string_view name, Entry) {
      last = name;
      return ++at < offset;
    };
    if (!p.cache.Walk(call, handle.ino, handle.names.back(), skip)) return false;
    if (at == from) break;
    handle.first_offset = at;
    handle.names = {std::move(last)};
  }
  return true;
}

int ListDirectory(ClientParts& p, Call& call, Handle& handle, uint64_t offset, size_t most) {
  const Inode* inode = p.cache.Get(call, handle.ino);
  if (inode == nullptr || !SeekListing(p, call, handle, offset)) return kLacking;
  std::vector<DirectoryEntry> entries;
  if (offset < 1) entries.push_back({".", {handle.ino, FileType::kDirectory}, 1});
  if (offset < 2) entries.push_back({"..", {inode->parent, FileType::kDirectory}, 2});
  uint64_t at = std::max(offset, kDots);
  if (at < handle.first_offset + handle.names.size()) {
    std::vector<std::string> names = {handle.names[at - handle.first_offset]};
    const uint64_t first = at;
    const auto add = [&](std::string_view name, Entry entry) {
      entries.push_back({name, entry, ++at});
      return entries.size() < most;
    };
    const size_t dots = entries.size();
    if (!p.cache.Walk(call, handle.ino, names[0], add)) return kLacking;
    for (size_t i = dots; i < entries.size(); ++i) names.emplace_back(entries[i].name);
    handle.first_offset = first;
    handle.names = std::move(names);
  }
  p.context.kernel.ReplyEntries(call.request, entries);
  return kReplied;
}

}  // namespace

void Client::Lookup(Request request, Ino directory, std::string_view name) {
  parts_->calls.Start(request, [&p = *parts_, directory, name = std::string(name)](Call& call) {
    if (name.size() > kMaxNameBytes) return ENAMETOOLONG;
    std::optional<Entry> entry;
    if (!p.cache.GetNamed(call, directory, name, LockMode::kShared, &entry)) return kLacking;
    const bool folder = IsSnapshotsFolder(directory, name, entry);
    if (folder) {
      entry = {wire::kSnapshotsIno, FileType::kDirectory};
      if (p.cache.Get(call, entry->ino) == nullptr) return kLacking;
    }
    Named named;
    if (entry) {
      const Inode& inode = p.cache.InodeOf(entry->ino);
      p.gate.Remember(entry->ino, inode);
      named.attributes = {entry->ino, &inode, p.gate.GiveAttributes(entry->ino, inode)};
    }
    // The gate could not tell when these names go stale.
    if (!folder && directory != wire::kSnapshotsIno)
      named.name_timeout = p.gate.GiveName(directory, name, named.attributes.ino);
    return SendNamed(p, call, named);
  });
}

void Client::Make(Request request, Ino directory, std::string_view name, const NewInode& inode) {
  item::Make make{directory, std::string(name), {},           inode.mode,
                  inode.uid, inode.gid,         inode.device, std::string(inode.target)};
  parts_->calls.Start(request, [&p = *parts_, make = std::move(make)](Call& call) {
    Ino ino;
    if (const int error = p.Make(call, make, &ino)) return error;
    return SendNamed(p, call, p.NewName(make.parent, make.name, ino));
  });
}

void Client::Link(Request request, Ino ino, Ino directory, std::string_view name) {
  item::Link link{directory, std::string(name), ino};
  parts_->calls.Start(request, [&p = *parts_, link = std::move(link)](Call& call) {
    if (const int error = p.Change(call, link, ClientParts::Adds::kSomething)) return error;
    return SendNamed(p, call, p.NewName(link.parent, link.name, link.ino));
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
  if (flags > static_cast<uint32_t>(How::kExchange))
    return parts_->context.kernel.Reply(request, EINVAL);
  item::Rename rename{directory, std::string(name), to_directory, std::string(to_name),
                      static_cast<How>(flags)};
  parts_->calls.Start(
      request, [&p = *parts_, rename = std::move(rename), after = Aftermath()](Call& call) mutable {
        return after.begun() ? after.Result() : ApplyRename(p, call, rename, after);
      });
}

void Client::OpenDirectory(Request request, Ino ino) {
  parts_->calls.Start(request, [&p = *parts_, ino](Call& call) {
    if (p.cache.Get(call, ino) == nullptr) return kLacking;
    const HandleId handle = p.OpenHandle(ino);
    if (!p.context.kernel.ReplyOpened(call.request, {handle})) p.CloseHandle(handle);
    return kReplied;
  });
}

void Client::ReadDirectory(Request request, HandleId handle, uint64_t offset, size_t most) {
  parts_->calls.Start(request, [&p = *parts_, handle, offset, most](Call& call) {
    Handle* directory = p.handles.Find(handle);
    return directory == nullptr ? EBADF : ListDirectory(p, call, *directory, offset, most);
  });
}

}  // namespace cairn::mount
