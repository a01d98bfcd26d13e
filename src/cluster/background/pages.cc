#include "src/cluster/background/pages.h"

#include <cstdint>
#include <memory>

namespace cairn::background {
namespace {

// A piece takes about a quarter of the pause.
constexpr size_t kKeysInAPiece = 256;
constexpr env::Duration kBetweenPieces = env::milliseconds(1);

}  // namespace

env::Routine<Status> Scan(env::Executor& executor, mvcc::Store& store, mvcc::RangeSpec range,
                          absl::FunctionRef<bool(const mvcc::KeyValue&)> visit) {
  const Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan(range);
  co_await env::NextTurn(executor);
  if (!scan.ok()) co_return scan.status();
  bool wanted = true;
  const auto offer = [&](const mvcc::KeyValue& kv) { wanted = wanted && visit(kv); };
  for (;;) {
    const Result<bool> more = (*scan)->Step(kKeysInAPiece, SIZE_MAX, offer);
    if (!more.ok() || !*more || !wanted) co_return more.status();
    co_await env::Sleep(executor, kBetweenPieces);
  }
}

env::Routine<> Pages::Next() {
  const bool first = page_.empty();
  page_.clear();
  if (ended_) co_return;
  if (!first) co_await env::Sleep(executor_, kBetweenPieces);
  const auto add = [this](const mvcc::KeyValue& kv) {
    page_.push_back({std::string(kv.key), std::string(kv.value)});
    return page_.size() < range_.size;
  };
  const mvcc::RangeSpec range{.keys = {range_.from, range_.to}, .keys_only = !range_.values};
  status_ = co_await Scan(executor_, store_, range, add);
  if (!status_.ok()) page_.clear();
  ended_ = page_.size() < range_.size;
  if (!ended_) range_.from = page_.back().key + '\0';
}

void Pages::MoveTo(std::string_view key) {
  range_.from = key;
  ended_ = false;
}

}  // namespace cairn::background
