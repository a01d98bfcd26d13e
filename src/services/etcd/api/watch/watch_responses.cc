#include "src/services/etcd/api/watch/watch_responses.h"

#include <algorithm>

#include "src/base/proto.h"
#include "src/services/etcd/state/answer.h"

namespace cairn::etcd {

// etcd writes the code too, and its client asks again if it finds an invalid token here.
std::string CancelReasonOf(const Status& refusal) {
  const char* const code = refusal.code() == StatusCode::kUnauthenticated    ? "Unauthenticated"
                           : refusal.code() == StatusCode::kPermissionDenied ? "PermissionDenied"
                                                                             : "InvalidArgument";
  return std::string("rpc error: code = ") + code + " desc = " + refusal.message();
}

std::string WatchResponses::Encode(int64_t revision, const Plain& response) const {
  std::string bytes;
  AppendHeader(header_(), revision, &bytes);
  ProtoWriter w(&bytes);
  w.Int64(2, response.watch_id);
  w.Bool(3, response.created);
  w.Bool(4, response.canceled);
  w.Int64(5, response.compact_revision);
  w.Bytes(6, response.cancel_reason);
  return bytes;
}

std::span<const std::string_view> WatchResponses::Encode(const mvcc::WatchEvents& events,
                                                         size_t begin, size_t end, bool more) {
  heads_.clear();
  head_ends_.clear();
  AppendHeader(header_(), events.revision, &heads_);
  ProtoWriter w(&heads_);
  w.Int64(2, events.watch_id);
  w.Bool(7, more);
  for (size_t i = begin; i < end; ++i) {
    w.Prefix(11, events.events[i].size());
    head_ends_.push_back(heads_.size());
  }
  pieces_.clear();
  size_t at = 0;
  for (size_t i = begin; i < end; ++i) {
    const size_t head_end = head_ends_[i - begin];
    pieces_.push_back(std::string_view(heads_).substr(at, head_end - at));
    pieces_.push_back(events.events[i]);
    at = head_end;
  }
  return pieces_;
}

namespace {
constexpr size_t kHeadBytes = 64;  // the maximum for a response
constexpr size_t kEventHeadBytes = 6;
}  // namespace

size_t WatchResponses::EndOfFragment(const mvcc::WatchEvents& events, size_t begin, size_t limit) {
  size_t size = kHeadBytes;
  size_t end = begin;
  do {
    size += kEventHeadBytes + events.events[end++].size();
  } while (end < events.events.size() &&
           size + kEventHeadBytes + events.events[end].size() < limit);
  return end;
}

size_t WatchResponses::SizeBound(const mvcc::WatchEvents& events) {
  size_t bytes = 0;
  for (const std::string_view event : events.events) bytes += event.size();
  return SizeBound(events.events.size(), bytes);
}

size_t WatchResponses::LargestEvent(const mvcc::WatchEvents& events) {
  size_t largest = 0;
  for (const std::string_view event : events.events) largest = std::max(largest, event.size());
  return SizeBound(1, largest);
}

size_t WatchResponses::SizeBound(size_t events, size_t bytes) {
  return kHeadBytes + events * kEventHeadBytes + bytes;
}

}  // namespace cairn::etcd
