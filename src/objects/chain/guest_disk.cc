#include "src/objects/chain/guest_disk.h"

#include <absl/container/flat_hash_map.h>

#include <map>
#include <string>
#include <utility>

#include "src/env/timer.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {

struct DiskLine {
  const DiskId disk;
  const std::string path;
  const size_t guest_loop;
  // Each is read and written only on its own loop. Null once that end is gone.
  DiskHost* host = nullptr;
  ServedDisk* guest = nullptr;
};

namespace {

class LineHost final : public DiskHost {
 public:
  LineHost(Port& port, LoopMail& mail, HomeDisk& disk, size_t guest_loop)
      : mail_(mail),
        disk_(disk),
        line_(std::make_shared<DiskLine>(DiskLine{disk.id(), disk.path(), guest_loop, this})),
        news_(port.executor) {}
  ~LineHost() override {
    line_->host = nullptr;
    for (const auto& [number, chain] : chains_) disk_.End(chain.copy);
  }

  std::shared_ptr<DiskLine> line() const override { return line_; }

  // The guest's messages.
  void Begin(uint64_t number, CopyId copy);
  void Append(uint64_t number, uint32_t first, SharedBytes blocks);
  void End(uint64_t number);
  void Read(uint64_t number, CopyId copy, BlockRange blocks, bool for_repair);
  void Receive(uint64_t number, CopyId copy, bool urgent);
  CopyWriter* FindWriter(uint64_t number);
  void EndWriter(uint64_t number) { writers_.erase(number); }

 private:
  // It stays after the guest's End until the disk has answered, so that the guest's backlog is right.
  struct HostedChain final : ServedDisk::Appender {
    HostedChain(LineHost& its_host, uint64_t its_number, CopyId its_copy)
        : host(its_host), number(its_number), copy(its_copy) {}

    void OnSynced(uint32_t end) override { host.OnProgress(*this, end); }
    void OnDiskFailed(const Status& why) override { host.OnProgress(*this, why); }

    LineHost& host;
    const uint64_t number;
    const CopyId copy;
    uint32_t appended = 0, synced = 0;
    bool ended = false;
  };

  template <class Message>
  void Tell(Message message);
  // The guest learns only within a second that the disk has failed.
  Status CheckHealth() const { return disk_.healthy() ? OkStatus() : NoSuchDisk(line_->disk); }
  void OnProgress(HostedChain& chain, const Result<uint32_t>& end);
  void OnRead(uint64_t number, Result<SharedBytes> bytes);
  void TellNewsLater();

  LoopMail& mail_;
  HomeDisk& disk_;
  const std::shared_ptr<DiskLine> line_;
  std::map<uint64_t, HostedChain> chains_;
  std::map<uint64_t, std::unique_ptr<CopyWriter>> writers_;
  uint32_t unsynced_ = 0;  // blocks of all its chains
  uint64_t told_syncs_ = 0;
  bool news_due_ = false;
  env::Timer news_;
  Lifetime lifetime_;
};

class GuestDisk final : public ServedDisk {
 public:
  GuestDisk(Port& port, LoopMail& mail, std::shared_ptr<DiskLine> line)
      : ServedDisk(port, line->disk, line->path), mail_(mail), line_(std::move(line)) {
    line_->guest = this;
  }
  ~GuestDisk() override {
    line_->guest = nullptr;
    for (auto& [number, chain] : chains_) {
      if (chain.appender != nullptr) chain.appender->OnDiskFailed(NoSuchDisk(id()));
    }
  }

  bool healthy() const override { return true; }
  uint64_t syncs() const override { return syncs_; }

  Status Begin(CopyId copy, Appender& appender) override {
    if (Status status = CheckLag(unsynced_); !status.ok()) return status;
    const uint64_t number = ++last_number_;
    if (!open_.try_emplace(copy, number).second) return CopyWasBegun();
    chains_.emplace(number, GuestChain{copy, &appender});
    Tell([number, copy](LineHost& host) { host.Begin(number, copy); });
    return OkStatus();
  }

  void Append(CopyId copy, uint32_t first, SharedBytes blocks) override {
    const uint64_t number = open_.at(copy);
    chains_.at(number).appended += BlocksIn(blocks.size());
    unsynced_ += BlocksIn(blocks.size());
    Tell([number, first, blocks = std::move(blocks)](LineHost& host) mutable {
      host.Append(number, first, std::move(blocks));
    });
  }

  void End(CopyId copy) override {
    const uint64_t number = open_.extract(copy).mapped();
    GuestChain& chain = chains_.at(number);
    chain.appender = nullptr;
    if (chain.synced == chain.appended) chains_.erase(number);
    Tell([number](LineHost& host) { host.End(number); });
  }

  std::unique_ptr<CopyWriter> Receive(CopyId copy, bool urgent,
                                      CopyWriter::OnProgress progress) override {
    const uint64_t number = ++last_number_;
    writers_.emplace(number, std::make_shared<CopyWriter::OnProgress>(std::move(progress)));
    Tell([number, copy, urgent](LineHost& host) { host.Receive(number, copy, urgent); });
    return std::make_unique<GuestWriter>(*this, number);
  }

  Status Read(CopyId copy, BlockRange blocks, bool for_repair,
              absl::AnyInvocable<void(Result<SharedBytes>)> done) override {
    if (Status status = CheckLag(unread_); !status.ok()) return status;
    const uint64_t number = ++last_number_;
    unread_ += blocks.end - blocks.begin;
    reads_.emplace(number, GuestRead{blocks.end - blocks.begin, std::move(done)});
    Tell([=](LineHost& host) { host.Read(number, copy, blocks, for_repair); });
    return OkStatus();
  }

  // The host's messages.

  void OnSyncs(uint64_t syncs) { syncs_ = syncs; }

  void OnProgress(uint64_t number, const Result<uint32_t>& end) {
    const auto found = chains_.find(number);
    if (found == chains_.end()) return;
    GuestChain& chain = found->second;
    Appender* const appender = chain.appender;
    const uint32_t settled = end.ok() ? *end : chain.appended;
    unsynced_ -= settled - std::exchange(chain.synced, settled);
    if (!end.ok() && appender != nullptr) open_.erase(chain.copy);
    if (!end.ok() || (appender == nullptr && settled == chain.appended)) chains_.erase(found);
    if (appender == nullptr) return;
    end.ok() ? appender->OnSynced(settled) : appender->OnDiskFailed(end.status());
  }

  void OnRead(uint64_t number, Result<SharedBytes> bytes) {
    GuestRead read = std::move(reads_.extract(number).mapped());
    unread_ -= read.blocks;
    read.done(std::move(bytes));
  }

  void OnWritten(uint64_t number, Result<uint32_t> end) {
    const auto found = writers_.find(number);
    if (found == writers_.end()) return;
    // It may destroy its writer.
    const std::shared_ptr<CopyWriter::OnProgress> progress = found->second;
    (*progress)(std::move(end));
  }

 private:
  struct GuestChain {
    CopyId copy;
    Appender* appender = nullptr;  // null after End
    uint32_t appended = 0, synced = 0;
  };
  struct GuestRead {
    uint32_t blocks = 0;
    absl::AnyInvocable<void(Result<SharedBytes>)> done;
  };

  class GuestWriter final : public CopyWriter {
   public:
    GuestWriter(GuestDisk& disk, uint64_t number) : disk_(disk), number_(number) {}
    ~GuestWriter() override {
      disk_.writers_.erase(number_);
      disk_.Tell([number = number_](LineHost& host) { host.EndWriter(number); });
    }

    void Append(uint32_t first, SharedBytes blocks) override {
      disk_.Tell([number = number_, first, blocks = std::move(blocks)](LineHost& host) mutable {
        if (CopyWriter* writer = host.FindWriter(number)) writer->Append(first, std::move(blocks));
      });
    }
    void Publish() override {
      disk_.Tell([number = number_](LineHost& host) {
        if (CopyWriter* writer = host.FindWriter(number)) writer->Publish();
      });
    }

   private:
    GuestDisk& disk_;
    const uint64_t number_;
  };

  template <class Message>
  void Tell(Message message) {
    mail_.Send(kHomeLoop, [line = line_, message = std::move(message)]() mutable {
      if (line->host != nullptr) message(static_cast<LineHost&>(*line->host));
    });
  }

  LoopMail& mail_;
  const std::shared_ptr<DiskLine> line_;
  uint64_t last_number_ = 0;
  std::map<uint64_t, GuestChain> chains_;
  std::map<CopyId, uint64_t> open_;  // the chains that have an appender
  absl::flat_hash_map<uint64_t, GuestRead> reads_;
  std::map<uint64_t, std::shared_ptr<CopyWriter::OnProgress>> writers_;
  uint32_t unsynced_ = 0, unread_ = 0;  // blocks
  uint64_t syncs_ = 0;
};

template <class Message>
void LineHost::Tell(Message message) {
  mail_.Send(line_->guest_loop, [line = line_, message = std::move(message)]() mutable {
    if (line->guest != nullptr) message(static_cast<GuestDisk&>(*line->guest));
  });
}

void LineHost::Begin(uint64_t number, CopyId copy) {
  HostedChain& chain = chains_.try_emplace(number, *this, number, copy).first->second;
  Status begun = CheckHealth();
  if (begun.ok()) begun = disk_.Begin(copy, chain);
  if (!begun.ok()) OnProgress(chain, begun);
}

void LineHost::Append(uint64_t number, uint32_t first, SharedBytes blocks) {
  const auto chain = chains_.find(number);
  if (chain == chains_.end()) return;
  const uint32_t count = BlocksIn(blocks.size());
  chain->second.appended += count;
  unsynced_ += count;
  disk_.AddGuestBlocks(count);
  disk_.Append(chain->second.copy, first, std::move(blocks));
  TellNewsLater();
}

void LineHost::End(uint64_t number) {
  const auto chain = chains_.find(number);
  if (chain == chains_.end()) return;
  chain->second.ended = true;
  if (chain->second.synced < chain->second.appended) return;
  disk_.End(chain->second.copy);
  chains_.erase(chain);
}

void LineHost::OnProgress(HostedChain& chain, const Result<uint32_t>& end) {
  const uint64_t number = chain.number;
  const uint32_t settled = end.ok() ? *end : chain.appended;
  const uint32_t count = settled - std::exchange(chain.synced, settled);
  unsynced_ -= count;
  disk_.RemoveGuestBlocks(count);
  told_syncs_ = disk_.syncs();
  Tell([number, end, syncs = told_syncs_](GuestDisk& guest) {
    guest.OnSyncs(syncs);
    guest.OnProgress(number, end);
  });
  if (!end.ok()) {
    chains_.erase(number);
  } else if (chain.ended) {
    End(number);
  }
}

// A chain that waits behind those of other loops must not take the disk for stalled.
void LineHost::TellNewsLater() {
  if (std::exchange(news_due_, true)) return;
  news_.After(kTick / 2, [this] {
    news_due_ = false;
    if (unsynced_ == 0) return;
    if (std::exchange(told_syncs_, disk_.syncs()) != disk_.syncs())
      Tell([syncs = told_syncs_](GuestDisk& guest) { guest.OnSyncs(syncs); });
    TellNewsLater();
  });
}

void LineHost::Read(uint64_t number, CopyId copy, BlockRange blocks, bool for_repair) {
  const uint32_t count = blocks.end - blocks.begin;
  const auto done = [this, number, count](Result<SharedBytes> bytes) {
    disk_.RemoveGuestBlocks(count);
    OnRead(number, std::move(bytes));
  };
  Status begun = CheckHealth();
  if (begun.ok()) begun = disk_.Read(copy, blocks, for_repair, lifetime_.Guard(done));
  if (!begun.ok()) return OnRead(number, begun);
  disk_.AddGuestBlocks(count);
}

void LineHost::OnRead(uint64_t number, Result<SharedBytes> bytes) {
  Tell([number, bytes = std::move(bytes)](GuestDisk& guest) mutable {
    guest.OnRead(number, std::move(bytes));
  });
}

void LineHost::Receive(uint64_t number, CopyId copy, bool urgent) {
  const auto progress = [this, number](const Result<uint32_t>& end) {
    Tell([number, end](GuestDisk& guest) { guest.OnWritten(number, end); });
    if (!end.ok()) EndWriter(number);
  };
  if (const Status health = CheckHealth(); !health.ok()) return progress(health);
  writers_.emplace(number, disk_.Receive(copy, urgent, progress));
}

CopyWriter* LineHost::FindWriter(uint64_t number) {
  const auto found = writers_.find(number);
  return found != writers_.end() ? found->second.get() : nullptr;
}

}  // namespace

std::unique_ptr<DiskHost> DiskHost::Make(Port& port, LoopMail& mail, HomeDisk& disk,
                                         size_t guest_loop) {
  return std::make_unique<LineHost>(port, mail, disk, guest_loop);
}

std::unique_ptr<ServedDisk> NewGuestDisk(Port& port, LoopMail& mail,
                                         std::shared_ptr<DiskLine> line) {
  return std::make_unique<GuestDisk>(port, mail, std::move(line));
}

}  // namespace cairn::objects
