#include "src/services/sharding/gateway/shard_reads.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "src/cluster/member/key_store_copy.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/etcd/state/txn/txn_decision.h"
#include "src/services/frontend/quota.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

constexpr size_t kScanPieceBytes = 64 << 10;
// A scan runs ahead by as much as the gateway has taken, within these limits. So the gateway holds
// little for a client that does not read, and for the shards whose turn has not come.
constexpr uint64_t kLeastScanWindow = 128 << 10, kMostScanWindow = 512 << 10;
// A smaller part of an index would need too many passes.
constexpr int64_t kMostSorters = 32;
constexpr size_t kLeaseKeysPageBytes = 64 << 10;

// Sends a range in the messages of etcd's RangeStream, as fast as the gateway takes them.
class ScanServer final : public StreamServer, private frontend::SlicedWork {
 public:
  ScanServer(ShardParts& parts, const Request& request, Stream& stream)
      : frontend::SlicedWork(parts.slices), parts_(parts), stream_(stream) {
    WireReader reader(request.body);
    head_ = codec::Take<ReadHead>(reader);
    request_ = reader.rest();
    parts.Await(head_, request.deadline, lifetime_.Guard([this](const Status& ready) {
      if (over_) return;
      if (const Status opened = ready.ok() ? Open() : ready; !opened.ok()) return End(opened);
      Begin();
    }));
  }

 private:
  Status Open() {
    etcd::RangeRequest range;
    if (!etcd::Parse(request_, &range)) return command::Malformed();
    if (Status may = parts_.MayRead(head_, {range.key, range.range_end}); !may.ok()) return may;
    const Result<int64_t> revision = parts_.Resolve(head_, range.revision);
    if (!revision.ok()) return revision.status();
    range.revision = *revision;
    key_ = range.key;
    etcd::RangeLimits limits;
    limits.index_bytes = std::min(limits.index_bytes, parts_.budgets.answers->limit / 2) /
                         static_cast<size_t>(std::clamp<int64_t>(
                             NumberField(request_, kSortersField), 1, kMostSorters));
    auto opened = etcd::RangeAnswer::Open(parts_.store, parts_.executor, range, {}, limits,
                                          parts_.budgets.answers);
    if (!opened.ok()) return parts_.failures.Report(opened.status());
    answer_ = *std::move(opened);
    return OkStatus();
  }
  bool RunSlice() override {
    if (answer_ == nullptr) return false;
    etcd::TimeSlice slice(parts_.executor, frontend::SliceQueue::kSlice);
    std::string message;
    const Result<bool> last = answer_->NextMessage(slice, kScanPieceBytes, &message);
    parts_.copy.reads().Note(key_, message.size());
    if (!message.empty()) stream_.Send(message);
    sent_bytes_ += message.size();
    if (last.ok() && !*last) {
      const auto fetched = [this] {
        if (MayRunAhead()) Continue();
      };
      return !answer_->scan().ReadAhead(fetched) && MayRunAhead();
    }
    End(last.ok() ? OkStatus() : parts_.failures.Report(last.status()));
    return false;
  }
  bool MayRunAhead() const {
    const uint64_t unread = stream_.unread_bytes();
    const uint64_t taken = sent_bytes_ - std::min(sent_bytes_, unread);
    return unread < std::clamp(taken, kLeastScanWindow, kMostScanWindow);
  }
  void End(const Status& status) {
    OnEnd(status);
    stream_.Finish(status);
  }

  void OnMessage(std::string_view) override {}
  void OnDrained() override { Continue(); }
  void OnEnd(const Status&) override {
    over_ = true;
    answer_.reset();
  }

  ShardParts& parts_;
  Stream& stream_;
  ReadHead head_;
  std::string request_;
  std::string_view key_;  // in request_
  std::unique_ptr<etcd::RangeAnswer> answer_;
  uint64_t sent_bytes_ = 0;
  bool over_ = false;
  Lifetime lifetime_;
};

// Evaluates all conditions of a transaction on the past, in the order of a Vote.
class PastVote {
 public:
  PastVote(etcd::TxnRequest txn, std::unique_ptr<mvcc::RangeScan> scan)
      : txn_(std::move(txn)), scan_(std::move(scan)) {
    List(txn_);
  }

  // True when the vote is complete.
  Result<bool> Step() {
    constexpr size_t kStepBytes = 32 << 10;
    if (vote.conditions.size() == conditions_.size()) return true;
    const etcd::Compare& compare = *conditions_[vote.conditions.size()];
    if (!result_) {
      result_ = Vote::Result::kNoKey;
      scan_->Restart({.keys = {compare.key, compare.range_end},
                      .keys_only = compare.target != etcd::CompareTarget::kValue});
    }
    const Result<bool> more =
        scan_->Step(etcd::TxnDecision::kStepKeys, kStepBytes, [&](const mvcc::KeyValue& kv) {
          result_ =
              std::max(*result_, Holds(compare, kv) ? Vote::Result::kHolds : Vote::Result::kFails);
        });
    if (!more.ok()) return more;
    if (!*more || result_ == Vote::Result::kFails)
      vote.conditions.push_back(*std::exchange(result_, std::nullopt));
    return false;
  }

  Vote vote;

 private:
  void List(const etcd::TxnRequest& txn) {
    for (const etcd::Compare& compare : txn.compare) conditions_.push_back(&compare);
    for (const auto* branch : {&txn.success, &txn.failure}) {
      for (const etcd::RequestOp& op : *branch) {
        if (const auto* nested = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op))
          List(**nested);
      }
    }
  }

  const etcd::TxnRequest txn_;
  const std::unique_ptr<mvcc::RangeScan> scan_;
  std::vector<const etcd::Compare*> conditions_;
  std::optional<Vote::Result> result_;  // of the condition that is being evaluated
};

}  // namespace

class ShardReads::Steps final : public frontend::SlicedWork {
 public:
  Steps(const ShardParts& parts, Step step)
      : frontend::SlicedWork(parts.slices), step_(std::move(step)) {}
  using frontend::SlicedWork::Begin;
  bool done() const { return step_ == nullptr; }

 private:
  bool RunSlice() override {
    etcd::TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
    while (!step_()) {
      if (slice.Over()) return true;
    }
    step_ = nullptr;
    return false;
  }

  Step step_;
};

ShardReads::ShardReads(ShardParts& parts, Calls& calls) : parts_(parts) {
  const GroupId group = parts.group.id();
  const auto handle = [&](CallKind kind, void (ShardReads::*answer)(CallPtr)) {
    calls.Handle(group, kind, std::bind_front(&ShardReads::Take, this, answer));
  };
  handle(kGetCall, &ShardReads::Get);
  handle(kVoteCall, &ShardReads::CastVote);
  handle(kLeaseRightCall, &ShardReads::JudgeLeases);
  handle(kLeaseKeysCall, &ShardReads::ListLeaseKeys);
  handle(kRemoveHiddenCall, &ShardReads::RemoveHidden);
  calls.Handle(group, kSizeCall, [this](const Request&, Reply reply) {
    reply.Send(codec::Encode(frontend::DataBytes(parts_.store.stats())));
  });
  calls.HandleStream(group, kScanStream, [this](const Request& request, Stream& stream) {
    return std::make_unique<ScanServer>(parts_, request, stream);
  });
  parts.store.observers().removal.Add(this, [this] { OnRemoval(); });
}

ShardReads::~ShardReads() { parts_.store.observers().removal.Remove(this); }

void ShardReads::Take(void (ShardReads::*answer)(CallPtr), const Request& request, Reply reply) {
  WireReader reader(request.body);
  auto call = std::make_unique<Call>(
      Call{codec::Take<ReadHead>(reader), std::string(reader.rest()), std::move(reply)});
  if (!reader.ok()) return call->reply.Fail(command::Malformed());
  const ReadHead& head = call->head;
  parts_.Await(head, request.deadline,
               [this, answer, call = std::move(call)](const Status& ready) mutable {
                 if (!ready.ok()) return call->reply.Fail(ready);
                 (this->*answer)(std::move(call));
               });
}

void ShardReads::InSlices(Step step) {
  std::erase_if(steps_, [](const std::unique_ptr<Steps>& steps) { return steps->done(); });
  steps_.emplace_back(std::make_unique<Steps>(parts_, std::move(step)))->Begin();
}

void ShardReads::Get(CallPtr call) {
  etcd::RangeRequest range;
  if (!etcd::Parse(call->body, &range) || !range.range_end.empty())
    return call->reply.Fail(command::Malformed());
  if (Status may = parts_.MayRead(call->head, {range.key, {}}); !may.ok())
    return call->reply.Fail(may);
  const Result<int64_t> revision = parts_.Resolve(call->head, range.revision);
  if (!revision.ok()) return call->reply.Fail(revision.status());
  range.revision = *revision;
  using Waits = etcd::StoreView::Waits;
  etcd::StoreView view(parts_.store, call->fetched ? Waits::kIfNeedBe : Waits::kNever);
  answer_.clear();
  const Status read = etcd::AppendRange(view, range, {}, &answer_).status();
  if (view.would_wait()) {
    call->fetched = true;
    const auto kept = std::make_shared<CallPtr>(std::move(call));
    const auto again = [this, kept] { Get(std::move(*kept)); };
    if (!parts_.store.Fetch(range.key, lifetime_.Guard(again))) again();
    return;
  }
  if (!read.ok()) return call->reply.Fail(parts_.failures.Report(read));
  parts_.copy.reads().Note(range.key, answer_.size());
  call->reply.Send(answer_);
}

// For a transaction that only reads. It stores nothing, because the past does not change.
void ShardReads::CastVote(CallPtr call) {
  WireReader reader(call->body);
  const Result<int64_t> revision =
      parts_.Resolve(call->head, static_cast<int64_t>(reader.Varint()));
  etcd::TxnRequest txn;
  if (!revision.ok() ||
      etcd::Parse(reader.rest(), etcd::kNoOperationLimit, &txn) != etcd::ParseOutcome::kOk) {
    return call->reply.Fail(command::Malformed());
  }
  const Status may = etcd::MayTxn(parts_.directory, parts_.group.lessor(), call->head.caller, txn);
  if (!may.ok()) return call->reply.Fail(may);
  auto scan = etcd::ScanOfNothing(parts_.store, *revision);
  if (!scan.ok()) return call->reply.Fail(parts_.failures.Report(scan.status()));
  auto past = std::make_unique<PastVote>(std::move(txn), *std::move(scan));
  InSlices([this, call = std::move(call), past = std::move(past)] {
    const Result<bool> done = past->Step();
    if (done.ok() && !*done) return false;
    call->reply.Finish(done.ok() ? Result(Encode(past->vote))
                                 : parts_.failures.Report(done.status()));
    return true;
  });
}

void ShardReads::JudgeLeases(CallPtr call) {
  const lease::Lessor& lessor = parts_.group.lessor();
  WireReader reader(call->body);
  const bool all = LeaseRight{reader.U8()} == LeaseRight::kReadKeysOfAll;
  std::vector<int64_t> ids;
  codec::Read(reader, codec::Rest(ids));
  auto listing = all ? std::make_unique<lease::LeaseListing>(lessor) : nullptr;
  InSlices([this, &lessor, all, call = std::move(call), ids = std::move(ids),
            listing = std::move(listing)]() mutable {
    if (ids.empty()) {
      if (listing != nullptr && listing->Next(&ids)) return false;
      listing.reset();
      if (ids.empty()) call->reply.Send({});
      return ids.empty();
    }
    const auto judge = all ? etcd::MayReadKeysOf : etcd::MayWriteKeysOf;
    const Status may = judge(ids.back(), parts_.directory, lessor, call->head.caller);
    ids.pop_back();
    if (!may.ok()) call->reply.Fail(may);
    return !may.ok();
  });
}

// The answer's first byte says whether there are more keys.
void ShardReads::ListLeaseKeys(CallPtr call) {
  constexpr size_t kKeysAtOnce = 64;
  const lease::Lessor& lessor = parts_.group.lessor();
  WireReader reader(call->body);
  const auto id = static_cast<int64_t>(reader.Varint());
  const Status may = etcd::MayReadKeysOf(id, parts_.directory, lessor, call->head.caller);
  if (!may.ok()) return call->reply.Fail(may);
  std::optional<std::string> after(reader.rest());
  std::string page(1, 1);
  while (page.size() < kLeaseKeysPageBytes && page[0] != 0) {
    std::vector<std::string> keys = lessor.Keys(id, kKeysAtOnce, after);
    for (const std::string& key : keys) WireWriter(&page).String(key);
    if (keys.size() < kKeysAtOnce) page[0] = 0;
    if (!keys.empty()) after = std::move(keys.back());
  }
  call->reply.Send(page);
}

void ShardReads::RemoveHidden(CallPtr call) {
  removals_.push_back({parts_.store.compacted_revision(), std::move(call->reply)});
  parts_.store.RemoveHidden();
  OnRemoval();
}

void ShardReads::OnRemoval() {
  for (Removal& removal : std::exchange(removals_, {})) {
    if (removal.revision > parts_.store.removed_revision()) {
      removals_.push_back(std::move(removal));
    } else {
      removal.reply.Send({});
    }
  }
}

}  // namespace cairn::sharding
