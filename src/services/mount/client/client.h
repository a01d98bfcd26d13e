// Client: a mount without its kernel. It takes the kernel's requests, one function for each of
// FUSE's, and answers them through `Kernel`.
//
// A request that the cache can serve is answered inside the call. Others wait, without a deadline.
// Views are valid only during the call. Flags, modes and error numbers are Linux's. Everything runs
// on one loop. The comments name the reply for a success; an error always comes by Kernel::Reply.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/network.h"
#include "src/services/mount/client/kernel.h"
#include "src/services/mount/client/options.h"
#include "src/services/mount/tree/item.h"

namespace cairn::mount {

struct ClientParts;

// A new inode. It belongs to the caller.
struct NewInode {
  uint32_t mode = 0;  // with the type
  uint32_t umask = 0;
  uint32_t device = 0;
  std::string_view target{};  // of a symlink
};

struct WriteFlags {
  bool append = false;  // the request's flags have O_APPEND, and it does not come from a mapping
  bool sync = false;    // O_SYNC or O_DSYNC
  bool kill_suid = false;
  bool mapped = false;
  bool direct = false;  // O_DIRECT
};

struct SetFlags {
  std::optional<HandleId> handle{};
  bool kill_suid = false;
  bool touches = false;  // it only sets times to now
};

class Client {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // `kernel` is not used before the first request. Callbacks must not destroy the client.
  Client(env::Executor& executor, env::Network& network, Kernel& kernel, ClientOptions options);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  // Waiting requests get no reply. A `done` of a drop may still be called, and does nothing.
  ~Client();

  // Opens a session. An error says why that failed, and what to do. Make requests only after Ok.
  //
  // `failed` runs if the mount cannot go on later: the file system was removed or restored. All
  // requests then get EIO. If only the user is refused, or the site has handed over, the mount keeps
  // trying.
  void Start(Done started, Done failed);
  // Collects the dirty pages of mappings. From then on, waiting and new requests get ENOTCONN. It waits
  // until the journal is durable, and ends the session.
  // DataLoss: changes were lost since Start, or `timeout` ran out first. The message counts them.
  void Stop(env::Duration timeout, Done stopped);
  // After Stop: its timeout ends now.
  void StopWaiting();

  // After Start. Changes then get EROFS.
  bool read_only() const;
  // After Start. It has mounted a snapshot, so nobody can change its files.
  bool frozen() const;
  // After Start. The folder that is mounted.
  Ino root() const;
  const ClientStats& stats() const;
  bool connected() const;
  // The one in use, or the last one that was tried.
  const env::Address& gateway() const;
  // 0 while it has none.
  SessionId session() const;
  // For the next connections. The list must not be empty.
  void SetGateways(std::vector<env::Address> gateways);

  // Another site serves now. Calls fail from here on, and Stop waits for nothing.
  void GiveUpSite(const std::string& why);

  // A signal has come. The request may get EINTR, inside this call or later. `fatal`: the process
  // is known to die of it, so there is no reason to wait. Unknown requests are ignored.
  void Interrupt(Request request, bool fatal = false);
  void Forget(Ino ino, uint64_t lookups);

  // ---- Names

  // The kernel asks for "." and ".." only to resolve a file handle, so `directory` may then be any number.
  void Lookup(Request request, Ino directory, std::string_view name);  // ReplyNamed
  // MKNOD, MKDIR and SYMLINK.
  void Make(Request request, Ino directory, std::string_view name,
            const NewInode& inode);                                           // ReplyNamed
  void Link(Request request, Ino ino, Ino directory, std::string_view name);  // ReplyNamed
  void Unlink(Request request, Ino directory, std::string_view name);
  void RemoveDirectory(Request request, Ino directory, std::string_view name);
  // `flags` as for renameat2.
  void Rename(Request request, Ino directory, std::string_view name, Ino to_directory,
              std::string_view to_name, uint32_t flags);
  void OpenDirectory(Request request, Ino ino);  // ReplyOpened
  // ReplyEntries, with "." and "..". `most` is the number of entries that could fit. Any handle
  // of any mount takes the offsets.
  // `plus`: it is a READDIRPLUS.
  void ReadDirectory(Request request, HandleId handle, uint64_t offset, size_t most, bool plus);

  // ---- Attributes

  // ReplyAttributes. `by_handle`: the request has FUSE_GETATTR_FH.
  void GetAttributes(Request request, Ino ino, bool by_handle);
  // ReplyAttributes. For "now", pass the time.
  void SetAttributes(Request request, const item::SetAttributes& change, SetFlags flags);
  void ReadLink(Request request, Ino ino);  // ReplyBytes
  // ReplyBytes, or ReplySize if `size` is 0.
  void GetXattr(Request request, Ino ino, std::string_view name, size_t size);
  void ListXattrs(Request request, Ino ino, size_t size);
  // `flags` as for setxattr.
  void SetXattr(Request request, Ino ino, std::string_view name, std::string_view value, int flags);
  void RemoveXattr(Request request, Ino ino, std::string_view name);
  void GetSpace(Request request);  // ReplySpace

  // ---- Files

  // `flags` as for open. An empty name stands for O_TMPFILE.
  void Create(Request request, Ino directory, std::string_view name, const NewInode& inode,
              int flags);                          // ReplyCreated
  void Open(Request request, Ino ino, int flags);  // ReplyOpened
  // ReplyBytes. Reads and writes have at most kMaxWriteBytes.
  void Read(Request request, HandleId handle, uint64_t offset, size_t size);
  void Write(Request request, HandleId handle, uint64_t offset, std::string_view bytes,
             WriteFlags flags);  // ReplyWritten
  // `mode` as for fallocate. It reserves no space.
  void Allocate(Request request, HandleId handle, int mode, uint64_t offset, uint64_t length);
  // SEEK_HOLE, or else SEEK_DATA.
  void Seek(Request request, HandleId handle, uint64_t offset, bool hole);  // ReplyOffset
  // FSYNC and FSYNCDIR.
  void Sync(Request request, HandleId handle);
  // SYNCFS.
  void SyncAll(Request request);
  // Each `close`. It drops the owner's `fcntl` locks, so do not set FOPEN_NOFLUSH. A dying
  // process sends it too, so it waits for that only briefly. See also ClientOptions::sync_close.
  void Flush(Request request, HandleId handle, uint64_t lock_owner);
  // RELEASE and RELEASEDIR. It drops the file locks that were set through the handle.
  void Release(Request request, HandleId handle);

  // ---- `fcntl` and `flock`. The client fills in FileLock::session.

  void GetFileLock(Request request, HandleId handle, const FileLock& lock);  // ReplyFileLock
  enum class Locking : uint8_t { kTry, kWait, kUnlock };
  void SetFileLock(Request request, HandleId handle, const FileLock& lock, Locking how);

 private:
  std::unique_ptr<ClientParts> parts_;
};

}  // namespace cairn::mount
