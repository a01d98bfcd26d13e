// The requests about open files.
#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "src/services/mount/client/flags.h"
#include "src/services/mount/client/parts.h"

namespace cairn::mount {
namespace {

bool MayWrite(int flags) { return (flags & kOpenAccess) != kOpenReadOnly; }
bool MayRead(int flags) { return (flags & kOpenAccess) != kOpenWriteOnly; }

// The kernel's offset for an append is stale, and it would split a cached write at the pages.
Opened OpenedAs(ClientParts& p, HandleId handle, int flags, bool keep_cache) {
  const bool direct_io = MayWrite(flags) && (flags & kOpenAppend) != 0;
  p.handles.Find(handle)->writable = MayWrite(flags);
  p.handles.Find(handle)->direct_io = direct_io;
  if (MayRead(flags) && MayWrite(flags) && !direct_io)
    p.gate.OnOpenedForMapping(p.handles.Find(handle)->ino);
  return {handle, keep_cache, direct_io};
}

uint32_t RightsFor(int flags) {
  return (MayRead(flags) ? kMayRead : 0) |
         (MayWrite(flags) || (flags & kOpenTruncate) != 0 ? kMayWrite : 0);
}

// Before a change of the bytes, under the exclusive lock. The kernel may not know what the file has.
int DropPrivileges(ClientParts& p, Call& call, Ino ino, bool kill_suid) {
  constexpr auto kAdds = ClientParts::Adds::kNothing;
  constexpr std::string_view kCapabilities = "security.capability";
  if (p.cache.XattrsOf(ino).contains(kCapabilities)) {
    const item::SetXattr removal{ino, std::string(kCapabilities), "", item::SetXattr::How::kRemove};
    if (const int error = p.Change(call, removal, kAdds)) return error;
  }
  const std::optional<uint32_t> mode = WithoutSetId(p.cache.InodeOf(ino).mode);
  if (!mode || !(kill_suid || p.link.squashed())) return 0;
  p.gate.DropAttributes(ino, [] {});
  return p.Change(call, item::SetAttributes{ino, mode}, kAdds);
}

int TruncateAtOpen(ClientParts& p, Call& call, Ino ino) {
  if (const int error = p.Refusal(ClientParts::Adds::kNothing)) return error;
  if (p.cache.Get(call, ino, LockMode::kExclusive) == nullptr) return kLacking;
  if (const int error = DropPrivileges(p, call, ino, !p.permissions.IsRoot(call))) return error;
  return p.Change(call, item::SetAttributes{.ino = ino, .size = 0}, ClientParts::Adds::kNothing);
}

int CreateOrOpen(ClientParts& p, Call& call, const item::Make& make, uint32_t umask, int flags) {
  if (p.link.read_only()) return EROFS;
  if (make.name.size() > kMaxNameBytes) return ENAMETOOLONG;
  std::optional<Entry> entry;
  if (!make.nameless &&
      !p.cache.GetNamed(call, make.parent, make.name, LockMode::kExclusive, &entry))
    return kLacking;
  Ino ino = entry ? entry->ino : Ino();
  const bool truncates = entry && (flags & kOpenTruncate) != 0;
  if (!entry) {
    if (const int error = p.Make(call, make, umask, &ino)) return error;
  } else {
    // Another mount has made the name since the kernel looked. After ESTALE it looks again.
    if ((flags & kOpenExclusive) != 0) return EEXIST;
    if (entry->type == FileType::kDirectory) return EISDIR;
    if (entry->type != FileType::kRegular) return ESTALE;
    const std::optional<bool> permitted = p.permissions.Decide(call, ino, RightsFor(flags));
    if (!permitted) return ESTALE;
    if (!*permitted) return EACCES;
    if (const int error = p.gate.PassSize(call, ino, p.cache.InodeOf(ino).size)) return error;
    if (const int error = truncates ? TruncateAtOpen(p, call, ino) : 0) return error;
  }
  const Named named = p.NewName(make.parent, make.name, ino);
  const HandleId handle = p.OpenHandle(ino);
  if (!entry || truncates) {
    p.handles.Find(handle)->last_item = p.journal.last();
    p.gate.OnTruncated(ino, 0);
  }
  // The attributes have no timeout, so the first read passes the gate.
  const bool keep_cache = !p.gate.IsShut(ino, *named.attributes.inode);
  call.undo = [&p, handle, ino] {
    p.CloseHandle(handle);
    p.gate.Forget(ino, 1);
  };
  const Opened opened = OpenedAs(p, handle, flags, keep_cache);
  return p.Acknowledge(call, named, [&p, opened](Call& done, const Named& created) {
    if (!p.context.kernel.ReplyCreated(done.request, created, opened)) done.undo();
    return kReplied;
  });
}

// Finds how many bytes a write adds at most. It asks the store for holes only if they decide.
int FindGrowth(ClientParts& p, Call& call, const item::Write& write, Cache::Seeking& seeking,
               uint64_t* growth) {
  const Inode& inode = p.cache.InodeOf(write.ino);
  const uint64_t end = write.offset + write.length;
  uint64_t hole = write.offset;
  if (inode.stored == inode.size && p.cache.IsCounted(write.ino)) {
    hole = inode.size;
  } else if (hole < inode.size && p.quota.Check(inode, write.length) != 0) {
    if (const int error = p.cache.Seek(call, write.ino, /*hole=*/true, seeking, &hole))
      return error;
  }
  *growth = end - std::clamp(std::min(hole, inode.size), write.offset, end);
  return 0;
}

int WriteBytes(ClientParts& p, Call& call, Handle& file, uint64_t offset, const SharedBytes& bytes,
               WriteFlags flags, Cache::Seeking& seeking) {
  using Adds = ClientParts::Adds;
  if (const int error = p.Refusal(flags.mapped ? Adds::kNothing : Adds::kSomething)) return error;
  const Inode* inode = p.cache.Get(call, file.ino, LockMode::kExclusive);
  if (inode == nullptr) return kLacking;
  const uint64_t old_size = inode->size, at = flags.append ? old_size : offset;
  const item::Write write{file.ino, at, static_cast<uint32_t>(bytes.size())};
  // On the disks, an overwrite needs room too.
  uint64_t growth = bytes.size();
  if (const int error = p.quota.DisksAreFull() ? 0 : FindGrowth(p, call, write, seeking, &growth))
    return error;
  if (const int error = p.quota.Check(*inode, growth, flags.mapped)) return error;
  if (const int error = flags.mapped ? 0 : DropPrivileges(p, call, file.ino, flags.kill_suid))
    return error;
  if (const int error = p.Change(call, write, Adds::kNothing, bytes)) return error;
  p.quota.OnAdded(*inode, growth);
  file.last_item = p.journal.last();
  p.gate.OnWritten(file.ino);
  if (flags.mapped) {
    p.gate.OnGrown(file.ino, at + bytes.size());
    return 0;
  }
  p.gate.OnBytesWritten(call, file.ino,
                        {.offset = at,
                         .length = bytes.size(),
                         .old_size = old_size,
                         .cached = !file.direct_io && !flags.direct,
                         .append = flags.append,
                         .misplaced = at != offset});
  if (file.direct_io && !flags.append) p.gate.OnPagesStale(file.ino);
  return 0;
}

// The reply to a write raises the kernel's size to `end`.
int PassWrite(ClientParts& p, Call& call, const Handle& file, uint64_t end, WriteFlags flags) {
  if (flags.mapped) return 0;
  const int error = file.direct_io && !flags.direct ? p.gate.PassSize(call, file.ino, end)
                                                    : p.gate.PassSizeOrTimeOut(call, file.ino, end);
  if (error == 0) p.gate.OnWriteAnswered(file.ino);
  return error;
}

// The kernel names no handle for `fchmod`, and just any writable one for the pages of a mapping.
bool IsChanged(const ClientParts& p, const Handle& file) {
  if (file.last_item != 0) return true;
  const CachedLock* lock = file.writable ? p.locks.Find({file.ino}) : nullptr;
  return lock != nullptr && lock->last_item > p.journal.settled();
}

}  // namespace

void Client::Create(Request request, Ino directory, std::string_view name, const NewInode& inode,
                    int flags) {
  item::Make make{.parent = directory,
                  .name = std::string(name),
                  .mode = ModeOf(FileType::kRegular, inode.mode),
                  .nameless = name.empty()};
  parts_->calls.Start(
      request, [&p = *parts_, make = std::move(make), umask = inode.umask, flags](Call& call) {
        return CreateOrOpen(p, call, make, umask, flags);
      });
}

void Client::Open(Request request, Ino ino, int flags) {
  // The handle exists while the call waits, so that the gate counts the file as open.
  const HandleId handle = parts_->OpenHandle(ino);
  auto body = [&p = *parts_, ino, handle, flags,
               passage = CacheGate::Passage()](Call& call) mutable {
    if (MayWrite(flags) && (p.link.read_only() || IsInSnapshot(ino))) return EROFS;
    if (const int error = p.permissions.Check(call, ino, RightsFor(flags))) return error;
    if ((flags & kOpenTruncate) != 0) {
      // The kernel drops the pages itself. Until the reply it writes none back, which blocks a drop.
      if (const int error = TruncateAtOpen(p, call, ino)) return error;
      p.handles.Find(handle)->last_item = p.journal.last();
      p.gate.OnTruncated(ino, 0);
    } else {
      if (p.cache.Get(call, ino) == nullptr) return kLacking;
      if (const int error = MayRead(flags) ? p.gate.PassFile(call, ino, passage) : 0) return error;
    }
    const Opened opened = OpenedAs(p, handle, flags, true);
    return p.Acknowledge(call, {}, [&p, opened](Call& done, const Named&) {
      if (!p.context.kernel.ReplyOpened(done.request, opened)) done.undo();
      return kReplied;
    });
  };
  parts_->calls.Start(request, std::move(body), [&p = *parts_, handle] { p.CloseHandle(handle); });
}

void Client::Read(Request request, HandleId handle, uint64_t offset, size_t size) {
  parts_->calls.Start(request, [&p = *parts_, handle, offset, size,
                                reading = Reader::Reading()](Call& call) mutable {
    const Handle* file = p.handles.FindSound(handle);
    if (file == nullptr) return EIO;
    if (size > wire::kMaxDataBytes) return EINVAL;
    if (p.cache.Get(call, file->ino) == nullptr) return kLacking;
    // Also before the reply, because an append may come between the fetch and the reply.
    p.gate.OnPagesRead(call, file->ino, offset, size);
    Reader::Pieces pieces;
    const Reader::File cached = p.cache.FileOf(file->ino);
    if (reading.tenure != cached.tenure && offset + size > cached.size)
      p.gate.OnPadded(file->ino, cached.size, offset + size);
    if (const int error = p.reader.Read(call, cached, handle, offset, size, reading, &pieces))
      return error;
    p.context.kernel.ReplyBytes(call.request, pieces);
    return kReplied;
  });
}

void Client::Write(Request request, HandleId handle, uint64_t offset, std::string_view bytes,
                   WriteFlags flags) {
  if (bytes.empty()) return parts_->context.kernel.ReplyWritten(request, 0);
  auto body = [&p = *parts_, handle, offset, data = parts_->arena.Copy(bytes), flags,
               seeking = Cache::Seeking(), passage = CacheGate::Passage(),
               number = uint64_t{0}](Call& call) mutable {
    Handle* file = number == 0 ? p.handles.FindSound(handle) : p.handles.Find(handle);
    if (file == nullptr) return EIO;
    if (number == 0) {
      // Like `fsync`, it vouches for the earlier writes through other handles.
      if (flags.sync && p.handles.TakeLoss(*file)) return EIO;
      if (const int error = WriteBytes(p, call, *file, offset, data, flags, seeking)) return error;
      number = file->last_item;
      // After EINTR the program would append the bytes again.
      call.signal = Call::Signal::kOnlyFatal;
      // The kernel has taken a stale size for the position. Unless it is told, each later append does too.
      if (flags.append && !flags.direct && file->direct_io &&
          offset + data.size() < p.cache.InodeOf(file->ino).size)
        p.gate.PassFile(call, file->ino, passage);
    }
    if (passage.round != 0 && p.gate.PassFile(call, file->ino, passage) != 0) return kLacking;
    if (const int error = flags.sync ? p.AwaitDurable(call, number) : 0) return error;
    if (const int error = PassWrite(p, call, *file, offset + data.size(), flags)) return error;
    p.context.kernel.ReplyWritten(call.request, data.size());
    return kReplied;
  };
  const Handle* mapped = flags.mapped ? parts_->handles.Find(handle) : nullptr;
  if (mapped == nullptr) return parts_->calls.Start(request, std::move(body));
  parts_->calls.Start(request, std::move(body),
                      [&p = *parts_, ino = mapped->ino] { p.OnMappedPagesLost(ino); });
}

void Client::Allocate(Request request, HandleId handle, int mode, uint64_t offset,
                      uint64_t length) {
  parts_->calls.Start(request, [&p = *parts_, handle, mode, offset, length](Call& call) {
    using Adds = ClientParts::Adds;
    const bool grows = (mode & kAllocateKeepSize) == 0;
    const int kind = mode & ~kAllocateKeepSize;
    if (kind != 0 && kind != kAllocateZeroRange && (kind != kAllocatePunchHole || grows))
      return EOPNOTSUPP;
    if (length > kMaxFileBytes || offset > kMaxFileBytes - length) return EFBIG;
    Handle* file = p.handles.FindSound(handle);
    if (file == nullptr) return EIO;
    const Adds adds = kind == kAllocatePunchHole ? Adds::kNothing : Adds::kSomething;
    if (const int error = p.Refusal(adds)) return error;
    const Inode* inode = p.cache.Get(call, file->ino, LockMode::kExclusive);
    if (inode == nullptr) return kLacking;
    if (grows && p.gate.PassSizeOrTimeOut(call, file->ino, offset + length) != 0) return kLacking;
    if (const int error = DropPrivileges(p, call, file->ino, !p.permissions.IsRoot(call)))
      return error;
    // Each of the two changes may be repeated, in case the call waits between them.
    if (grows && offset + length > inode->size) {
      const item::SetAttributes change{.ino = file->ino, .size = offset + length};
      if (const int error = p.Change(call, change, adds)) return error;
      file->last_item = p.journal.last();
    }
    if (kind != 0) {
      if (const int error = p.Change(call, item::Punch{file->ino, offset, length}, Adds::kNothing))
        return error;
      file->last_item = p.journal.last();
    }
    p.gate.OnWritten(file->ino);
    if (grows) p.gate.OnGrown(file->ino, offset + length);
    return p.Acknowledge(call);
  });
}

void Client::Seek(Request request, HandleId handle, uint64_t offset, bool hole) {
  parts_->calls.Start(request, [&p = *parts_, handle, offset, hole, passage = CacheGate::Passage(),
                                seeking = Cache::Seeking()](Call& call) mutable {
    const Handle* file = p.handles.FindSound(handle);
    if (file == nullptr) return EIO;
    const Inode* inode = p.cache.Get(call, file->ino);
    if (inode == nullptr) return kLacking;
    if (offset >= inode->size) return ENXIO;
    uint64_t found = hole ? inode->size : offset;
    if (inode->stored < inode->size || !p.cache.IsCounted(file->ino)) {
      // A dirty page of a mapping may lie in a hole. A drop writes it back.
      if (seeking == nullptr && p.gate.MayBeMapped(file->ino)) {
        if (passage.round == 0) p.gate.OnPagesStale(file->ino);
        if (const int error = p.gate.PassFile(call, file->ino, passage)) return error;
      }
      found = offset;
      if (const int error = p.cache.Seek(call, file->ino, hole, seeking, &found)) return error;
    }
    if (!hole && found >= inode->size) return ENXIO;
    p.context.kernel.ReplyOffset(call.request, std::min(found, inode->size));
    return kReplied;
  });
}

void Client::Sync(Request request, HandleId handle) {
  const uint64_t number = parts_->journal.last_unsettled();
  parts_->calls.Start(request, [&p = *parts_, handle, number](Call& call) {
    const int error = p.AwaitDurable(call, number);
    if (error == kLacking) return kLacking;
    Handle* file = p.handles.Find(handle);
    const bool lost = file != nullptr && p.handles.TakeLoss(*file);
    return lost || p.handles.FindSound(handle) == nullptr ? EIO : error;
  });
}

void Client::SyncAll(Request request) {
  const uint64_t number = parts_->journal.last_unsettled();
  parts_->calls.Start(request, [&p = *parts_, number](Call& call) {
    // Plain `sync` has no result. So it must not end early, nor take a loss away from `fsync`.
    call.signal = Call::Signal::kOnlyFatal;
    if (const int error = p.AwaitDurable(call, number)) return error;
    return p.handles.HasUnreportedLoss() ? EIO : 0;
  });
}

void Client::Flush(Request request, HandleId handle, uint64_t lock_owner) {
  const Handle* closed = parts_->handles.Find(handle);
  const bool vouches =
      parts_->context.options.sync_close && closed != nullptr && IsChanged(*parts_, *closed);
  auto body = [&p = *parts_, handle, lock_owner, vouches, was_away = false,
               number = parts_->journal.last_unsettled(),
               deadline = std::optional<env::Time>()](Call& call) mutable {
    Handle* file = p.handles.Find(handle);
    if (file == nullptr) return EBADF;
    // Nobody can repeat a `close`, so programs take its EINTR for a success.
    if (vouches) call.signal = Call::Signal::kOnlyFatal;
    if (!deadline && p.file_locking.HasLocks(file->ino, lock_owner)) {
      const env::Duration timeout = 2 * p.context.options.silence;
      deadline = p.context.executor.Now() + timeout;
      p.file_locking.DropOwner(file->ino, lock_owner, call.id);
      if (p.file_locking.HasLocks(file->ino, lock_owner))
        p.context.After(timeout, [&p, id = call.id] { p.calls.Wake(id); });
    }
    if (deadline && p.context.executor.Now() < *deadline &&
        p.file_locking.HasLocks(file->ino, lock_owner)) {
      return kLacking;
    }
    if (vouches) {
      const int error = p.AwaitDurable(call, number);
      if (error == kLacking) return kLacking;
      if (p.handles.FailsClose(*file) || error != 0) return EIO;
    }
    // Even with scratch data, a program that ends during an outage or a pause should hear of a loss.
    was_away = was_away || !p.link.linked() || p.journal.paused();
    if (was_away && !p.journal.IsSettled(call, file->last_item)) return kLacking;
    return p.handles.FindSound(handle) == nullptr ? EIO : 0;
  };
  parts_->calls.Start(request, std::move(body));
}

void Client::Release(Request request, HandleId handle) {
  parts_->CloseHandle(handle);
  parts_->context.kernel.Reply(request, 0);
}

}  // namespace cairn::mount
