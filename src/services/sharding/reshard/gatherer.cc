#include "src/services/sharding/reshard/gatherer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/cluster/background/proposal.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/env/worker.h"
#include "src/services/etcd/restore/close_store.h"
#include "src/services/etcd/state/exported_requests.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/reshard/room.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/latest_family.h"

namespace cairn::sharding::reshard {
namespace {

// History takes a sixteenth of this.
constexpr uint64_t kGatherMemory = 512 << 20;
constexpr env::Duration kGatherRetry = env::milliseconds(20);

Status NoAnswer(const Status& why) {
  return {StatusCode::kUnavailable, "a shard or the root does not answer: " + why.message()};
}

}  // namespace

Gatherer::Gatherer(RootCopy& root, const ReshardOptions& options,
                   std::shared_ptr<SavedLeases> saved, std::string folder, int64_t since,
                   std::string self, std::function<void(const Status&)> done)
    : root_(root),
      options_(options),
      executor_(root.group().env().executor),
      system_(root.group().env().files),
      election_timeout_(root.group().election_timeout()),
      open_(root.group().files_kind().open),
      saved_leases_(std::move(saved)),
      folder_(std::move(folder)),
      self_(std::move(self)),
      seed_(executor_.random().Next()),
      since_(since),
      worker_(executor_.NewWorker("gather", env::Priority::kOrdinary)) {
  run_.Start([this, tell = std::move(done)] {
    executor_.Post(lifetime_.Guard([tell, status = run_.result()] { tell(status); }));
  });
}

env::Routine<Status> Gatherer::Run() {
  const Status read = co_await ReadShards();
  if (!read.ok()) co_return read;
  const int64_t compacted = records_.backup.compacted_revision;
  const auto end_history = [this] { return EndHistory(); };
  const Status ended = co_await env::OnWorker(*worker_, end_history);
  if (!ended.ok()) co_return ended;
  const Status leases = co_await WriteChainedLeases();
  if (!leases.ok()) co_return leases;
  const Status requests = co_await ReadRequests();
  if (!requests.ok()) co_return requests;

  auto store = OpenWithRecords(executor_, std::move(files_), records_, history_->leased_keys());
  if (!store.ok()) co_return store.status();
  history_.reset();
  const Status closed = co_await etcd::restore::FlushAndClose(executor_, *std::move(store));
  if (!closed.ok() || !partial()) co_return closed;
  const auto compact = [this, compacted] { return WriteCompaction(compacted); };
  co_return co_await env::OnWorker(*worker_, compact);
}

env::Routine<Status> Gatherer::ReadShards() {
  uint64_t seen_bytes = 0;
  env::Time progressed = executor_.Now();
  for (;;) {
    Status why = co_await Aim();
    while (why.ok()) {
      if (history_reader_->reached()) co_return OkStatus();
      const env::Future<Result<HistoryReader::Piece>> next;
      history_reader_->Next(next.Setter());
      Result<HistoryReader::Piece> piece = co_await next;
      why = piece.status();
      if (why.reason() == Reason::kCompacted && history_)
        co_return Status(StatusCode::kAborted, "a compaction has overtaken the backup; try again");
      if (!why.ok()) break;
      if (const Status room = CheckRoom(system_, env::ParentOf(folder_), self_, options_);
          !room.ok())
        co_return Status(room.code(), "a backup first gathers all shards, but " + room.message());
      bytes_ += piece->versions.size();
      auto add = [this, versions = std::move(piece->versions)] { return Add(versions); };
      const Status added = co_await env::OnWorker(*worker_, std::move(add));
      if (!added.ok()) co_return added;
    }
    if (std::exchange(seen_bytes, bytes()) != bytes()) progressed = executor_.Now();
    if (why.reason() == Reason::kCompacted) history_reader_.reset();
    if (partial() && why == ChangesAreGone()) {
      since_ = 0;
      history_reader_.reset();
      const auto discard = [this] { return Discard(); };
      const Status discarded = co_await env::OnWorker(*worker_, discard);
      if (!discarded.ok()) co_return discarded;
      progressed = executor_.Now();
    }
    if (executor_.Now() - progressed > options_.stall_after * election_timeout_)
      co_return NoAnswer(why);
    co_await env::Sleep(executor_, kGatherRetry);
  }
}

// It takes the leases out of the records.
env::Routine<Status> Gatherer::WriteChainedLeases() {
  if (chained_leases_ == nullptr) co_return OkStatus();
  const uint64_t last = partial() ? *chained_leases_ : 0;
  const auto write = [this, last, saved = saved_leases_->Find(last)]() -> Result<uint64_t> {
    const LeaseList& now = records_.backup.leases;
    const uint64_t hash = HashOfLeases(now);
    const Status written = WriteLeaseChanges(hash == last ? &now : saved.get(), records_.backup,
                                             history_->leased_keys(), *files_);
    if (!written.ok()) return written;
    return hash;
  };
  const auto step = env::OnWorker(*worker_, write);
  const Result<uint64_t> newest = co_await step;
  if (!newest.ok()) co_return newest.status();
  *chained_leases_ = *newest;
  saved_leases_->Keep(*newest, std::exchange(records_.backup.leases, {}));
  co_return OkStatus();
}

// They go straight into the files, because there may be millions.
env::Routine<Status> Gatherer::ReadRequests() {
  const auto write = [this] { return WriteRequests(); };
  std::string from;
  for (env::Time progressed = executor_.Now();;) {
    const size_t before = records_.requests.size();
    const Status why = co_await ReadRequestsOfShard(&from);
    if (why.ok()) {
      const Status written = co_await env::OnWorker(*worker_, write);
      if (!written.ok() || from.empty()) co_return written;
      progressed = executor_.Now();
      continue;
    }
    records_.requests.resize(before);
    if (executor_.Now() - progressed > options_.stall_after * election_timeout_)
      co_return NoAnswer(why);
    co_await env::Sleep(executor_, kGatherRetry);
  }
}

env::Routine<Status> Gatherer::ReadRequestsOfShard(std::string* from) {
  const Result<Now> now = co_await AskNow();
  if (!now.ok()) co_return now.status();
  if (now->list->shards.empty()) co_return OkStatus();
  Shard shard = now->list->Owner(*from);
  shard.bounds.begin = *from;
  AskRequests ask{0, 0, {shard}, revision_, now->ItemOf(shard.group)};
  for (bool more = true; more;) {
    const env::Future<Result<AskRequests::Answer>> asked;
    Call(root_.calls(), shard.group, Place::kCopy, ask, Deadline(), asked.Setter());
    const Result<AskRequests::Answer> answer = co_await asked;
    if (!answer.ok()) co_return answer.status();
    if (answer->records.size() != 1) co_return Malformed();
    bytes_ += answer->records[0].size() + 1;
    records_.requests += etcd::RequestsUpTo(answer->records[0], revision_);
    ask.after = answer->after;
    more = answer->more;
  }
  *from = shard.bounds.end;
  co_return OkStatus();
}

env::Routine<Status> Gatherer::Aim() {
  if (!history_reader_) {
    const Result<Now> first = co_await AskNow();
    if (!first.ok()) co_return first.status();
    const Status fresh = co_await background::ReadIndex(root_.group().replica(), Deadline());
    if (!fresh.ok()) co_return fresh;
    const env::Future<> between_entries;
    root_.group().applier().BetweenEntries(between_entries.Setter());
    co_await between_entries;
    ReadRoot(first->revision);
  }
  const Result<Now> now = co_await AskNow();
  if (!now.ok()) co_return now.status();
  std::vector<Position> shards;
  for (const Shard& shard : now->list->shards)
    shards.push_back({shard.group, now->ItemOf(shard.group)});
  history_reader_->Aim(revision_, shards, /*near=*/false);
  co_return OkStatus();
}

env::Future<Result<Now>> Gatherer::AskNow() {
  env::Future<Result<Now>> now;
  root_.store().AskNow(Deadline(), now.Setter());
  return now;
}

// This copy has all items up to `now`. If it has later ones too, the backup ends with the last.
void Gatherer::ReadRoot(int64_t now) {
  member::KeyStoreCopy& group = root_.group();
  revision_ = std::max(now, group.store().revision());
  records_ = RecordsOfRoot(group.store(), group.lessor());
  root_.machine().requests().Export(0, mvcc::AnyKey, SIZE_MAX, &records_.requests);
  if (since_ > revision_) since_ = 0;
  history_reader_.emplace(
      executor_, root_.calls(),
      HistoryReader::Options{records_.backup.compacted_revision, std::max<int64_t>(since_, 1),
                             options_.piece_bytes, 5 * election_timeout_, options_.reader_silence,
                             partial()});
}

Status Gatherer::Discard() {
  if (!history_) return OkStatus();
  history_.reset();
  files_.reset();
  return env::RemoveTree(system_, folder_);
}

Status Gatherer::WriteCompaction(int64_t compacted) {
  const auto files = open_(system_, folder_);
  if (!files.ok()) return files.status();
  const Result<mvcc::LatestState> latest = mvcc::ReadLatestState(**files);
  if (!latest.ok()) return latest.status();
  const auto written = mvcc::ReadDurablePoint(**files);
  if (!written.ok()) return written.status();
  mvcc::DurablePoint point = written->value_or(mvcc::DurablePoint());
  point.compacted_revision = compacted;
  const auto batch = (*files)->NewBatch();
  batch->Put(mvcc::Family::kSystem, mvcc::kDurablePointKey, mvcc::EncodeDurablePoint(point));
  batch->Put(mvcc::Family::kSystem, mvcc::kLatestMarkKey, mvcc::EncodeLatestMark(*latest, point));
  return batch->Commit();
}

Status Gatherer::Open() {
  if (history_) return OkStatus();
  auto files = open_(system_, folder_);
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  history_.emplace(*files_, kGatherMemory, seed_).Begin(records_.backup.compacted_revision);
  return OkStatus();
}

Status Gatherer::Add(std::string_view versions) {
  if (Status s = Open(); !s.ok()) return s;
  mvcc::Revision last;
  for (WireReader from(versions); !from.rest().empty();) {
    mvcc::Change change = ReadVersion(from);
    last = {change.revision.main, change.revision.main == last.main ? last.sub + 1 : 0};
    change.revision = last;
    if (Status s = history_->AddOld(change); !s.ok()) return s;
  }
  return OkStatus();
}

Status Gatherer::EndHistory() {
  if (Status s = Open(); !s.ok()) return s;
  const auto go_on = [this] {
    ++counted_;
    return !stop_;
  };
  if (Status s = history_->EndOld(revision_, go_on); !s.ok()) return s;
  SortLeases(&records_.backup);
  // The store that writes the records would drop the tombstones. So WriteCompaction comes after it.
  if (partial()) records_.backup.compacted_revision = 0;
  return history_->Finish(records_.backup).status();
}

Status Gatherer::WriteRequests() {
  const std::string requests = std::exchange(records_.requests, {});
  if (requests.empty()) return OkStatus();
  const auto batch = files_->NewBatch();
  for (WireReader from(requests); !from.rest().empty();) {
    batch->Put(mvcc::Family::kSystem,
               mvcc::kOwnedRecordPrefix + etcd::RequestKey(++written_requests_), from.String());
  }
  return batch->Commit();
}

}  // namespace cairn::sharding::reshard
