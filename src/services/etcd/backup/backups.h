// Backups: makes etcd databases, or another Content, of the state of a running member, as streams of
// bytes.
//
// Each backup has a folder of its own, with hard links to the store's files. So the member goes on
// writing meanwhile, and the disk keeps what its merges replace until the backup ends. The reading
// is done on a thread of its own, only when the reader asks for the next piece.
//
//   a crash     leaves the folder, which the next start removes
//   an error    ends the stream, so its reader never has a complete file
//
// On the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/status.h"
#include "src/cluster/member/gather.h"
#include "src/env/file.h"
#include "src/env/routine.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::backup {

// A backup in another format than etcd's. It is made, used and destroyed off the loop's thread, unless
// the store closes.
class Content {
 public:
  virtual ~Content() = default;
  // The next piece. Empty: there are no more.
  virtual Result<std::string> Next() = 0;
};

// Where a member's backups come from.
struct Source {
  env::FileSystem* files = nullptr;
  // The folders of backups begin with this path. They are on the store's file system, and each
  // start of the member removes them.
  std::string folder;
  // Opens a set of the store's files to read them only. Empty: there is nothing to back up, because
  // this member's state is damaged.
  std::function<Result<std::unique_ptr<mvcc::SortedFiles>>(env::FileSystem&, const std::string&)>
      open = {};
  // Called when a backup's files are damaged. The store shares most of them, but not all.
  std::function<void()> check_store = {};
  // Called when a client has got a whole backup.
  std::function<void()> sent = {};
  // The names of the cluster's other stores, for the log.
  std::function<std::string()> left_out = {};
  // Empty: the backups are etcd databases.
  std::function<std::unique_ptr<Content>(std::unique_ptr<mvcc::SortedFiles>)> content = {};
  // If it points to a function, that makes the folder, and not the store.
  const member::Gather* gather = nullptr;
  int64_t gather_since = 0;  // see member::Gather
  // Is called on the loop once the folder is made. True: it lacks the versions up to that revision.
  std::function<void(bool partial)> gathered = {};
};

struct Piece {
  std::string bytes;       // empty: there are no more
  uint64_t remaining = 0;  // how much of the database follows
};

class Backup : public std::enable_shared_from_this<Backup> {
 public:
  Backup(env::Executor& executor, mvcc::Store& store, const Source& source, std::string folder,
         std::function<void()> removed);
  Backup(const Backup&) = delete;
  Backup& operator=(const Backup&) = delete;
  ~Backup();

  // Gets the next piece of the database. After the last one come its SHA-256, as etcd's clients
  // expect it, and an empty piece. A Content gets no hash. Call it again only after `done` got a piece.
  // `done` does not run after End.
  //
  // DataLoss: the store's files are damaged.
  using Done = absl::AnyInvocable<void(Result<Piece>)>;
  void Next(Done done);
  // Only before the first Next.
  void SetGatherSince(int64_t revision) { source_.gather_since = revision; }
  // The reader needs no more. The folder is removed in the background, and then this object.
  void End();
  // Rises while Source::gather works.
  uint64_t gathered_bytes() const { return gathering_ ? gathering_->bytes() : 0; }

 private:
  class Stream;  // used on the worker only

  // kNew -> kLinking -> kReading -> kRemoving. If the reader leaves while the store makes the
  // folder, kUnwanted comes before kRemoving.
  enum class State : uint8_t { kNew, kLinking, kReading, kUnwanted, kRemoving };

  void OnLinked(const Status& made);
  env::Routine<Status> Plan();
  void Read();
  void Remove();

  env::Executor& executor_;
  mvcc::Store& store_;
  const std::string folder_;
  const std::function<void()> removed_;
  Source source_;
  std::unique_ptr<member::Gathering> gathering_;
  State state_ = State::kNew;
  Done done_;
  std::optional<env::Routine<Status>> plan_;
  std::atomic<bool> stop_ = false;
  const std::unique_ptr<Stream> stream_;
  const std::unique_ptr<env::Worker> worker_;
};

class Backups {
 public:
  // Each one takes a thread, about 100 MB of memory and the disk's time.
  static constexpr size_t kMost = 2;

  // All outlive it.
  Backups(env::Executor& executor, mvcc::Store& store, Source source)
      : executor_(executor), store_(store), source_(std::move(source)) {}
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  // The backup lives until its End, or until this object is destroyed. Errors: kTooManyRequests,
  // Unavailable.
  Result<std::weak_ptr<Backup>> Begin() { return Begin(source_); }
  Result<std::weak_ptr<Backup>> Begin(const Source& source);

 private:
  env::Executor& executor_;
  mvcc::Store& store_;
  const Source source_;
  std::map<uint64_t, std::shared_ptr<Backup>> running_;
  uint64_t last_ = 0;
};

}  // namespace cairn::etcd::backup
