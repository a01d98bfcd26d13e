// StepWork: applies one step of a link. It takes several turns only for a large truncation.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/conflicts.h"
#include "src/services/mount/machine/contents.h"
#include "src/services/mount/machine/locks.h"
#include "src/services/mount/machine/nodes.h"
#include "src/services/mount/tree/apply.h"

namespace cairn::mount {

struct MachineTables {
  MachineTables(mvcc::Store& store, lease::Lessor& lessor)
      : metadata(store), locks(metadata, nodes, lessor) {}

  // Writes all that the entry has changed. Its error is a failure of the store.
  Status End() {
    locks.SettleAll();
    nodes.Save();
    contents.Save();
    return metadata.End();
  }

  Metadata metadata;
  Snapshots snapshots{metadata};
  Contents contents{metadata, snapshots};
  Nodes nodes{metadata, snapshots, contents};
  Locks locks;
};

class StepWork final : private Records {
 public:
  // The step is its session's next one.
  StepWork(MachineTables& tables, cmd::Step step) : tables_(tables), step_(std::move(step)) {}

  // Returns whether the step is done.
  bool Go();

 private:
  // The state of one call of Apply.
  struct Attempt {
    const Item* item = nullptr;
    Locks::Regain regain = Locks::Regain::kDone;  // of the last lock that it has asked for
    bool merging = false;  // it has met another mount's changes, so a failure is a conflict
    Ino replaced{};        // by a Rename
    std::optional<FileLocks> overriding{};  // the others' file locks, if Apply must not see them
  };

  bool MayGoOn() const;
  bool Do(const op::Batch& batch);
  bool Do(const op::LockRequest& request);
  bool Do(const op::Release& release);
  bool Do(const op::Probe& probe);
  bool Do(const op::Renew& renew);
  bool Do(const op::Goodbye& goodbye);
  bool Do(const op::Take& take);
  bool Do(const op::Flushed& flushed);
  bool Do(const op::Offer& offer);
  bool Do(const op::Paused& paused);
  bool Do(const op::ReleaseAfter& after);
  // False: the batch ends before this item.
  bool AdmitItem(const Item& item);
  // Whether a read-only session may change what this lock guards.
  bool IsOpenToReaders(LockId id) const;
  // Whether the item removes a subtree, although neither root nor the mount's user has asked for that.
  bool RemovesSubtreeUnasked(const Item& item);
  bool ApplyItem(const Item& item);
  // Whether the session has the lock, or gets it back now.
  bool Has(LockId id, LockMode mode);
  // What others have changed under a lock that the session has got back.
  Aspects ForeignChanges(LockId id);
  bool IsEntryUnchanged(Ino directory, Entry entry);
  void CountChange(LockState& lock, Aspects changed);
  // Around a change of its bytes, these make a file's Inode::stored exact.
  void BeginCount(Ino ino);
  void EndCount();
  void Punish(const char* offence, int error);

  const Inode* GetInode(Ino ino, LockMode mode) override;
  bool GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) override;
  const Xattrs* GetXattrs(Ino ino) override;
  const FileLocks* GetFileLocks(Ino ino) override;
  bool HasEnded(SessionId session) override { return !tables_.metadata.IsAlive(session); }
  void AddInode(Ino ino, Inode inode) override;
  void PutInode(Ino ino, Inode inode) override;
  void PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) override;
  void PutXattrs(Ino ino, Xattrs xattrs) override;
  void PutFileLocks(Ino ino, FileLocks locks) override;
  void WriteBytes(Ino ino, uint64_t offset, uint32_t length) override;
  void EraseBytes(Ino ino, uint64_t offset, uint64_t length) override;

  MachineTables& tables_;
  const cmd::Step step_;
  size_t op_ = 0;
  std::optional<size_t> item_;  // the next one, while a batch is being applied
  Erasure erasure_;             // of the last item
  Attempt attempt_;
  Ino counted_;
  uint64_t other_bytes_ = 0;  // of all files but that
  Xattrs xattrs_;
  FileLocks file_locks_;
};

}  // namespace cairn::mount
