#include "src/services/mount/gateway/reads.h"

#include <utility>

#include "src/base/log.h"

namespace cairn::mount {
namespace {

// Being read, or waiting for the socket.
constexpr size_t kReadWindowBytes = 8 << 20;
// A try waits for 10 s if no copy answers, and a mount leaves its gateway after 30 s.
constexpr int kReadTries = 4;
constexpr env::Duration kLastReadTry = env::seconds(12);

}  // namespace

bool Reads::Add(const wire::Read& read) {
  if (waiting_.size() >= wire::kMaxOpenReads) return false;
  waiting_.push_back(read);
  BeginMore();
  return true;
}

// A connection may always have one read, so it never waits for another mount. Beyond that it holds no more
// than stays free for the others.
bool Reads::MaybeTakeRoom() {
  const size_t own = charged_.own();
  if (own >= kReadWindowBytes || open_.size() >= wire::kMaxOpenReads) return false;
  if (own > 0 && charged_.all() + own >= port_.read_limit()) {
    if (!std::exchange(wait_counted_, true)) port_.options.memory.CountWait();
    return false;
  }
  wait_counted_ = false;
  charged_.Add(waiting_.front().length);
  return true;
}

// The channel reports that it has drained only if the socket was full.
void Reads::Flush() {
  channel_.Flush();
  BeginMore();
}

void Reads::BeginMore(bool due) {
  charged_.Set(open_bytes_ + channel_.unsent_bytes());
  for (; !waiting_.empty(); waiting_.pop_front()) {
    if ((!std::exchange(due, false) && traffic_.paused()) || !MaybeTakeRoom()) break;
    traffic_.OnRead(waiting_.front());
    last_number_ += kMaxOfLink;
    open_[last_number_] = {waiting_.front(), port_.writer.env.executor.Now()};
    open_bytes_ += waiting_.front().length;
    Locate(last_number_);
  }
  port_.ReportMemory();
}

void Reads::Locate(uint64_t number) {
  const Open& open = open_.at(number);
  wire::Read read = open.read;
  read.call = number;
  coordinator_.Call(&CoordinatorSide::Locate, link_, read, open.failures > 0);
}

void Reads::Fetch(uint64_t call, Result<std::vector<Source>> sources) {
  open_.at(call).removed = sources.status().code() == StatusCode::kNotFound;
  if (!sources.ok()) return OnRead(call, sources.status());
  open_.at(call).transfer = port_.loops.Read(
      *std::move(sources),
      [this, call](const Result<std::vector<SharedBytes>>& pieces) { OnRead(call, pieces); });
}

// After a failure it asks again where the bytes are, because the cleaner may have moved them.
void Reads::OnRead(uint64_t number, const Result<std::vector<SharedBytes>>& pieces) {
  Open& open = open_.at(number);
  if (pieces.ok()) {
    channel_.Send(wire::Data{open.read.call}, *pieces);
  } else if (open.removed) {
    channel_.Send(wire::Data{open.read.call, true});
  } else if (++open.failures < kReadTries &&
             port_.writer.env.executor.Now() - open.began < kLastReadTry) {
    return Locate(number);
  } else {
    log::Warn("bytes of a file cannot be read; see `cairn fs fsck`",
              {{"inode", open.read.ino.value}, {"error", pieces.status()}});
    channel_.Send(wire::Data{open.read.call, true});
    coordinator_.Call(&CoordinatorSide::CountFailure);
  }
  traffic_.OnReadEnded(open.read, open.began, !pieces.ok());
  open_bytes_ -= open.read.length;
  open_.erase(number);
  flush_.Request();
}

}  // namespace cairn::mount
