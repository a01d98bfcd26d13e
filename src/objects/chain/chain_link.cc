#include "src/objects/chain/chain_link.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/env/timer.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {
namespace {

// How long a disk waits for an append that was announced. The sender may be slow, or gone.
constexpr env::Duration kWaitForMore = env::milliseconds(50);

class RemoteLink final : public ChainLink, private Channel::Handler {
 public:
  RemoteLink(Port& port, ExtentId extent, std::span<const Place> places, Events& events)
      : events_(events), disk_(places.front().disk), channel_(port, *this, places.front().address) {
    channel_.Send(FrameType::kOpen, 0,
                  EncodeFields(extent, std::vector<Place>(places.begin(), places.end())));
  }

  void Append(SharedBytes blocks, bool more) override {
    for (size_t at = 0; at < blocks.size();) {
      const size_t size = std::min(blocks.size() - at, BytesOf(kMaxFrameBlocks));
      const uint32_t first = std::exchange(appended_, appended_ + BlocksIn(size));
      channel_.Send(FrameType::kAppend, more || at + size < blocks.size() ? kMoreFollows : 0,
                    EncodeFields(first), blocks.Slice(at, size));
      at += size;
    }
  }

  Holdup Tick() override {
    if (durable_ == appended_ || channel_.closed()) return {disk_, 0};
    // A loop takes its time over a burst of TLS handshakes, so that its other work goes on.
    if (!channel_.in_tls_handshake() || ++handshake_ticks_ % kHandshakeSlowness == 0) {
      ++silent_ticks_;
    }
    if (silent_ticks_ >= kSilentTicks) {
      OnEnd({StatusCode::kUnavailable, channel_.peer() + " does not answer"});
    }
    return silent_ticks_ > kFreshTicks ? Holdup{disk_, silent_ticks_} : told_;
  }

  void Close() override { channel_.Close(); }

 private:
  // For so long, the peer's last word is believed.
  static constexpr uint32_t kFreshTicks = 3;
  static constexpr uint32_t kHandshakeSlowness = 4;

  void OnTrusted() override { silent_ticks_ = 0; }

  bool OnFrame(const FrameHead& head, std::string_view fields, SharedBytes /*blocks*/) override {
    silent_ticks_ = 0;
    if (head.type == FrameType::kWaiting) return DecodeFields(fields, &told_.disk, &told_.ticks);
    if (head.type == FrameType::kDurable) {
      uint32_t end = 0;
      if (!DecodeFields(fields, &end) || end <= durable_ || end > appended_) return false;
      durable_ = end;
      told_ = {disk_, 0};
      events_.OnDurable(end);
      return true;
    }
    DiskId disk;
    Status why;
    if (head.type != FrameType::kBroken || !DecodeFields(fields, &disk, &why) || why.ok()) {
      return false;
    }
    Close();
    events_.OnBroken(disk, why);
    return true;
  }

  void OnEnd(const Status& why) override {
    Close();
    events_.OnBroken(disk_, why);
  }

  Events& events_;
  const DiskId disk_;
  Channel channel_;
  uint32_t appended_ = 0;
  uint32_t durable_ = 0;
  uint32_t silent_ticks_ = 0;
  uint32_t handshake_ticks_ = 0;
  Holdup told_{disk_, 0};
};

class LocalLink final : public ChainLink, private ChainLink::Events, private ServedDisk::Appender {
 public:
  LocalLink(env::Executor& executor, CopyId copy, DiskId disk, ChainLink::Events& events)
      : events_(events), copy_(copy), disk_id_(disk), wait_(executor) {}
  ~LocalLink() override { Close(); }

  Status Begin(Port& port, ServedDisk& disk, std::span<const Place> followers) {
    if (Status status = disk.Begin(copy_, *this); !status.ok()) return status;
    disk_ = &disk;
    ChainLink::Events& events = *this;
    if (!followers.empty())
      next_ = std::make_unique<RemoteLink>(port, copy_.extent, followers, events);
    return OkStatus();
  }

  void Append(SharedBytes blocks, bool more) override {
    if (disk_ == nullptr) return;
    if (next_ != nullptr) next_->Append(blocks, more);
    gathered_.push_back(std::move(blocks));
    if (!more) return WriteGathered();
    wait_.After(kWaitForMore, [this] { WriteGathered(); });
  }

  Holdup Tick() override {
    if (disk_ == nullptr) return {disk_id_, 0};
    const bool disk_moved = std::exchange(seen_syncs_, disk_->syncs()) != disk_->syncs();
    disk_ticks_ = disk_moved || synced_ == appended_ ? 0 : disk_ticks_ + 1;
    const Holdup own{disk_id_, disk_ticks_};
    if (next_ == nullptr) return own;
    const Holdup further = next_->Tick();
    return synced_ == appended_ || further.ticks > own.ticks ? further : own;
  }

  void Close() override {
    if (disk_ != nullptr) std::exchange(disk_, nullptr)->End(copy_);
    if (next_ != nullptr) next_->Close();
    wait_.Cancel();
    gathered_.clear();
  }

 private:
  // The appends of one turn share a write and a sync.
  void WriteGathered() {
    wait_.Cancel();
    for (SharedBytes& blocks : gathered_) {
      const uint32_t first = std::exchange(appended_, appended_ + BlocksIn(blocks.size()));
      disk_->Append(copy_, first, std::move(blocks));
    }
    gathered_.clear();
  }

  void OnSynced(uint32_t end) override {
    synced_ = end;
    Acknowledge();
  }

  void OnDurable(uint32_t end) override {
    durable_further_ = end;
    Acknowledge();
  }

  void Acknowledge() {
    const bool is_tail = next_ == nullptr || MUTATION("objects-ack-before-tail");
    const uint32_t end = is_tail ? synced_ : std::min(synced_, durable_further_);
    if (end > std::exchange(acknowledged_, end)) events_.OnDurable(end);
  }

  void OnDiskFailed(const Status& why) override {
    disk_ = nullptr;
    OnBroken(disk_id_, why);
  }

  void OnBroken(DiskId disk, const Status& why) override {
    Close();
    events_.OnBroken(disk, why);
  }

  ChainLink::Events& events_;
  const CopyId copy_;
  const DiskId disk_id_;
  ServedDisk* disk_ = nullptr;  // null once it is closed
  std::unique_ptr<ChainLink> next_;
  std::vector<SharedBytes> gathered_;
  env::Timer wait_;
  uint32_t appended_ = 0;  // to the disk
  uint32_t synced_ = 0;
  uint32_t durable_further_ = 0;
  uint32_t acknowledged_ = 0;
  uint64_t seen_syncs_ = 0;
  uint32_t disk_ticks_ = 0;
};

}  // namespace

// The order of a chain does not matter for safety, and the own disk needs no socket as the head.
std::unique_ptr<ChainLink> OpenChain(Port& port, ServedDisks* local, ExtentId extent,
                                     std::vector<Place> places, ChainLink::Events& events) {
  for (auto place = places.begin(); local != nullptr && place != places.end(); ++place) {
    ServedDisk* disk = local->Find(place->disk);
    if (disk == nullptr) continue;
    std::rotate(places.begin(), place, place + 1);
    auto link = BeginChain(port, *disk, extent, places, events);
    if (link.ok()) return *std::move(link);
    events.OnBroken(places.front().disk, link.status());
    return nullptr;
  }
  return std::make_unique<RemoteLink>(port, extent, places, events);
}

Result<std::unique_ptr<ChainLink>> BeginChain(Port& port, ServedDisk& disk, ExtentId extent,
                                              std::span<const Place> places,
                                              ChainLink::Events& events) {
  const Place& own = places.front();
  auto link =
      std::make_unique<LocalLink>(port.executor, CopyId{extent, own.generation}, own.disk, events);
  if (Status status = link->Begin(port, disk, places.subspan(1)); !status.ok()) return status;
  return std::unique_ptr<ChainLink>(std::move(link));
}

}  // namespace cairn::objects
