// The model's calls about open files.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "sim/mount/model_kernel.h"
#include "src/services/mount/client/flags.h"

namespace cairn::sim::fs {

Routine ModelKernel::Create(Syscall& call, InodePtr directory, std::string name, int flags,
                            File* file) {
  const uint32_t mode = mount::ModeOf(mount::FileType::kRegular, 0644);
  call.intent = {0, mount::item::Make{directory->ino, name, Ino(UINT64_MAX), mode}};
  const auto create = [&](mount::Client& client, mount::Request request) {
    client.Create(request, directory->ino, name, {.mode = mode}, flags);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, create, &answer)) co_return error;
  co_await AddName(directory, name, answer, &file->inode);
  *file = {file->inode, answer.opened, answer.session};
  co_return 0;
}

Routine ModelKernel::Open(Syscall& call, InodePtr directory, std::string name, int flags,
                          bool create, File* file) {
  InodePtr inode;
  if (create) {
    Locks locks(device_);
    int error = co_await Prepare(call, locks, directory, name, &inode);
    if (error == 0 && inode == nullptr) error = co_await Create(call, directory, name, flags, file);
    if (error != 0) co_return error;
  } else {
    if (const int error = co_await Step(call, directory, name, &inode)) co_return error;
    if (inode == nullptr) co_return ENOENT;
  }
  if (inode == nullptr) co_return co_await FinishOpen(call, flags, *file);
  if ((flags & mount::kOpenExclusive) != 0) co_return EEXIST;
  co_return co_await OpenInode(call, inode, flags, file);
}

Routine ModelKernel::OpenInode(Syscall& call, InodePtr inode, int flags, File* file) {
  if (!inode->is(mount::FileType::kRegular)) co_return EISDIR;
  if (const int error = co_await Refresh(call, inode, false, nullptr)) co_return error;
  Locks locks(device_);
  if ((flags & mount::kOpenTruncate) != 0) co_await Lock(locks, inode);
  const auto open = [&](mount::Client& client, mount::Request request) {
    client.Open(request, inode->ino, flags);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, open, &answer)) co_return error;
  *file = {inode, answer.opened, answer.session};
  co_return co_await FinishOpen(call, flags, *file);
}

Routine ModelKernel::FinishOpen(const Syscall& call, int flags, File& file) {
  const bool truncates = (flags & mount::kOpenTruncate) != 0;
  file.changes = call.changes;
  if (truncates) {
    file.inode->attributes.size = 0;
    Invalidate(*file.inode);
  }
  if (truncates || !file.opened.keep_cache) co_await DropPages(file.inode);
  co_return 0;
}

Routine ModelKernel::LockPages(InodePtr inode, uint64_t first, uint64_t last) {
  for (uint64_t page = first; page <= last; ++page) {
    while (!inode->locked_pages.insert(page).second) co_await device_.Wait();
  }
  co_return 0;
}

void ModelKernel::UnlockPages(Inode& inode, uint64_t first, uint64_t last) {
  for (uint64_t page = first; page <= last; ++page) inode.locked_pages.erase(page);
  device_.Notify();
}

Routine ModelKernel::ReadPage(Syscall& call, File& file, uint64_t page) {
  Inode& inode = *file.inode;
  const auto read = [&](mount::Client& client, mount::Request request) {
    client.Read(request, file.opened.handle, page * kPageBytes, kPageBytes);
  };
  const Sent sent = Mark();
  Answer answer;
  if (const int error = co_await device_.Ask(call, read, &answer)) co_return error;
  // A short reply shows the end of the file.
  const uint64_t end = page * kPageBytes + answer.bytes.size();
  if (answer.bytes.size() < kPageBytes && end < inode.attributes.size &&
      inode.version <= sent.version && !inode.locked) {
    inode.attributes.size = end;
    inode.version = ++version_;
  }
  answer.bytes.resize(kPageBytes);
  inode.pages[page] = answer.bytes;
  co_return 0;
}

Routine ModelKernel::Read(Syscall& call, File& file, uint64_t offset, size_t size) {
  Inode& inode = *file.inode;
  Answer answer;
  if (file.opened.direct_io) {
    const auto read = [&](mount::Client& client, mount::Request request) {
      client.Read(request, file.opened.handle, offset, size);
    };
    if (const int error = co_await device_.Ask(call, read, &answer)) co_return error;
  } else if (const int error = co_await Refresh(call, file.inode, true, nullptr)) {
    co_return error;
  }
  for (uint64_t at = offset;
       !file.opened.direct_io && at < std::min(offset + size, inode.attributes.size);) {
    const uint64_t page = at / kPageBytes;
    co_await LockPages(file.inode, page, page);
    int error = 0;
    if (inode.pages.contains(page)) {
      ++counts_["cached pages"];
    } else {
      error = co_await ReadPage(call, file, page);
    }
    UnlockPages(inode, page, page);
    if (error != 0) co_return error;
    const uint64_t end = std::min({offset + size, inode.attributes.size, (page + 1) * kPageBytes});
    if (end > at) answer.bytes += inode.pages[page].substr(at % kPageBytes, end - at);
    at = offset + answer.bytes.size();
  }
  tree_.CheckBytes(call, inode.ino, offset, size, answer.bytes);
  co_return 0;
}

Routine ModelKernel::Write(Syscall& call, File& file, uint64_t offset, bool sync) {
  Inode& inode = *file.inode;
  Locks locks(device_);
  co_await Lock(locks, file.inode);
  call.append = file.opened.direct_io;
  if (call.append) offset = inode.attributes.size;
  const uint64_t end = offset + call.bytes.size();
  const uint64_t first = offset / kPageBytes, last = (end - 1) / kPageBytes;
  if (!call.append) co_await LockPages(file.inode, first, last);
  // Cached pages are not locked during the request. One that is read anew meanwhile lacks the bytes.
  bool cached = !call.append;
  for (uint64_t page = first; page <= last; ++page) cached = cached && inode.pages.contains(page);
  if (cached) UnlockPages(inode, first, last);
  inode.dropped_pages.clear();
  call.fsync = sync;
  const auto write = [&](mount::Client& client, mount::Request request) {
    client.Write(request, file.opened.handle, offset, call.bytes, {call.append, sync});
  };
  Answer answer;
  const int error = co_await device_.Ask(call, write, &answer);
  for (uint64_t at = offset; at < end && error == 0 && !call.append; ++at) {
    const uint64_t page = at / kPageBytes;
    if (cached && inode.dropped_pages.contains(page)) continue;
    if (at % kPageBytes == 0 && at + kPageBytes <= end) inode.pages[page].resize(kPageBytes);
    if (inode.pages.contains(page)) inode.pages[page][at % kPageBytes] = call.bytes[at - offset];
  }
  if (!call.append && !cached) UnlockPages(inode, first, last);
  if (error != 0) {
    // The write may have been made, and then lost.
    Invalidate(inode);
    co_return error;
  }
  inode.attributes.size = std::max(inode.attributes.size, end);
  Invalidate(inode);
  file.changes.push_back(call.changes.back());
  if (sync) tree_.Promise(call.changes.back());
  co_return 0;
}

Routine ModelKernel::Punch(Syscall& call, File& file, uint64_t offset, uint64_t length) {
  Locks locks(device_);
  co_await Lock(locks, file.inode);
  const auto punch = [&](mount::Client& client, mount::Request request) {
    client.Allocate(request, file.opened.handle,
                    mount::kAllocatePunchHole | mount::kAllocateKeepSize, offset, length);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, punch, &answer)) co_return error;
  file.changes.push_back(call.changes.back());
  co_await DropPages(file.inode);
  Invalidate(*file.inode);
  co_return 0;
}

Routine ModelKernel::SeekData(Syscall& call, File& file, uint64_t offset) {
  Locks locks(device_);
  co_await Lock(locks, file.inode);
  const auto seek = [&](mount::Client& client, mount::Request request) {
    client.Seek(request, file.opened.handle, offset, /*hole=*/false);
  };
  Answer answer;
  const int error = co_await device_.Ask(call, seek, &answer);
  if (error != 0 && error != ENXIO) co_return error;
  const std::string zeros(error == ENXIO ? kPageBytes : answer.offset - offset, '\0');
  tree_.CheckBytes(call, file.inode->ino, offset, zeros.size(), zeros);
  co_return 0;
}

Routine ModelKernel::Sync(Syscall& call, File& file) {
  Stamp last = 0;
  call.fsync = true;
  const auto sync = [&](mount::Client& client, mount::Request request) {
    last = tree_.LastOf(client.session());
    client.Sync(request, file.opened.handle);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, sync, &answer)) co_return error;
  tree_.Promise(last);
  for (const Stamp change : file.changes) tree_.Promise(change);
  ++counts_["syncs"];
  co_return 0;
}

Routine ModelKernel::SetLock(Syscall& call, File& file, mount::FileLock lock,
                             mount::Client::Locking how, SessionId* session) {
  const auto set = [&](mount::Client& client, mount::Request request) {
    client.SetFileLock(request, file.opened.handle, lock, how);
  };
  Answer answer;
  if (const int error = co_await device_.Ask(call, set, &answer)) co_return error;
  *session = answer.session;
  co_return 0;
}

Routine ModelKernel::Close(Syscall& call, File& file, uint64_t owner) {
  const auto flush = [&](mount::Client& client, mount::Request request) {
    client.Flush(request, file.opened.handle, owner);
  };
  const auto release = [&](mount::Client& client, mount::Request request) {
    client.Release(request, file.opened.handle);
  };
  Answer answer;
  if (file.inode != nullptr) co_await device_.Ask(call, flush, &answer);
  co_await device_.Ask(call, release, &answer);
  file = {};
  co_return 0;
}

}  // namespace cairn::sim::fs
