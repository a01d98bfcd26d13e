// Kernel: all that the client knows of the kernel. FUSE implements it, and so does the simulator's
// model. Everything here is called on the client's loop, and must not call the client back inside.
//
// The client relies on this setup: `default_permissions`, AUTO_INVAL_DATA, ATOMIC_O_TRUNC, POSIX_ACL,
// DONT_MASK and EXPORT_SUPPORT are on. The writeback cache and cached listings are off. Symlinks may be
// cached.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/env/time.h"
#include "src/services/mount/tree/records.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount {

// A request of the kernel. No two unanswered ones have the same number, and none has 0.
struct Request : StrongInt<Request> {
  using StrongInt::StrongInt;
};

// An open file or directory.
struct HandleId : StrongInt<HandleId> {
  using StrongInt::StrongInt;
};

// The timeouts say for how long the kernel may cache. They are often 0.
struct Attributes {
  Ino ino{};
  const Inode* inode = nullptr;
  env::Duration timeout{0};
  std::optional<Timestamp> mtime{};  // in place of the inode's
  // Only for GETATTR: drop the attributes first. The kernel then passes them on, but keeps its own.
  bool only_for_caller = false;
};

struct Named {
  Attributes attributes{};  // with inode number 0 and no inode: the name does not exist
  env::Duration name_timeout{0};
  uint32_t generation = 0;  // the kernel puts it into file handles, beside the inode's number
};

struct Opened {
  HandleId handle{};
  bool keep_cache = false;
  bool direct_io = false;
};

struct DirectoryEntry {
  std::string_view name{};
  Entry entry{};
  uint64_t next_offset = 0;
  Named named{};  // for READDIRPLUS; with inode number 0, the kernel looks the name up itself
};

// The process behind a request.
struct Credentials {
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t thread = 0;  // 0: unknown
};

class Kernel {
 public:
  // ---- Replies. Each request gets exactly one. Arguments are valid only during the call. Write the
  // reply to the kernel inside the call, so that it comes before each later drop.

  // An errno, or 0 for a success that has nothing to say.
  virtual void Reply(Request request, int error) = 0;
  virtual void ReplyAttributes(Request request, const Attributes& attributes) = 0;
  // These return false if the kernel no longer waits for the reply. It then neither forgets the
  // inode nor releases the handle, so the client does that itself.
  virtual bool ReplyNamed(Request request, const Named& named) = 0;
  virtual bool ReplyOpened(Request request, const Opened& opened) = 0;
  virtual bool ReplyCreated(Request request, const Named& named, const Opened& opened) = 0;
  virtual void ReplyBytes(Request request, std::span<const std::string_view> pieces) = 0;
  virtual void ReplyWritten(Request request, size_t bytes) = 0;
  // Send as many of the first ones as fit, and return how many. None: the listing has ended.
  virtual size_t ReplyEntries(Request request, std::span<const DirectoryEntry> entries) = 0;
  virtual void ReplyOffset(Request request, uint64_t offset) = 0;
  // The size of an xattr, or of the list of their names.
  virtual void ReplySize(Request request, size_t bytes) = 0;
  // Null: no lock conflicts. The pid is 0 if the holder is on another machine.
  virtual void ReplyFileLock(Request request, const FileLock* conflict) = 0;
  virtual void ReplySpace(Request request, const wire::Space& space) = 0;

  virtual Credentials CallerOf(Request request) = 0;
  // Whether the process behind an unanswered request has this supplementary group. It is rarely asked.
  // No value: the mount cannot see that process.
  virtual std::optional<bool> IsInGroup(Request request, uint32_t gid) = 0;
  virtual uint64_t PageBytes() const = 0;

  // ---- Drops. They run off the loop, and `done` runs on the loop, never inside the call. Drops of
  // names and of pages may block until other requests are answered. So attributes, names and pages
  // each need a queue of their own. Many drops may wait at once. Errors are ignored.

  // notify_inval_inode with offset -1. `known` is false for ENOENT.
  virtual void DropAttributes(Ino ino, absl::AnyInvocable<void(bool known)> done) = 0;
  // notify_inval_entry.
  virtual void DropName(Ino directory, std::string name, absl::AnyInvocable<void()> done) = 0;
  // notify_inval_inode with that range. Length 0 reaches to the end.
  virtual void DropPages(Ino ino, uint64_t offset, uint64_t length,
                         absl::AnyInvocable<void()> done) = 0;
  // notify_store, in the queue of the pages. It makes the kernel's size at least `offset` + 1.
  virtual void StoreByte(Ino ino, uint64_t offset, char byte, absl::AnyInvocable<void()> done) = 0;
  // notify_prune, in the queue of the pages. The kernel forgets the inode unless that is in use.
  virtual bool CanPrune() const = 0;
  virtual void Prune(Ino ino) = 0;

 protected:
  ~Kernel() = default;
};

}  // namespace cairn::mount
