// WatchResponses: encodes the responses of watch streams. They share one encoder and its buffers.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/etcd/state/answer.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

// Reasons for refusing or ending a watch.
inline constexpr std::string_view kTooManyWatches =
    "etcdserver: all watches together take the memory that this member has for them";
inline constexpr std::string_view kChangesTooLarge =
    "etcdserver: the changes of one transaction are too large for one response; ask for fragments";
std::string CancelReasonOf(const Status& refusal);

class WatchResponses {
 public:
  explicit WatchResponses(std::function<HeaderBase()> header) : header_(std::move(header)) {}

  // A response without events.
  struct Plain {
    int64_t watch_id = 0;
    bool created = false, canceled = false;
    int64_t compact_revision = 0;
    std::string_view cancel_reason = {};
  };
  std::string Encode(int64_t revision, const Plain& response) const;
  // Encodes some events of a watch. The pieces are valid until the next call. `more`: the response
  // is a fragment, and others follow.
  std::span<const std::string_view> Encode(const mvcc::WatchEvents& events, size_t begin,
                                           size_t end, bool more);
  // Returns the end of the events, starting at `begin`, that fit into a message of `limit` bytes.
  // It always includes at least one event.
  static size_t EndOfFragment(const mvcc::WatchEvents& events, size_t begin, size_t limit);
  // An upper bound for the size of a response with these events, including headers.
  static size_t SizeBound(const mvcc::WatchEvents& events);
  static size_t SizeBound(size_t events, size_t bytes);
  // The same for the largest event alone.
  static size_t LargestEvent(const mvcc::WatchEvents& events);

 private:
  const std::function<HeaderBase()> header_;
  std::string heads_;  // everything except the events
  std::vector<size_t> head_ends_;
  std::vector<std::string_view> pieces_;
};

}  // namespace cairn::etcd
