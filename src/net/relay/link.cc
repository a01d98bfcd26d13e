#include "src/net/relay/link.h"

#include <algorithm>
#include <utility>

namespace cairn::relay {
namespace {

constexpr size_t kFrameBytes = 256 << 10;
constexpr size_t kMostFrameHeadBytes = 28;
constexpr size_t kWindowBytes = 8 * kFrameBytes;
// Frames are refused for a moment while Raft fills the queue, or while the other member has
// connected to this one but not the other way round.
constexpr int kMostRefusedTicks = 3;

std::string EndOfLink(uint64_t id) {
  std::string frame;
  WireWriter(&frame).U64(id);
  return frame;
}

}  // namespace

Link::Link(env::Executor& executor, uint64_t id, SendFrame send)
    : id_(id), send_(std::move(send)), flush_(executor, [this] { Flush(); }) {}

void Link::Write(Record record, uint64_t call, std::string_view head, std::string_view rest) {
  if (broken_) return;
  Head prefix;
  prefix.Varint(static_cast<uint8_t>(record)).Varint(call).Varint(head.size() + rest.size());
  Append(prefix.view());
  if (!head.empty()) Append(head);
  if (!rest.empty()) Append(rest);
  UpdateSums();
  flush_.Request();
}

// Other lanes hear of it a frame at a time.
Link::Shared::Shared(Sums& sums, env::Lane lane)
    : unconfirmed(&sums.unconfirmed[lane], 1024 * kFrameBytes),
      backlog(&sums.backlog[lane], 1024 * kFrameBytes) {}

void Link::UpdateSums() {
  if (!shared_) return;
  shared_->unconfirmed.Set(sent_ - confirmed_);
  shared_->backlog.Set(backlog());
}

// Less than a frame may stay unconfirmed until the next tick, so each link may send that much.
bool Link::HasRoom() const {
  const uint64_t own = sent_ - confirmed_;
  return own < kFrameBytes || (shared_ ? shared_->unconfirmed.all() : own) < kWindowBytes;
}

void Link::Append(std::string_view bytes) {
  written_ += bytes.size();
  while (!bytes.empty()) {
    if (out_.empty() || out_.back().size() == kFrameBytes)
      out_.push_back(std::exchange(spare_, {}));
    const std::string_view part = bytes.substr(0, kFrameBytes - out_.back().size());
    out_.back().append(part);
    bytes.remove_prefix(part.size());
  }
}

void Link::Flush() {
  while (!out_.empty() && HasRoom()) {
    if (!Send(out_.front())) {
      if (!HasCallsToLose()) Break();  // those that wait can go to another member
      return;
    }
    spare_ = std::move(out_.front());
    spare_.clear();
    out_.pop_front();
  }
  if (received_ - told_ >= kFrameBytes) Send({});
}

bool Link::Send(std::string_view bytes) {
  if (broken_) return false;
  std::string frame;
  frame.reserve(kMostFrameHeadBytes + bytes.size());
  WireWriter writer(&frame);
  writer.U64(id_);
  writer.Varint(sent_);
  writer.Varint(received_);
  writer.Bytes(bytes);
  refused_ = !send_(std::move(frame));
  if (refused_) return false;
  sent_ += bytes.size();
  told_ = received_;
  UpdateSums();
  return true;
}

void Link::OnFrame(std::string_view frame) {
  if (broken_) {
    if (!frame.empty()) send_(EndOfLink(id_));  // the first one may have been refused
    return;
  }
  WireReader reader(frame);
  const uint64_t position = reader.Varint();
  const uint64_t confirmed = reader.Varint();
  if (!reader.ok() || position > received_ || confirmed > sent_) return Break();
  if (position < received_) return;  // it has come before
  silent_ticks_ = 0;
  confirmed_ = std::max(confirmed_, confirmed);
  UpdateSums();
  received_ += reader.rest().size();
  if (!out_.empty() || received_ - told_ >= kFrameBytes) flush_.Request();
  if (in_.empty()) {
    in_ = ReadRecords(reader.rest());
    return;
  }
  in_.append(reader.rest());
  const std::string_view rest = ReadRecords(in_);
  if (rest.size() < in_.size()) std::string(rest).swap(in_);
}

std::string_view Link::ReadRecords(std::string_view bytes) {
  while (!broken_) {
    WireReader next(bytes);
    const auto record = static_cast<Record>(next.U8());
    const uint64_t call = next.Varint();
    WireReader body(next.String());
    if (!next.ok()) break;
    bytes = next.rest();
    OnRecord(record, call, body);
  }
  return bytes;
}

void Link::Tick() {
  OnTick();
  Flush();
  refused_ticks_ = Send({}) ? 0 : refused_ticks_ + 1;
  if (++silent_ticks_ >= kMostSilentTicks || refused_ticks_ >= kMostRefusedTicks) Break();
}

void Link::Break() {
  if (std::exchange(broken_, true)) return;
  out_.clear();
  shared_.reset();
  send_(EndOfLink(id_));
  OnBroken();
}

}  // namespace cairn::relay
