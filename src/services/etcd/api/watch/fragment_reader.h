// FragmentReader: the rest of a watch response that is sent in fragments.
//
// One transaction can change more than a client accepts in a message, and too much to keep in
// memory for many clients. So the reader keeps only its position while a client does not read. It
// reads each fragment from the store again when there is room to send it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

class FragmentReader {
 public:
  // The first `sent` events are already sent. The views in `events` are not kept. `store` must
  // outlive the reader. A fragment's message has at most about `limit` bytes, unless a single event
  // is longer.
  FragmentReader(mvcc::Store& store, mvcc::WatchFilter filter, const mvcc::WatchEvents& events,
                 size_t sent, size_t limit);
  FragmentReader(const FragmentReader&) = delete;
  FragmentReader& operator=(const FragmentReader&) = delete;

  // Reads for up to about 300 us. Returns true when the fragment is complete. OutOfRange: the rest
  // has been compacted. Other errors come from the disk.
  Result<bool> Gather();
  // The fragment, once it is complete. Valid until the next call.
  mvcc::WatchEvents fragment();
  // Whether more fragments follow this one.
  bool more() const { return full_; }

  // Call this when the fragment is sent. The next one starts after it.
  void GoOn();
  // Call this when the fragment could not be sent. It will be read again.
  void Drop();

  int64_t watch_id() const { return watch_id_; }

 private:
  void Take(const mvcc::Change& change);

  mvcc::Store& store_;
  const mvcc::WatchFilter filter_;
  const int64_t watch_id_;
  const int64_t last_revision_;  // of the whole response
  const size_t limit_;

  // Where the fragment starts: `skip` events after the change `at`.
  struct Place {
    mvcc::Revision at;
    size_t skip;
  };
  Place begin_, next_;
  bool full_ = false;  // the event at next_ did not fit
  Status error_;       // from reading the version before a change
  std::string bytes_;
  std::vector<size_t> ends_;  // where each event ends in bytes_
  std::vector<std::string_view> events_;
};

}  // namespace cairn::etcd
