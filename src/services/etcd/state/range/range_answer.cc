#include "src/services/etcd/state/range/range_answer.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"

namespace cairn::etcd {

Result<std::unique_ptr<RangeAnswer>> RangeAnswer::Open(mvcc::Store& store, env::Executor& executor,
                                                       const RangeRequest& request,
                                                       const HeaderBase& header, RangeLimits limits,
                                                       std::shared_ptr<IndexBudget> budget) {
  std::unique_ptr<RangeAnswer> answer(
      new RangeAnswer(executor, request, header, store.revision(), limits, std::move(budget)));
  Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan(answer->Spec());
  if (!scan.ok()) return scan.status();
  answer->reader_.Attach(*std::move(scan));
  return answer;
}

std::unique_ptr<RangeAnswer> RangeAnswer::OpenOn(const std::shared_ptr<mvcc::RangeScan>& scan,
                                                 int64_t header_revision, env::Executor& executor,
                                                 const RangeRequest& request,
                                                 const HeaderBase& header, RangeLimits limits,
                                                 std::shared_ptr<IndexBudget> budget) {
  std::unique_ptr<RangeAnswer> answer(
      new RangeAnswer(executor, request, header, header_revision, limits, std::move(budget)));
  answer->reader_.Attach(scan);
  scan->Restart(answer->Spec());
  return answer;
}

RangeAnswer::RangeAnswer(env::Executor& executor, const RangeRequest& request,
                         const HeaderBase& header, int64_t revision, RangeLimits limits,
                         std::shared_ptr<IndexBudget> budget)
    : header_(header),
      revision_(revision),
      reader_(request),
      order_(OrderFor(reader_, executor, limits, std::move(budget))) {}

RangeAnswer::~RangeAnswer() = default;

RangeAnswer::Order RangeAnswer::OrderFor(RangeReader& reader, env::Executor& executor,
                                         RangeLimits limits, std::shared_ptr<IndexBudget> budget) {
  const RangeRequest& request = reader.request();
  const bool by_key = request.sort_target == SortTarget::kKey;
  if (request.count_only || (by_key && request.sort_order != SortOrder::kDescend)) {
    return Order(std::in_place_type<KeyOrder>, reader, limits.whole_bytes);
  }
  // With a limit, use the index: it then holds no more keys than the limit.
  if (by_key && request.limit <= 0) {
    return Order(std::in_place_type<ReverseKeyOrder>, reader, limits.whole_bytes,
                 std::move(budget));
  }
  return Order(std::in_place_type<IndexOrder>, reader, executor, limits, std::move(budget));
}

mvcc::RangeSpec RangeAnswer::Spec() const {
  return std::visit([](const auto& order) { return order.Spec(); }, order_);
}

RangeTotals RangeAnswer::totals() const {
  return std::visit([](const auto& order) { return order.totals(); }, order_);
}

bool RangeAnswer::whole() const {
  return std::visit([](const auto& order) { return order.whole(); }, order_);
}

Result<bool> RangeAnswer::WriteStep(size_t room, std::string* to) {
  return std::visit([&](auto& order) { return order.WriteStep(room, to); }, order_);
}

Result<bool> RangeAnswer::Measure(TimeSlice& slice) {
  while (stage_ == Stage::kMeasure) {
    const Result<bool> done = std::visit([](auto& order) { return order.MeasureStep(); }, order_);
    if (!done.ok()) return done;
    if (*done) stage_ = Stage::kHead;
    if (Ends(slice) && !*done) return false;
  }
  return true;
}

void RangeAnswer::AppendEnd(std::string* to) const {
  const mvcc::RangeSummary range = totals().range;
  ProtoWriter writer(to);
  writer.Bool(3, range.more && !reader_.request().count_only);
  writer.Int64(4, range.count);
}

uint64_t RangeAnswer::size() const {
  CHECK(stage_ >= Stage::kHead, "not measured yet");
  std::string rest;
  AppendHeader(header_, revision_, &rest);
  AppendEnd(&rest);
  return rest.size() + totals().bytes;
}

std::string RangeAnswer::TakeWhole() {
  CHECK(whole() && stage_ == Stage::kHead);
  stage_ = Stage::kDone;
  std::string answer;
  answer.reserve(totals().bytes + 80);
  AppendHeader(header_, revision_, &answer);
  std::visit([&](auto& order) { order.AppendWhole(&answer); }, order_);
  AppendEnd(&answer);
  return answer;
}

Result<bool> RangeAnswer::Next(TimeSlice& slice, size_t bytes, std::string* to) {
  CHECK(stage_ >= Stage::kHead, "not measured yet");
  if (stage_ == Stage::kHead) {
    AppendHeader(header_, revision_, to);
    stage_ = Stage::kFields;
  }
  while (stage_ == Stage::kFields) {
    const size_t before = to->size();
    const Result<bool> done = WriteStep(bytes - std::min(bytes, before), to);
    if (!done.ok()) return done;
    written_bytes_ += to->size() - before;
    if (*done) {
      CHECK_EQ(written_bytes_, totals().bytes);
      AppendEnd(to);
      stage_ = Stage::kDone;
    } else if (to->size() >= bytes || Ends(slice)) {
      return false;
    }
  }
  return true;
}

Result<bool> RangeAnswer::NextMessage(TimeSlice& slice, size_t bytes, std::string* to) {
  CHECK(stage_ != Stage::kDone);
  KeyOrder* const one_pass = std::get_if<KeyOrder>(&order_);
  if (one_pass == nullptr) {
    const Result<bool> measured = Measure(slice);
    if (!measured.ok() || !*measured) return measured;
  }
  bool last = false;
  while (!last && pending_.size() < bytes) {
    const Result<bool> done = one_pass != nullptr ? one_pass->StreamStep(&pending_)
                                                  : WriteStep(bytes - pending_.size(), &pending_);
    if (!done.ok()) return done;
    last = *done;
    if (!last && Ends(slice)) break;
  }
  if (!last && pending_.size() < bytes) return false;
  // The last message also contains the fields that a single answer has in addition to its keys.
  std::string head, end;
  if (last) {
    AppendHeader(header_, revision_, &head);
    AppendEnd(&end);
    stage_ = Stage::kDone;
  }
  ProtoWriter(to).Prefix(1, head.size() + pending_.size() + end.size());
  to->append(head).append(pending_).append(end);
  pending_.clear();
  return last;
}

}  // namespace cairn::etcd
