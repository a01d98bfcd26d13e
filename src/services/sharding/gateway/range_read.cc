#include "src/services/sharding/gateway/range_read.h"

#include <algorithm>
#include <utility>

#include "src/base/proto.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {
namespace {

bool Passes(const etcd::RangeRequest& request, const mvcc::KeyValue& kv) {
  const auto within = [](int64_t revision, int64_t least, int64_t most) {
    return (least == 0 || revision >= least) && (most == 0 || revision <= most);
  };
  return within(kv.mod_revision, request.min_mod_revision, request.max_mod_revision) &&
         within(kv.create_revision, request.min_create_revision, request.max_create_revision);
}

}  // namespace

void AppendSegments(const Now& now, mvcc::KeyRange keys, std::vector<Segment>* to) {
  for (const Shard& shard : now.list->Owners(keys)) {
    const mvcc::KeyRange own = shard.bounds.Clip(keys).value_or(keys);
    to->push_back(
        {std::string(own.key), std::string(own.range_end), shard.group, now.ItemOf(shard.group)});
  }
}

void RangeRead::Totals::AppendTo(std::string* response) const {
  ProtoWriter writer(response);
  writer.Bool(3, more);
  writer.Int64(4, count);
}

class RangeRead::Source final : public Stream::Receiver {
 public:
  Source(RangeRead& read, const Segment& of) : segment(of), read_(read) {}

  struct Piece {
    std::string fields;
    int64_t keys;
  };
  const Segment& segment;
  std::unique_ptr<Stream> stream;
  std::vector<Piece> pieces;  // that are not given yet
  bool done = false;
  bool counts = false;  // it has only been asked for its count
  bool probes = false;  // it has only been asked whether it has a key that passes the filters
  bool more = false;
  int64_t count = 0;
  // In a merge: the piece that is being read, and its next key.
  std::string current;
  ProtoReader reader{std::string_view()};
  mvcc::KeyValue first;

 private:
  void OnMessage(std::string_view message) override {
    const auto alive = read_.shared_from_this();
    read_.OnResponse(*this, BytesField(message, 1));
    read_.Advance();
  }
  void OnEnd(const Status& status) override {
    const auto alive = read_.shared_from_this();
    done = true;
    status.ok() ? read_.Advance() : read_.End(status);
  }

  RangeRead& read_;
};

RangeRead::RangeRead(Context& context, Spec spec, Sink sink, Done done)
    : Work(context),
      spec_(std::move(spec)),
      sink_(std::move(sink)),
      done_(std::move(done)),
      asked_(spec_.request),
      share_(context.budgets.answers) {
  const etcd::RangeRequest& request = spec_.request;
  asked_.limit = std::max<int64_t>(request.limit, 0);
  if (spec_.segments.size() < 2 || request.count_only) return;
  if (request.sort_target == etcd::SortTarget::kKey) {
    cut_ = asked_.limit;
    if (request.sort_order == etcd::SortOrder::kDescend) std::ranges::reverse(spec_.segments);
  } else if (request.sort_order == etcd::SortOrder::kNone && !etcd::IsFiltered(request) &&
             asked_.limit > 0 && asked_.limit < INT64_MAX) {
    // Without an explicit order, etcd reads one key more than the limit, and sorts only those.
    mode_ = Mode::kFindingEnd;
    asked_.sort_target = etcd::SortTarget::kKey;
    asked_.keys_only = true;
    cut_ = ++asked_.limit;
  } else {
    PlanMerge();
  }
}

RangeRead::~RangeRead() = default;

std::shared_ptr<RangeRead> RangeRead::Start(Context& context, Spec spec, Sink sink, Done done) {
  auto read =
      std::make_shared<RangeRead>(context, std::move(spec), std::move(sink), std::move(done));
  read->AskAll();
  return read;
}

void RangeRead::AskAll() {
  for (const Segment& segment : spec_.segments) {
    Source& source = *sources_.emplace_back(std::make_unique<Source>(*this, segment));
    if (mode_ == Mode::kMerging) awaited_.push_back(&source);
    source.counts = cut_ > 0 && sources_.size() > 1;
    Ask(source, asked_.limit, source.counts || asked_.count_only);
  }
  if (sources_.empty() || sources_.front()->done)
    context().executor.AtTurnEnd(Then<&RangeRead::Advance>(this));
}

void RangeRead::Ask(Source& source, int64_t limit, bool count_only) {
  const Segment& segment = source.segment;
  source.done = segment.put != nullptr;
  if (source.done) {
    source.count = 1;
    if (count_only || !Passes(asked_, *segment.put)) return;
    mvcc::KeyValue kv = *segment.put;
    if (asked_.keys_only) kv.value = {};
    std::string response;
    etcd::AppendKeyValue(2, kv, &response);
    Totals{.count = 1}.AppendTo(&response);
    return OnResponse(source, response);
  }
  etcd::RangeRequest request = asked_;
  request.key = segment.key;
  request.range_end = segment.range_end;
  request.limit = limit;
  request.count_only = count_only;
  std::string& bytes = context().buffer;
  bytes.clear();
  AppendReadHead(segment.item, spec_.judged, spec_.caller.get(), &bytes);
  AppendRangeRequest(request, &bytes);
  if (!segment.range_end.empty()) {
    if (mode_ == Mode::kMerging) ProtoWriter(&bytes).Varint(kSortersField, spec_.segments.size());
    // A slow client may make this question come long after the first one.
    const env::Time deadline =
        head_ == 0 ? spec_.deadline : Time() + context().limits.request_timeout;
    source.stream =
        context().calls.Open({segment.shard, kScanStream, Place::kCopy}, bytes, deadline, &source);
    return;
  }
  context().calls.Call({segment.shard, kGetCall, Place::kCopy, /*repeatable=*/true}, bytes,
                       spec_.deadline,
                       Guard([this, &source](const Result<std::string_view>& reply) {
                         if (!reply.ok()) return End(reply.status());
                         source.done = true;
                         OnResponse(source, *reply);
                         Advance();
                       }));
}

void RangeRead::OnResponse(Source& source, std::string_view response) {
  const RangeParts parts = SplitRangeResponse(response);
  totals_.revision = std::max(totals_.revision, parts.revision);
  source.count = parts.count;
  source.more = source.more || parts.more || (source.probes && parts.keys > 0);
  if (parts.keys == 0 || source.probes) return;
  share_.Add(parts.fields.size());
  source.pieces.push_back({std::string(parts.fields), parts.keys});
  if (source.stream != nullptr &&
      (paused_ || mode_ == Mode::kMerging || &source != sources_[head_].get()))
    source.stream->Hold(true);
}

void RangeRead::Resume() {
  const auto alive = shared_from_this();
  if (std::exchange(paused_, false)) Advance();
}

void RangeRead::Advance() {
  if (done_ == nullptr || paused_ || resting_) return;
  if (mode_ == Mode::kMerging) return Merge();
  for (; head_ < sources_.size(); ++head_) {
    Source& source = *sources_[head_];
    do {
      if (!Drain(source) || !source.done) return;
    } while (!Settle(source));
  }
  last_key_.empty() ? End(OkStatus()) : MergeUpToLastKey();
}

bool RangeRead::Drain(Source& source) {
  while (!source.pieces.empty()) {
    Source::Piece piece = std::move(source.pieces.front());
    source.pieces.erase(source.pieces.begin());
    taken_ += piece.keys;
    share_.Release(piece.fields.size());
    if (mode_ == Mode::kFindingEnd) {
      last_key_ = ReadKeyValue(BytesField(piece.fields, 2)).key;
    } else if (!Give(piece.fields)) {
      return false;
    }
  }
  if (source.stream != nullptr && !source.done) source.stream->Hold(false);
  return true;
}

// The source has answered. False: it has been asked again.
bool RangeRead::Settle(Source& source) {
  if (std::exchange(source.counts, false) && source.count > 0 && !totals_.more) {
    if (taken_ < cut_ || etcd::IsFiltered(asked_)) {
      source.probes = taken_ == cut_;
      Ask(source, std::max<int64_t>(cut_ - taken_, 1), /*count_only=*/false);
      return false;
    }
    source.more = true;
  }
  totals_.more = totals_.more || source.more;
  totals_.count += source.count;
  source.stream.reset();
  return true;
}

bool RangeRead::Give(std::string_view fields) {
  const Result<bool> room = sink_(fields);
  if (!room.ok()) End(room.status());
  paused_ = room.ok() && !*room;
  return room.ok() && *room;
}

// ---- Sorting

bool RangeRead::Before(const mvcc::KeyValue& a, const mvcc::KeyValue& b) const {
  const etcd::SortTarget target = spec_.request.sort_target;
  const auto order = target == etcd::SortTarget::kValue
                         ? a.value <=> b.value
                         : etcd::SortNumber(target, a) <=> etcd::SortNumber(target, b);
  if (std::is_eq(order)) return a.key < b.key;
  return std::is_gt(order) == (spec_.request.sort_order == etcd::SortOrder::kDescend);
}

void RangeRead::PlanMerge() {
  mode_ = Mode::kMerging;
  asked_ = spec_.request;
  asked_.limit = std::max<int64_t>(asked_.limit, 0);
  if (asked_.sort_order == etcd::SortOrder::kNone) asked_.sort_order = etcd::SortOrder::kAscend;
  if (asked_.sort_target == etcd::SortTarget::kValue) asked_.keys_only = false;
}

void RangeRead::MergeUpToLastKey() {
  sources_.clear();
  head_ = 0;
  cut_ = 0;
  std::erase_if(spec_.segments, [this](const Segment& each) { return each.key > last_key_; });
  if (Segment& last = spec_.segments.back(); !last.range_end.empty())
    last.range_end = last_key_ + '\0';
  spec_.deadline = Time() + context().limits.request_timeout;
  PlanMerge();
  AskAll();
}

bool RangeRead::TakeKey(Source& source) {
  while (!source.reader.Next()) {
    if (source.pieces.empty()) return false;
    share_.Release(source.current.size());
    source.current = std::move(source.pieces.front().fields);
    source.reader = ProtoReader(source.current);
    source.pieces.erase(source.pieces.begin());
    if (source.pieces.empty() && source.stream != nullptr && !source.done)
      source.stream->Hold(false);
  }
  source.first = ReadKeyValue(source.reader.bytes());
  return true;
}

// Gives one piece at a time. It reads on beyond the limit, because a source's count comes last.
void RangeRead::Merge() {
  constexpr int kStepsAtOnce = 1024;
  const auto after = [this](const Source* a, const Source* b) {
    return Before(b->first, a->first);
  };
  std::string fields;
  bool waits = false;
  for (int i = 0; i < kStepsAtOnce && fields.size() < etcd::Pieces::kPieceBytes; ++i) {
    if (awaited_.empty()) {
      if (heap_.empty()) break;
      std::pop_heap(heap_.begin(), heap_.end(), after);
      mvcc::KeyValue& kv = awaited_.emplace_back(heap_.back())->first;
      heap_.pop_back();
      if (spec_.request.keys_only) kv.value = {};
      const bool beyond = asked_.limit > 0 && ++given_ > asked_.limit;
      totals_.more = totals_.more || beyond;
      if (!beyond) etcd::AppendKeyValue(2, kv, &fields);
    }
    Source& source = *awaited_.back();
    if (TakeKey(source)) {
      heap_.push_back(&source);
      std::push_heap(heap_.begin(), heap_.end(), after);
    } else {
      waits = !source.done;
      if (waits) break;
      totals_.more = totals_.more || source.more;
      if (last_key_.empty()) totals_.count += source.count;
    }
    awaited_.pop_back();
  }
  if ((!fields.empty() && !Give(fields)) || waits) return;
  if (awaited_.empty() && heap_.empty()) return End(OkStatus());
  resting_ = true;
  context().executor.Post(Guard([this] {
    resting_ = false;
    Advance();
  }));
}

void RangeRead::End(const Status& status) {
  if (done_ == nullptr) return;
  for (const std::unique_ptr<Source>& source : sources_) source->stream.reset();
  std::exchange(done_, nullptr)(status.ok() ? Result(totals_) : status);
}

}  // namespace cairn::sharding
