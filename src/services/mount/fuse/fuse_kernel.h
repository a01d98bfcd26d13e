// FuseKernel: the real kernel, for a Client. It reads requests from /dev/fuse on the loop, and
// operations.cc turns them into calls of the client.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <linux/fuse.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/posix/descriptor.h"
#include "src/env/posix/fd_watch.h"
#include "src/env/timer.h"
#include "src/services/mount/client/client.h"
#include "src/services/mount/fuse/handle_guard.h"
#include "src/services/mount/fuse/libfuse.h"
#include "src/services/mount/fuse/mount_point.h"

namespace cairn::mount {

// A process has only one.
class FuseKernel final : public Kernel {
 public:
  FuseKernel(env::posix::Loop& loop, const Libfuse& libfuse);
  FuseKernel(const FuseKernel&) = delete;
  FuseKernel& operator=(const FuseKernel&) = delete;
  ~FuseKernel() { Unmount(); }

  // Before Mount. The kernel then resolves only the handles of inodes that it has cached.
  void RefuseFileHandles() { exports_ = false; }
  // `path` comes from PrepareMountPoint, and `options` are libfuse's. `unmounted` runs when the kernel
  // ends the connection. `client` must live until Unmount.
  Status Mount(Client& client, const std::string& path, const std::vector<std::string>& options,
               env::Task unmounted);
  // Call it outside the loop, after the client has stopped. It runs the loop until no drop is left.
  void Unmount();

  // ---- For operations.cc, while a request is being read.

  static FuseKernel& instance() { return *instance_; }
  Client& client() { return *client_; }
  const Libfuse& libfuse() const { return libfuse_; }
  Timestamp now() const { return loop_.UnixNanos(); }
  // The request as the kernel has sent it. Its arguments follow it.
  const fuse_in_header& header() const { return *header_; }
  template <class Arguments>
  const Arguments& arguments() const {
    return *reinterpret_cast<const Arguments*>(header_ + 1);
  }
  // The kernel's node ids are the numbers of inodes, except for the mount's root.
  Ino InoOf(fuse_ino_t node) const { return node == FUSE_ROOT_ID ? root_ : Ino(node); }
  fuse_ino_t NodeOf(Ino ino) const { return ino == root_ ? FUSE_ROOT_ID : ino.value; }
  // `reply_bytes` is the room for ReplyEntries.
  Request Accept(fuse_req_t request, size_t reply_bytes = 0);
  // Accepts and serves the lookup of "." with which the kernel resolves a file handle.
  void ResolveHandle(fuse_req_t request, Ino ino);
  HandleGuard& handle_guard() { return handle_guard_; }

  // ---- Kernel

  void Reply(Request request, int error) override;
  void ReplyAttributes(Request request, const Attributes& attributes) override;
  bool ReplyNamed(Request request, const Named& named) override;
  bool ReplyOpened(Request request, const Opened& opened) override;
  bool ReplyCreated(Request request, const Named& named, const Opened& opened) override;
  void ReplyBytes(Request request, std::span<const std::string_view> pieces) override;
  void ReplyWritten(Request request, size_t bytes) override;
  size_t ReplyEntries(Request request, std::span<const DirectoryEntry> entries) override;
  void ReplyOffset(Request request, uint64_t offset) override;
  void ReplySize(Request request, size_t bytes) override;
  void ReplyFileLock(Request request, const FileLock* conflict) override;
  void ReplySpace(Request request, const wire::Space& space) override;
  Credentials CallerOf(Request request) override { return unanswered_.at(request).caller; }
  uint64_t PageBytes() const override;
  std::optional<bool> IsInGroup(Request request, uint32_t gid) override;
  void DropAttributes(Ino ino, absl::AnyInvocable<void(bool known)> done) override;
  void DropName(Ino directory, std::string name, absl::AnyInvocable<void()> done) override;
  void DropPages(Ino ino, uint64_t offset, uint64_t length,
                 absl::AnyInvocable<void()> done) override;
  void StoreByte(Ino ino, uint64_t offset, char byte, absl::AnyInvocable<void()> done) override;
  bool CanPrune() const override { return can_prune_; }
  void Prune(Ino ino) override;

 private:
  struct Unanswered {
    fuse_req_t request = nullptr;  // null for SYNCFS, which bypasses libfuse
    size_t reply_bytes = 0;
    uint32_t opcode = 0;
    Credentials caller{};
    std::optional<bool> in_group{};  // of the inode; the kernel says so when it sets an ACL
  };

  void ReadRequests();
  void Process(size_t bytes);
  Status AwaitInitialization();
  void Initialize();
  // Returns SyncBell::file_system, if there is one.
  env::posix::Descriptor ListenForSync();
  void ReadBell();
  void SyncAll(Request request);
  size_t ShortenSetXattr(size_t bytes);
  void OnInterrupt(Request request);
  void CheckSignals();
  void WidenReadAhead() const;
  Request Record(fuse_req_t request, size_t reply_bytes);
  Unanswered Take(Request request);
  void Drop(env::Worker& worker, env::Task work, env::Task done);

  static inline FuseKernel* instance_ = nullptr;

  env::posix::Loop& loop_;
  const Libfuse libfuse_;
  Client* client_ = nullptr;
  Ino root_;
  bool exports_ = true;
  bool can_prune_ = false;
  bool long_setxattr_ = false;
  bool needs_bell_ = false;
  std::optional<bool> in_group_;  // for the request that is being read
  env::Task unmounted_;
  std::string path_;
  std::optional<dev_t> device_;
  fuse_session* session_ = nullptr;
  std::optional<ConnectionGuard> guard_;
  std::optional<env::posix::FdWatch> watch_;
  env::posix::Descriptor bell_;  // SyncBell::connection
  std::optional<env::posix::FdWatch> bell_watch_;

  std::vector<uint64_t> buffer_;  // of the request; words, for their alignment
  fuse_in_header* const header_;
  absl::flat_hash_map<Request, Unanswered> unanswered_;
  HandleGuard handle_guard_{loop_};
  std::vector<Request> interrupted_;
  env::Timer signal_timer_{loop_};

  bool closing_ = false;
  size_t drops_ = 0;  // whose `done` has not run
  std::unique_ptr<env::Worker> attributes_worker_;
  std::unique_ptr<env::Worker> names_worker_;
  std::unique_ptr<env::Worker> pages_worker_;
};

// The table for libfuse.
fuse_lowlevel_ops FuseOperations();

}  // namespace cairn::mount
