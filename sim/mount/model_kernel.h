// ModelKernel: the part of Linux that a mount has to live with. It caches names, attributes and
// pages. It holds the locks of inodes and pages during requests, so drops block behind them. It
// applies replies late, and discards attributes that a drop has overtaken.
//
// A new mtime drops the pages in only some kernels, because that would hide faults of the gate.
//
// Each routine is one step of a call, checks what it sees against the tree, and returns an errno.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/mount/device.h"

namespace cairn::sim::fs {

class ModelKernel {
 public:
  struct Inode;
  using InodePtr = std::shared_ptr<Inode>;

  struct Dentry {
    InodePtr inode;  // null: the name is absent
    env::Time until;
  };
  struct Inode {
    bool is(mount::FileType type) const { return attributes.type() == type; }

    Ino ino;
    uint64_t lookups = 0;
    mount::Inode attributes;
    env::Time until;
    uint64_t version = 0;
    bool locked = false;
    std::map<std::string, std::shared_ptr<Dentry>> names;
    std::map<uint64_t, std::string> pages;
    std::set<uint64_t> locked_pages;
    std::set<uint64_t> dropped_pages;  // since the last write began
  };
  struct File {
    InodePtr inode;
    mount::Opened opened{};
    SessionId session{};  // in which it was opened
    std::vector<Stamp> changes{};
  };

  ModelKernel(Device& device, PlainTree& tree, Counts& counts);
  ~ModelKernel();

  const InodePtr& root() const { return root_; }
  // Forgets some names, and with them inodes.
  void Shrink();
  // Forgets the stale names that a mount cannot tell from a use, such as a working directory.
  // Linux keeps them until it needs the memory. Regular files get no such help.
  void ReclaimRemoved();

  // ---- Names (kernel_names.cc)

  // `found` is null if the name is absent.
  Routine Step(Syscall& call, InodePtr directory, std::string name, InodePtr* found);
  // Resolves a file handle, and the parent of a directory. `found` is null after an error.
  Routine FindByHandle(Syscall& call, Ino ino, InodePtr* found);
  Routine Stat(Syscall& call, InodePtr inode);
  Routine Make(Syscall& call, InodePtr directory, std::string name, uint32_t mode);
  Routine Link(Syscall& call, InodePtr inode, InodePtr directory, std::string name);
  Routine Unlink(Syscall& call, InodePtr directory, std::string name);
  Routine Rename(Syscall& call, InodePtr from, InodePtr to, mount::item::Rename rename);
  // Checks a whole listing, also for the absence of the others among `all_names`. Sometimes it
  // opens the directory anew for each page, as an NFS server does.
  Routine List(Syscall& call, InodePtr directory, std::set<std::string> all_names);
  Routine SetAttributes(Syscall& call, InodePtr inode, mount::item::SetAttributes change);
  Routine SetXattr(Syscall& call, InodePtr inode, std::string value);
  Routine GetXattr(Syscall& call, InodePtr inode);

  // ---- Files (kernel_files.cc)

  Routine Open(Syscall& call, InodePtr directory, std::string name, int flags, bool create,
               File* file);
  Routine OpenInode(Syscall& call, InodePtr inode, int flags, File* file);
  Routine Read(Syscall& call, File& file, uint64_t offset, size_t size);
  // Writes `call.bytes`.
  Routine Write(Syscall& call, File& file, uint64_t offset, bool sync);
  Routine Punch(Syscall& call, File& file, uint64_t offset, uint64_t length);
  // Checks that the hole at `offset`, if there is one, has only zeros.
  Routine SeekData(Syscall& call, File& file, uint64_t offset);
  Routine Sync(Syscall& call, File& file);
  // `session` gets the one in which it succeeded.
  Routine SetLock(Syscall& call, File& file, mount::FileLock lock, mount::Client::Locking how,
                  SessionId* session);
  Routine Close(Syscall& call, File& file, uint64_t owner);

 private:
  // Unlocks the inodes that Lock has put here.
  struct Locks {
    explicit Locks(Device& of) : device(of) {}
    ~Locks();
    Device& device;
    std::vector<InodePtr> inodes;
  };
  // The counters at the time of a request. A reply without them always counts.
  struct Sent {
    uint64_t version = 0;
    uint64_t evictions = 0;
  };

  Sent Mark() const { return {version_, evictions_}; }
  InodePtr Find(Ino ino) const;
  InodePtr Add(Ino ino);
  void Prune(const InodePtr& inode);
  void Invalidate(Inode& inode);
  Routine Lock(Locks& locks, InodePtr inode);
  Routine Apply(InodePtr inode, const Answer& answer, Sent sent);
  // Takes the inode that a reply names.
  Routine Adopt(const Answer& answer, Sent sent, InodePtr* inode);
  Routine Refresh(Syscall& call, InodePtr inode, bool by_handle, mount::Inode* seen);
  Routine DropPages(InodePtr inode, uint64_t offset = 0, uint64_t length = 0);
  Routine Work(Device::Queue queue);
  Routine Notified(Device::Queue queue, InodePtr inode, const Drop& drop);

  Routine LookUpUncached(Syscall& call, Ino ino, std::string name, InodePtr* found);
  Routine Resolve(Syscall& call, InodePtr directory, std::string name, bool locked,
                  InodePtr* found);
  // Locks the directory, and then looks the name up and checks the permission.
  Routine Prepare(Syscall& call, Locks& locks, InodePtr directory, std::string name,
                  InodePtr* found);
  Routine AddName(InodePtr directory, std::string name, const Answer& answer, InodePtr* inode);
  Routine ReadDirectory(Syscall& call, InodePtr directory, mount::HandleId handle, uint64_t offset,
                        Answer* answer);
  Routine Create(Syscall& call, InodePtr directory, std::string name, int flags, File* file);
  Routine FinishOpen(const Syscall& call, int flags, File& file);
  Routine ReadPage(Syscall& call, File& file, uint64_t page);
  Routine LockPages(InodePtr inode, uint64_t first, uint64_t last);
  void UnlockPages(Inode& inode, uint64_t first, uint64_t last);

  Device& device_;
  PlainTree& tree_;
  Counts& counts_;
  const bool heeds_mtime_ = device_.random().Chance(0.3);
  uint64_t version_ = 1;
  uint64_t evictions_ = 0;
  std::map<Ino, std::weak_ptr<Inode>> inodes_;
  InodePtr root_;
  std::vector<Routine> workers_;
};

}  // namespace cairn::sim::fs
