#include "src/services/etcd/api/watch/fragment_reader.h"

#include <utility>

#include "src/services/etcd/api/watch/watch_responses.h"
#include "src/services/etcd/state/watch_event.h"

namespace cairn::etcd {
namespace {

constexpr size_t kGatherBytes = 32 << 10;  // in the units of Store::Changes

}  // namespace

FragmentReader::FragmentReader(mvcc::Store& store, mvcc::WatchFilter filter,
                               const mvcc::WatchEvents& events, size_t sent, size_t limit)
    : store_(store),
      filter_(std::move(filter)),
      watch_id_(events.watch_id),
      last_revision_(events.revision),
      limit_(limit),
      begin_{{events.first_revision, 0}, sent},
      next_(begin_) {}

Result<bool> FragmentReader::Gather() {
  const Result<mvcc::Revision> read =
      store_.Changes(next_.at, last_revision_, kGatherBytes, [this](const auto& change) {
        if (!full_ && error_.ok() && filter_.Takes(change)) Take(change);
      });
  if (!read.ok()) return read.status();
  if (!error_.ok()) return error_;
  if (full_) return true;
  next_.at = *read;
  return read->main > last_revision_;
}

void FragmentReader::Take(const mvcc::Change& change) {
  if (next_.skip > 0) {
    --next_.skip;
    return;
  }
  const size_t begin = bytes_.size();
  AppendEvent(change, &bytes_);
  const bool created = !change.deleted && change.kv.create_revision == change.kv.mod_revision;
  if (filter_.prev_kv && !created) {
    const Result<bool> found =
        store_.Before(change.kv.key, change.revision.main,
                      [this](const mvcc::KeyValue& kv) { AppendPrevious(kv, &bytes_); });
    if (!found.ok()) error_ = found.status();
  }
  if (!ends_.empty() && WatchResponses::SizeBound(ends_.size() + 1, bytes_.size()) >= limit_) {
    bytes_.resize(begin);
    next_.at = change.revision;
    full_ = true;
    return;
  }
  ends_.push_back(bytes_.size());
}

mvcc::WatchEvents FragmentReader::fragment() {
  events_.clear();
  size_t begin = 0;
  for (const size_t end : ends_) {
    events_.push_back(std::string_view(bytes_).substr(begin, end - begin));
    begin = end;
  }
  return {.watch_id = watch_id_,
          .revision = last_revision_,
          .first_revision = begin_.at.main,
          .fragment = true,
          .events = events_};
}

void FragmentReader::GoOn() {
  begin_ = next_;
  Drop();
}

void FragmentReader::Drop() {
  next_ = begin_;
  full_ = false;
  std::string().swap(bytes_);
  std::vector<size_t>().swap(ends_);
  std::vector<std::string_view>().swap(events_);
}

}  // namespace cairn::etcd
