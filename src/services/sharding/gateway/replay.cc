#include "src/services/sharding/gateway/replay.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "src/base/proto.h"
#include "src/services/etcd/state/txn/txn_answer.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/sharding/gateway/protocol.h"

namespace cairn::sharding {
namespace {

// In the unit of Replay::awaited_.
constexpr size_t kReadsInATurn = 256, kMostOpenReads = 16384;

Bounds BoundsOfRange(std::string_view key, std::string_view range_end) {
  if (range_end.empty()) return {std::string(key), std::string(key) + '\0'};
  return {std::string(key), range_end == std::string_view("\0", 1) ? "" : std::string(range_end)};
}

// Appends a ResponseOp.
void AppendOp(uint32_t kind, Gathered& response, Gathered* to) {
  std::string inner, head;
  ProtoWriter(&inner).Prefix(kind, response.bytes());
  ProtoWriter(&head).Prefix(3, inner.size() + response.bytes());
  to->AppendSmall(head + inner);
  to->Append(response);
}

}  // namespace

struct Replay::Step {
  // One of these is set.
  const etcd::RangeRequest* range = nullptr;
  const etcd::PutRequest* put = nullptr;
  const etcd::DeleteRangeRequest* erase = nullptr;
  Bounds keys = {};
  bool reads = false;  // the present state, or for a put the one before the transaction

  std::shared_ptr<RangeRead> read = {};
  RangeRead::Totals totals = {};
  std::unique_ptr<Gathered> found = {};
  std::string previous = {};  // of a put: a field with the version that it replaces
  mvcc::KeyValue kv = {};     // and the one that it makes

  bool Changes() const { return put != nullptr || (erase != nullptr && totals.count > 0); }
};

Replay::Replay(Context& context, Spec spec, Done done)
    : Work(context), spec_(std::move(spec)), done_(std::move(done)) {
  if (spec_.bare) spec_.past.path = {true};
  etcd::PathWalk walk(spec_.past.path);
  Flatten(spec_.txn, walk);
  std::multimap<std::string_view, Step*> unseen;  // puts that no later step has read
  for (Step& step : steps_) {
    if (step.put != nullptr) unseen.emplace(step.put->key, &step);
    if (step.put != nullptr || !step.reads) continue;
    auto at = unseen.lower_bound(step.keys.begin);
    for (; at != unseen.end() && step.keys.Has(at->first); at = unseen.erase(at))
      at->second->reads = true;
  }
}

Replay::~Replay() = default;

std::shared_ptr<Replay> Replay::Start(Context& context, Spec spec, Done done) {
  auto replay = std::make_shared<Replay>(context, std::move(spec), std::move(done));
  context.executor.AtTurnEnd(replay->Then<&Replay::Try>(replay.get()));
  return replay;
}

void Replay::Flatten(const etcd::TxnRequest& txn, etcd::PathWalk& walk) {
  for (const etcd::RequestOp& op : walk.Next() ? txn.success : txn.failure) {
    if (const auto* range = std::get_if<etcd::RangeRequest>(&op)) {
      steps_.push_back({.range = range,
                        .keys = BoundsOfRange(range->key, range->range_end),
                        .reads = range->revision <= 0});
    } else if (const auto* put = std::get_if<etcd::PutRequest>(&op)) {
      steps_.push_back({.put = put, .keys = BoundsOfRange(put->key, {}), .reads = put->prev_kv});
    } else if (const auto* erase = std::get_if<etcd::DeleteRangeRequest>(&op)) {
      steps_.push_back(
          {.erase = erase, .keys = BoundsOfRange(erase->key, erase->range_end), .reads = true});
    } else if (const auto* nested = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op)) {
      Flatten(**nested, walk);
    }
  }
}

void Replay::Try() {
  const auto needs_shards = [](const Step& step) { return step.reads || step.put == nullptr; };
  if (std::ranges::none_of(steps_, needs_shards)) return Finish();
  const auto lists = [](const Step& step) {
    if (step.range != nullptr) return MayReturnMany(*step.range);
    return step.erase != nullptr && step.erase->prev_kv && !step.erase->range_end.empty();
  };
  // One half is for the first keys of the answer, and one for those that the shards send ahead.
  queued_ = std::ranges::any_of(steps_, lists) && !spec_.reserve(2 * kScanReservation);
  if (queued_) return;
  found_bytes_ = 0;
  if (spec_.now) return OnNow(*spec_.now);
  context().store.AskNow(spec_.deadline, Then<&Replay::OnNow>(this));
}

void Replay::Resume() {
  const auto alive = shared_from_this();
  spec_.deadline = Time() + context().limits.request_timeout;
  if (queued_) return Try();
  for (const Step& step : steps_) {
    if (const std::shared_ptr<RangeRead> read = step.read) read->Resume();
  }
}

void Replay::OnNow(const Result<Now>& now) {
  if (!now.ok()) return TryAgain(now.status());
  spec_.now = *now;
  if (Status status = CheckRevisions(); !status.ok()) return done_(status);
  second_pass_ = resting_ = false;
  begun_ = 0;
  overlay_ = {};
  ReadSome();
}

// The errors are in etcd's words already, unlike that of a state that is compacted meanwhile.
Status Replay::CheckRevisions() const {
  for (const Step& step : steps_) {
    if (step.range == nullptr || step.range->revision == 0) continue;
    // Revisions below 0: see etcd::CheckTxn.
    const int64_t revision = std::max<int64_t>(step.range->revision, 1);
    if (revision > spec_.past.after) return etcd::EtcdError(Reason::kFutureRevision);
    if (revision < spec_.now->compacted) return etcd::EtcdError(Reason::kCompacted);
    // A transaction that writes is committed by now, so an error would mislead its client.
    if (mvcc::EndOfSkip(spec_.now->skips, revision) != 0 &&
        std::ranges::all_of(steps_, [](const Step& each) { return each.range != nullptr; }))
      return etcd::EtcdError(Reason::kCompacted);
  }
  return OkStatus();
}

void Replay::ReadSome() {
  if (resting_) return;
  const size_t enough = awaited_ + kReadsInATurn;
  for (size_t steps = 0; steps < kReadsInATurn && awaited_ < enough; ++steps) {
    if (awaited_ >= kMostOpenReads) return;
    if (begun_ == steps_.size()) {
      if (awaited_ > 0) return;
      if (std::exchange(second_pass_, true)) return Finish();
      begun_ = 0;
      overlay_ = {};
    }
    Step& step = steps_[begun_++];
    second_pass_ ? Run(step) : ReadBeforePut(step);
  }
  resting_ = true;
  context().executor.Post(Guard([this, tries = tries_] {
    if (tries != tries_) return;
    resting_ = false;
    ReadSome();
  }));
}

void Replay::ReadBeforePut(Step& step) {
  step.previous.clear();
  if (step.erase != nullptr) overlay_.Change(step.keys, nullptr);
  if (step.put != nullptr && step.reads) Read(step, {}, overlay_.SegmentsOf(*spec_.now, step.keys));
}

void Replay::Run(Step& step) {
  if (step.put != nullptr) {
    const int64_t revision = spec_.past.after;
    const etcd::PutRequest& put = *step.put;
    const mvcc::KeyValue before = ReadKeyValue(BytesField(step.previous, 2));
    step.kv = {.key = put.key,
               .value = put.ignore_value ? before.value : put.value,
               .create_revision = before.version > 0 ? before.create_revision : revision,
               .mod_revision = revision,
               .version = before.version + 1,
               .lease = put.ignore_lease ? before.lease : put.lease};
    if (step.reads) overlay_.Change(step.keys, &step.kv);
    return;
  }
  etcd::RangeRequest request;
  if (step.range != nullptr) request = *step.range;
  if (step.erase != nullptr) request.count_only = !step.erase->prev_kv;
  Read(step, request,
       step.reads ? overlay_.SegmentsOf(*spec_.now, step.keys)
                  : Overlay().SegmentsOf(*spec_.now, step.keys));
  if (step.erase != nullptr) overlay_.Change(step.keys, nullptr);
}

void Replay::Read(Step& step, etcd::RangeRequest request, std::vector<Segment> segments) {
  if (request.revision <= 0) request.revision = spec_.past.before;
  // A user who may only write gets the number of deleted keys, too.
  const bool shown =
      step.range != nullptr || (step.put != nullptr ? step.put->prev_kv : step.erase->prev_kv);
  step.found = std::make_unique<Gathered>(context());
  const auto sink = [this, &step](std::string_view fields) -> Result<bool> {
    std::string renamed;
    if (step.put != nullptr) step.previous = fields;
    if (step.erase != nullptr) {
      for (ProtoReader reader(fields); reader.Next();)
        ProtoWriter(&renamed).BytesAlways(3, reader.bytes());
    }
    if (Status room = step.found->Append(step.erase != nullptr ? renamed : fields); !room.ok())
      return room;
    found_bytes_ += fields.size();
    return found_bytes_ <= kScanReservation || spec_.reserve(found_bytes_ + kScanReservation);
  };
  const size_t weight = 1 + segments.size();
  awaited_ += weight;
  step.read = RangeRead::Start(
      context(),
      {request, std::move(segments), spec_.caller, spec_.judged || !shown, spec_.deadline}, sink,
      Guard([this, &step, weight](const Result<RangeRead::Totals>& totals) {
        if (!totals.ok()) return TryAgain(totals.status());
        step.totals = *totals;
        step.read.reset();
        awaited_ -= weight;
        ReadSome();
      }));
}

void Replay::TryAgain(const Status& why) {
  for (Step& step : steps_) step.read.reset();
  awaited_ = 0;
  spec_.now.reset();
  const env::Time next = Time() + context().PauseAfter(tries_++);
  // A shard's kCompacted may be about the state before the transaction.
  if (etcd::IsEtcdError(why, Reason::kCompacted))
    return done_(Status(StatusCode::kOutOfRange, Reason::kCompacted, why.message()));
  if (!MayPass(why)) return done_(why);
  if (next >= spec_.deadline) return done_(GivenUp(why));
  context().executor.Schedule(next, Then<&Replay::Try>(this));
}

// ---- The answer, in the form of etcd::TxnRun

void Replay::Finish() {
  auto answer = std::make_unique<Gathered>(context());
  const bool changed = std::ranges::any_of(steps_, &Step::Changes);
  answer->AppendSmall(context().Answer(changed ? spec_.past.after : spec_.past.before, {}));
  etcd::PathWalk walk(spec_.past.path);
  spec_.bare ? AppendResponse(steps_.front(), answer.get())
             : AppendTxn(spec_.txn, walk, answer.get());
  if (answer->bytes() > apply::kMaxAnswerBytes) return done_(etcd::AnswerTooLarge());
  done_(std::move(answer));
}

void Replay::AppendTxn(const etcd::TxnRequest& txn, etcd::PathWalk& walk, Gathered* to) {
  const bool succeeded = walk.Next();
  std::string bytes;
  ProtoWriter(&bytes).Bool(2, succeeded);
  to->AppendSmall(bytes);
  Gathered response(context());
  for (const etcd::RequestOp& op : succeeded ? txn.success : txn.failure) {
    bytes.clear();
    if (const auto* nested = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op)) {
      etcd::AppendHeader({}, 0, &bytes);
      response.AppendSmall(bytes);
      AppendTxn(**nested, walk, &response);
      AppendOp(etcd::kTxnField, response, to);
      continue;
    }
    Step& step = steps_[next_++];
    changed_ = changed_ || step.Changes();
    etcd::AppendHeader({}, changed_ ? spec_.past.after : spec_.past.before, &bytes);
    response.AppendSmall(bytes);
    AppendResponse(step, &response);
    AppendOp(step.range != nullptr ? etcd::kRangeField
             : step.put != nullptr ? etcd::kPutField
                                   : etcd::kDeleteField,
             response, to);
  }
}

// Without its header.
void Replay::AppendResponse(Step& step, Gathered* to) {
  if (step.put != nullptr && !step.put->prev_kv) return;
  std::string before, after;
  if (step.erase != nullptr) ProtoWriter(&before).Int64(2, step.totals.count);
  if (step.range != nullptr) step.totals.AppendTo(&after);
  to->AppendSmall(before);
  to->Append(*step.found);
  to->AppendSmall(after);
}

}  // namespace cairn::sharding
