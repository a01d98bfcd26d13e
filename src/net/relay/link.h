// Link: records between two members, in both directions, over frames that may be lost. Each record
// arrives once and in order, or the link breaks. Nothing is sent again.
// docs/reference/formats/wire.md#relay has the bytes.
//
// Few bytes are on their way at a time, so that Raft's messages do not wait behind them.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/wire.h"
#include "src/env/executor.h"
#include "src/env/lane_tally.h"

namespace cairn::relay {

enum class Record : uint8_t {
  // From the member that has the client.
  kOpen = 1,
  kRequest = 2,
  kHalfClose = 3,
  kCancel = 4,
  kRead = 5,
  kNote = 6,
  // From the member that has the store.
  kAnswer = 16,
  kSize = 17,
  kPiece = 18,
  kDone = 19,
  kSuspended = 20,
  kDeclined = 21,
  kTaken = 22,
};

// The numbers in front of a record's bytes. It needs no allocation.
class Head {
 public:
  Head& Varint(uint64_t number) {
    CHECK_LE(size_ + 10, sizeof bytes_);
    for (; number >= 0x80; number >>= 7) bytes_[size_++] = static_cast<char>(number | 0x80);
    bytes_[size_++] = static_cast<char>(number);
    return *this;
  }
  std::string_view view() const { return {bytes_, size_}; }

 private:
  char bytes_[48];
  size_t size_ = 0;
};

// The base of the two ends.
class Link {
 public:
  static constexpr env::Duration kTick = env::milliseconds(250);
  // False: the frame was refused, and has not left this process.
  using SendFrame = std::function<bool(std::string frame)>;

  Link(env::Executor& executor, uint64_t id, SendFrame send);
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  virtual ~Link() = default;

  // Links that go the same way share their limits, also among lanes. `sums` must outlive them.
  struct Sums {
    env::LaneSum unconfirmed, backlog;
  };
  void Share(Sums& sums, env::Lane own) { shared_.emplace(sums, own); }

  // Both ends are in one process. So a deadline stays exact, however long its call is on the way.
  void ShareClock() { shares_clock_ = true; }

  // `frame`: what follows the link's id.
  void OnFrame(std::string_view frame);
  // Call it every kTick. It tells the other end that this one lives, and notices silence.
  void Tick();
  // Tells the other end too.
  void Break();

  bool broken() const { return broken_; }
  // No late frame is expected any more.
  bool over() const { return broken_ && silent_ticks_ >= kMostSilentTicks; }
  // The other end may be gone: it is silent, or frames to it are refused.
  bool stalled() const { return refused_ || silent_ticks_ >= kStalledTicks; }
  bool busy() const { return !broken_ && (HasCalls() || backlog() > 0); }
  // Whether nothing has happened since the last call of this, and nothing is to be done.
  bool TakeIdle() { return std::exchange(seen_, written_) == sent_ && !busy(); }

  // The record leaves at the end of the turn, or when there is room. Its body is `head` and `rest`.
  void Write(Record record, uint64_t call, std::string_view head = {}, std::string_view rest = {});
  // Positions in the sequence of all records. What lies beyond sent() has not left this process.
  uint64_t written() const { return written_; }
  uint64_t sent() const { return sent_; }
  uint64_t backlog() const { return written_ - sent_; }
  uint64_t shared_backlog() const { return shared_ ? shared_->backlog.all() : backlog(); }

 protected:
  // A deadline is sent as its distance from this time.
  env::Time TimeBase(const env::Executor& executor) const {
    return shares_clock_ ? env::Time() : executor.Now();
  }

  // Neither runs within Write.
  virtual void OnRecord(Record record, uint64_t call, WireReader& body) = 0;
  virtual void OnBroken() = 0;
  virtual void OnTick() {}
  virtual bool HasCalls() const = 0;
  // Whether a break might make a call fail.
  virtual bool HasCallsToLose() const { return true; }

 private:
  static constexpr int kMostSilentTicks = 20;
  static constexpr int kStalledTicks = 3;

  struct Shared {
    Shared(Sums& sums, env::Lane lane);
    env::LaneTally unconfirmed, backlog;
  };

  void UpdateSums();
  bool HasRoom() const;
  void Append(std::string_view bytes);
  // Returns the bytes after the last whole record.
  std::string_view ReadRecords(std::string_view bytes);
  void Flush();
  bool Send(std::string_view bytes);

  const uint64_t id_;
  const SendFrame send_;
  std::deque<std::string> out_;  // one for each frame
  std::string spare_;            // the memory of the last one
  std::string in_;               // an incomplete record
  uint64_t written_ = 0, sent_ = 0, confirmed_ = 0;
  uint64_t received_ = 0, told_ = 0;  // the other end knows of told_
  uint64_t seen_ = 0;                 // written_ at the last TakeIdle
  int silent_ticks_ = 0, refused_ticks_ = 0;
  bool broken_ = false, refused_ = false, shares_clock_ = false;
  std::optional<Shared> shared_;
  env::TurnTask flush_;
};

}  // namespace cairn::relay
