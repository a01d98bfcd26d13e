// How a store that has gone back to an older state keeps its fencing tokens rising: it skips to the
// microseconds since 1970 (docs/internals/store.md#going-back).
//
// A recovery writes the command into the log. But members restore separately, and must get the same
// state. So a restore only marks the skip as due, and the members propose it when they start.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/cluster/apply/context.h"
#include "src/cluster/version/version.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/skips.h"

namespace cairn::apply {

// The command comes before a restored cluster can agree on a version. So whoever writes it, or marks
// it as due, must first have locked older programs out.
inline constexpr version::Version kSkips = version::kSeventh;
inline constexpr command::Kind kSkipCommand{58};
// A clock shows more than this, unless it is wrong. A store gets this far only by a skip.
inline constexpr int64_t kLeastClockToken = int64_t{1} << 50;

struct SkipOrder {
  int64_t unix_micros = 0;
  bool only_if_due = false;
  // The last token that is kept. 0: the store's own. A root's shards may be ahead of it.
  int64_t from = 0;
};
void Fields(auto& io, Is<SkipOrder> auto& v) {
  io(v.unix_micros, v.only_if_due, v.from);
  io.Check(v.unix_micros >= 0 && v.from >= 0 && v.from < INT64_MAX / 2);
}

inline std::string SkipCommand(int64_t unix_nanos, bool only_if_due, int64_t from = 0) {
  std::string command;
  const SkipOrder order{std::max<int64_t>(unix_nanos / 1000, 0), only_if_due, from};
  command::Encode(kSkipCommand, codec::Encode(order), &command);
  return command;
}

// For the files of a store that is not open.
inline Status MarkSkipDue(mvcc::SortedFiles& files) {
  const auto batch = files.NewBatch();
  batch->Put(mvcc::Family::kSystem, mvcc::kSystemRecordPrefix + std::string(mvcc::kSkipDueRecord),
             "");
  return batch->Commit();
}

// No store uses a million tokens a second for long, so the clock is ahead of all that are lost. It
// stays below 2^53, which JavaScript can hold, until the year 2255.
inline int64_t TokenAfterSkip(int64_t last, int64_t unix_micros) {
  if (unix_micros > std::max(last, kLeastClockToken) && unix_micros < int64_t{1} << 53)
    return unix_micros;
  // This clock is wrong, or an earlier one was. It can still tell two restores of one backup apart.
  constexpr int64_t kBlindSkip = int64_t{1} << 40;
  return last + kBlindSkip + unix_micros % kBlindSkip;
}

// Does the part of the command that all kinds of store share, and adds the skip to `record`. Returns
// the token with which the caller must go on: `last` if there is nothing to do.
inline Result<int64_t> ApplySkip(Context& context, std::string_view body, int64_t last,
                                 std::string_view record) {
  const std::optional<SkipOrder> order = codec::Parse<SkipOrder>(body);
  if (!order) return command::Malformed();
  const std::optional<std::string> due = context.store().System(mvcc::kSkipDueRecord);
  if (order->only_if_due && !due) return last;
  int64_t from = order->from;
  if (due && !due->empty() && !codec::Decode(*due, from)) from = 0;
  const mvcc::Skip skip{from != 0 ? from : last,
                        TokenAfterSkip(std::max(from, last), order->unix_micros)};
  std::vector<mvcc::Skip> skips = mvcc::DecodeSkips(context.store().System(record).value_or(""));
  const int64_t compacted = context.store().compacted_revision();
  std::erase_if(skips, [compacted](const mvcc::Skip& old) { return old.to <= compacted; });
  skips.push_back(skip);
  context.txn().SetSystem(record, codec::Encode(codec::Rest(skips)));
  if (due) context.txn().EraseSystem(mvcc::kSkipDueRecord);
  return skip.to;
}

}  // namespace cairn::apply
