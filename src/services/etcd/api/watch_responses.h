// WatchResponses: encodes the responses of watch streams. They share one encoder and its buffers.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/etcd/api/this_member.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

class WatchResponses {
 public:
  explicit WatchResponses(const ThisMember& member) : member_(member) {}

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
  const ThisMember& member_;
  std::string heads_;  // everything except the events
  std::vector<size_t> head_ends_;
  std::vector<std::string_view> pieces_;
};

}  // namespace cairn::etcd
