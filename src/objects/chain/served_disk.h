// ServedDisk: a Disk as the data port sees it: its memory, the copies that chains write, and
// whether it gets on. No callback runs inside the call that takes it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/pacer.h"
#include "src/objects/chain/port.h"
#include "src/objects/disk/disk.h"

namespace cairn::objects {

class ServedDisk {
 public:
  class Appender {
   public:
    virtual void OnSynced(uint32_t end) = 0;
    // The last event. Do not call the disk for this copy any more.
    virtual void OnDiskFailed(const Status& why) = 0;

   protected:
    ~Appender() = default;
  };

  ServedDisk(Port& port, Disk& disk);
  ServedDisk(const ServedDisk&) = delete;
  ServedDisk& operator=(const ServedDisk&) = delete;
  ~ServedDisk();

  DiskId id() const { return disk_.id(); }
  const std::string& path() const { return disk_.path(); }
  Disk& disk() { return disk_; }
  DiskReport Report() const;
  // Rises whenever some append is done.
  uint64_t syncs() const { return syncs_; }
  Pacer& pacer() { return pacer_; }

  void SetMemory(size_t bytes);
  // `followers`: how many disks come after this one in the chain.
  Budget& append_memory(size_t followers) { return *append_memory_[followers]; }
  Budget& read_memory() { return read_memory_; }
  // A pull waits for the reads of other nodes, so it must not hold what theirs need.
  Budget& pull_memory() { return pull_memory_; }

  // This and Read refuse a disk that hangs or lags far behind, because memory would pile up in its
  // queue.
  Status Begin(CopyId copy, Appender& appender);
  void Append(CopyId copy, uint32_t first, SharedBytes blocks);
  // No event follows.
  void End(CopyId copy);

  // As Disk::Receive. Unless it is `urgent`, each append waits until the pacer allows it.
  std::unique_ptr<CopyWriter> Receive(CopyId copy, bool urgent, CopyWriter::OnProgress progress);

  // If the result is not Ok, `done` is dropped. So it is when this object is destroyed.
  Status Read(CopyId copy, BlockRange blocks, bool for_repair,
              absl::AnyInvocable<void(Result<SharedBytes>)> done);
  // See NodeClient::Verify. `done` may run inside this call, and is dropped with this object.
  void Verify(CopyId copy, const std::vector<BlockRange>& live,
              NodeClient::Answer<std::vector<BlockRange>> done);

 private:
  class PacedWriter;

  // The reads or the writes that the disk has not finished.
  struct Backlog {
    uint32_t blocks = 0;
    env::Time moved;  // when some were last finished, or when the first came

    void Add(uint32_t count, env::Time now);
    void Finish(uint32_t count, env::Time now);
    bool Hangs(env::Time now) const;
  };
  // It stays after End until the disk has answered, so that the backlog is right.
  struct Writing {
    std::unique_ptr<CopyWriter> writer;
    Appender* appender = nullptr;
    uint32_t appended = 0;
    uint32_t synced = 0;
  };

  struct Verifying {
    CopyId copy;
    std::deque<BlockRange> unread;
    std::vector<BlockRange> bad;
    NodeClient::Answer<std::vector<BlockRange>> done;
  };

  // Runs `step` once background work may go on, perhaps at once.
  void AfterPause(env::Task step);
  void BeginRead(CopyId copy, BlockRange blocks, bool for_repair,
                 absl::AnyInvocable<void(Result<SharedBytes>)> done);
  void VerifySome();
  void OnVerified(const Result<std::vector<BlockRange>>& bad);
  void OnProgress(CopyId copy, const Result<uint32_t>& end);
  Status MayGrow(const Backlog& backlog) const;

  Port& port_;
  Disk& disk_;
  std::array<std::unique_ptr<Budget>, kMaxChainLength> append_memory_;
  Budget read_memory_;
  Budget pull_memory_;
  std::map<CopyId, Writing> writing_;
  Backlog writes_;
  Backlog reads_;
  uint64_t syncs_ = 0;
  std::deque<Verifying> verifying_;
  Pacer pacer_{port_};
  Lifetime lifetime_;
};

class ServedDisks {
 public:
  explicit ServedDisks(Port& port) : port_(port) {}

  ServedDisk& Add(Disk& disk);
  void Remove(Disk& disk);
  // Null if there is no such disk, or if it is not healthy.
  ServedDisk* Find(DiskId id) const;
  std::vector<DiskReport> Report() const;

 private:
  void ShareMemory();

  Port& port_;
  std::vector<std::unique_ptr<ServedDisk>> disks_;
};

Status NoSuchDisk(DiskId disk);

}  // namespace cairn::objects
