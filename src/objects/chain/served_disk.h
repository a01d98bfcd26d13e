// ServedDisk: a Disk as the data port of one loop sees it: its memory, the copies that chains write, and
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

  ServedDisk(const ServedDisk&) = delete;
  ServedDisk& operator=(const ServedDisk&) = delete;
  virtual ~ServedDisk() = default;

  DiskId id() const { return id_; }
  const std::string& path() const { return path_; }
  // False: it has failed, and will be removed.
  virtual bool healthy() const = 0;
  // Rises whenever some append is done, also one of another loop.
  virtual uint64_t syncs() const = 0;

  // Each loop has its own memory for the disk.
  void SetMemory(size_t bytes);
  // `followers`: how many disks come after this one in the chain.
  Budget& append_memory(size_t followers) { return *append_memory_[followers]; }
  Budget& read_memory() { return read_memory_; }

  // This and Read refuse a disk that hangs or lags far behind, because memory would pile up in its
  // queue. The refusal may also come as an event.
  virtual Status Begin(CopyId copy, Appender& appender) = 0;
  virtual void Append(CopyId copy, uint32_t first, SharedBytes blocks) = 0;
  // No event follows.
  virtual void End(CopyId copy) = 0;

  // As Disk::Receive. Unless it is `urgent`, each append waits until the pacer allows it.
  virtual std::unique_ptr<CopyWriter> Receive(CopyId copy, bool urgent,
                                              CopyWriter::OnProgress progress) = 0;

  // If the result is not Ok, `done` is dropped. So it is when this object is destroyed.
  virtual Status Read(CopyId copy, BlockRange blocks, bool for_repair,
                      absl::AnyInvocable<void(Result<SharedBytes>)> done) = 0;

 protected:
  ServedDisk(Port& port, DiskId id, std::string path);

  // `backlog`: the blocks that the disk still has to read or to write for this loop.
  Status CheckLag(uint32_t backlog) const;
  static Status CopyWasBegun();

  Port& port_;

 private:
  const DiskId id_;
  const std::string path_;
  std::array<std::unique_ptr<Budget>, kMaxChainLength> append_memory_;
  Budget read_memory_;
};

// The disk on the loop that has it. All other loops use it through this one (guest_disk.h).
class HomeDisk final : public ServedDisk {
 public:
  HomeDisk(Port& port, Disk& disk) : ServedDisk(port, disk.id(), disk.path()), disk_(disk) {}
  ~HomeDisk() override;

  Disk& disk() { return disk_; }
  DiskReport Report() const;
  bool healthy() const override { return disk_.health().ok(); }
  uint64_t syncs() const override { return syncs_; }
  // Other loops limit their own parts of the backlog.
  void AddGuestBlocks(uint32_t count) { guest_blocks_ += count; }
  void RemoveGuestBlocks(uint32_t count) { guest_blocks_ -= count; }

  Status Begin(CopyId copy, Appender& appender) override;
  void Append(CopyId copy, uint32_t first, SharedBytes blocks) override;
  void End(CopyId copy) override;
  std::unique_ptr<CopyWriter> Receive(CopyId copy, bool urgent,
                                      CopyWriter::OnProgress progress) override;
  Status Read(CopyId copy, BlockRange blocks, bool for_repair,
              absl::AnyInvocable<void(Result<SharedBytes>)> done) override;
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

  // The last reads for a repair that follow each other in one file. They wait together.
  struct PacedReads {
    CopyId copy;
    BlockRange blocks;
    env::Time begin;
  };

  // Perhaps at once.
  void RunAt(env::Time time, env::Task step);
  void BeginRead(CopyId copy, BlockRange blocks, bool for_repair,
                 absl::AnyInvocable<void(Result<SharedBytes>)> done);
  void VerifySome();
  void BeginVerify(std::vector<BlockRange> step);
  void OnVerified(const Result<std::vector<BlockRange>>& bad);
  void OnProgress(CopyId copy, const Result<uint32_t>& end);
  Status MayGrow(const Backlog& backlog) const;

  Disk& disk_;
  std::map<CopyId, Writing> writing_;
  Backlog writes_;
  Backlog reads_;
  uint32_t guest_blocks_ = 0;
  uint64_t syncs_ = 0;
  std::deque<Verifying> verifying_;
  Pacer pacer_{port_};
  PacedReads paced_;
  Lifetime lifetime_;
};

class ServedDisks {
 public:
  explicit ServedDisks(Port& port) : port_(port) {}

  ServedDisk& Add(std::unique_ptr<ServedDisk> disk);
  void Remove(DiskId id);
  // Null if there is no such disk, or if it is not healthy.
  ServedDisk* Find(DiskId id) const;
  // These two find only disks of this loop.
  HomeDisk* FindHome(DiskId id) const { return dynamic_cast<HomeDisk*>(Find(id)); }
  std::vector<DiskReport> Report() const;

 private:
  void ShareMemory();

  Port& port_;
  std::vector<std::unique_ptr<ServedDisk>> disks_;
};

Status NoSuchDisk(DiskId disk);

}  // namespace cairn::objects
