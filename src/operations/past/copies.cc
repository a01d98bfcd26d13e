#include "src/operations/past/copies.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/member/store_handle.h"
#include "src/env/worker.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/common/call_as_root.h"
#include "src/services/frontend/call_table.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/volumes/state/history.h"
#include "src/services/volumes/state/records.h"
#include "src/services/zookeeper/machine/machine.h"

namespace cairn::past {
namespace {

constexpr env::Duration kBetweenSamples = env::seconds(1), kBetweenSaves = env::seconds(60);
constexpr env::Duration kCopyTimeout = env::seconds(3);
constexpr uint64_t kMostPageRecords = 1024;

RevisionSample SampleOf(member::StoreCopy& copy) {
  return {copy.id().value, copy.cluster_id().value, copy.store().revision(),
          copy.store().compacted_revision(), copy.env().executor.UnixNanos() / 1'000'000};
}

// A copy without a leader may lag by any time.
std::vector<RevisionSample> SamplesOn(member::HostView& loop) {
  std::vector<RevisionSample> samples;
  for (member::StoreCopy* const copy : loop.OpenGroups()) {
    const bool has_keys =
        copy->kind() == placement::kEtcdKind || copy->kind() == zookeeper::kStoreName;
    if (has_keys && copy->serves() && copy->replica().leader() != NodeId())
      samples.push_back(SampleOf(*copy));
  }
  return samples;
}

Status ReadRange(mvcc::Store& store, RecordRange range, RecordPage* page) {
  range.most = std::clamp<uint64_t>(range.most, 1, kMostPageRecords);
  if (range.from.empty()) range.from.push_back('\0');  // no key is empty
  const mvcc::RangeSpec spec{.keys = {range.from, range.to}, .revision = range.revision};
  const auto add = [&](const mvcc::KeyValue& kv) {
    page->Add(range, kv.key, kv.value, kv.mod_revision);
  };
  if (range.to.empty()) return store.Range(spec, add).status();
  if (range.to != auth::kOpenEnd && range.from >= range.to) return OkStatus();
  const Result<std::unique_ptr<mvcc::RangeScan>> scan = store.Scan(spec);
  if (!scan.ok()) return scan.status();
  Result<bool> more = true;
  while (more.ok() && *more && !page->rest) more = (*scan)->Step(range.most + 1, kPageBytes, add);
  return more.status();
}

// The commit at that time, the first one, and some between at ages that double.
Status AddCommits(mvcc::Store& store, int64_t at_ms, std::vector<Origin>* moments) {
  const Result<volumes::Snapshot> head = volumes::ReadHead(store, 0);
  if (!head.ok() || head->commit.id == 0) return head.status();
  Result<volumes::Snapshot> first = volumes::OldestCommit(store);
  if (first.ok() && first->commit.id == 0)
    first = volumes::CommitAfter(store, *head, first->commit);
  if (!first.ok()) return first.status();
  const auto add = [moments](const volumes::Snapshot& commit, uint64_t time_ms) {
    moments->push_back(
        {Origin::Kind::kHistory, static_cast<int64_t>(time_ms), commit.commit.revision});
  };
  add(*first, first->time_ms);
  for (uint64_t age = 0; first->time_ms + age < head->time_ms; age = 2 * age + 1000) {
    const Result<volumes::Snapshot> found = volumes::CommitAt(store, *head, head->time_ms - age);
    if (!found.ok()) return found.status();
    if (std::ranges::count(*moments, found->commit.revision, &Origin::number) == 0)
      add(*found, found->time_ms);
  }
  if (at_ms < static_cast<int64_t>(first->time_ms)) return OkStatus();
  const auto exact = volumes::CommitAt(store, *head, static_cast<uint64_t>(at_ms));
  if (exact.ok()) add(*exact, static_cast<uint64_t>(at_ms));
  return exact.status();
}

Status FillReply(member::StoreCopy& copy, const CopyQuery& query, CopyReply* reply) {
  switch (query.verb) {
    case CopyQuery::Verb::kRecords:
      return ReadRange(copy.store(), query.range, &reply->page);
    case CopyQuery::Verb::kMoments:
      if (copy.kind() != placement::kVolumeKind) return OkStatus();
      return AddCommits(copy.store(), query.at_ms, &reply->moments);
    case CopyQuery::Verb::kRights: {
      const Result<Name> name = Name::Parse(query.name);
      const Result<Rights> rights = name.ok() ? RightsIn(copy, *name, query.viewer) : name.status();
      if (rights.ok()) reply->rights = *rights;
      return rights.status();
    }
    case CopyQuery::Verb::kDataKeys:
      reply->data_keys = copy.store().System(objects::kLedgerKeysRecord).value_or("");
      return OkStatus();
  }
  return frontend::MalformedCall();
}

CopyReply ReplyOf(member::StoreCopy& copy, const CopyQuery& query) {
  CopyReply reply{.sample = SampleOf(copy)};
  const Status status = FillReply(copy, query, &reply);
  if (!status.ok()) copy.OnReadFailed(status);
  reply.status = status.reason() != Reason::kCompacted
                     ? status
                     : Status(StatusCode::kNotFound, "the history no longer reaches back that far");
  return reply;
}

// A revision that the copy has applied is the same everywhere, so only other reads ask the leader.
void ReplyOnLoop(const CopyQuery& query, env::Time deadline, member::StoreCopy& copy,
                 const member::StoreHandle::Done<CopyReply>& back) {
  if (!copy.serves())
    return back(Status(StatusCode::kUnavailable, "the store does not serve; see `cairn status`"));
  if (query.range.revision > 0 && query.range.revision <= copy.store().revision())
    return back(ReplyOf(copy, query));
  copy.replica().ReadIndex(deadline, [&copy, query, back](const Status& fresh) {
    back(fresh.ok() ? ReplyOf(copy, query)
                    : CopyReply{{StatusCode::kUnavailable, fresh.message()}});
  });
}

std::string SavedTimes(env::FileSystem& files, const std::string& path) {
  const Result<std::string> bytes = env::ReadWholeFile(files, path);
  return bytes.ok() ? *bytes : "";
}

void WarnUnlessSaved(const Status& written) {
  if (!written.ok()) log::Warn("cannot record the times of revisions", {{"error", written}});
}

}  // namespace

Copies::Copies(const frontend::Process& process)
    : env_(process.env),
      host_(process.host),
      clients_(process.clients),
      path_(process.config.data_dir + "/member/revision-times"),
      times_(SavedTimes(env_.files, path_)),
      sample_timer_(env_.executor),
      save_timer_(env_.executor) {
  const auto serve =
      [this](const frontend::Incoming<kAskCopyCall>& call) -> env::Routine<Result<CopyReply>> {
    const auto asking = Ask(call.request);
    CopyReply reply = co_await asking;
    co_return std::move(reply);
  };
  process.calls.Add(kAskCopyCall, serve);
  sample_timer_.Every(kBetweenSamples, [this] { Sample(); });
  save_timer_.Every(kBetweenSaves, [this] { Save(); });
}

// The folder is gone if the member has left its cluster.
Copies::~Copies() {
  worker_.reset();
  if (has_notes_ && env_.files.Exists(env::ParentOf(path_)))
    WarnUnlessSaved(env::ReplaceFile(env_.files, path_, times_.Encode()));
}

void Copies::Sample() {
  using Answers = std::vector<std::optional<std::vector<RevisionSample>>>;
  if (std::exchange(sampling_, true)) return;
  const auto note = [this](const Answers& answers) {
    sampling_ = false;
    for (const auto& samples : answers) {
      if (!samples) continue;
      for (const RevisionSample& sample : *samples) times_.Note(sample);
      has_notes_ = has_notes_ || !samples->empty();
    }
  };
  host_.AskAll<std::vector<RevisionSample>>(env_.executor.Now() + kBetweenSamples, SamplesOn, note);
}

void Copies::Save() {
  if (saving_ || !times_.TakeChanged()) return;
  saving_ = true;
  times_.Forget([this](uint64_t group) {
    return GroupId(group) != kFirstGroup && host_.stores().Find(GroupId(group)) == nullptr;
  });
  if (worker_ == nullptr) worker_ = env_.executor.NewWorker("times", env::Priority::kBackground);
  env::OnWorker(
      *worker_,
      [this, bytes = times_.Encode()] { return env::ReplaceFile(env_.files, path_, bytes); },
      [this](const Status& written) {
        saving_ = false;
        WarnUnlessSaved(written);
      });
}

env::Routine<CopyReply> Copies::AskOwn(CopyQuery query) {
  const env::Time deadline = env_.executor.Now() + kCopyTimeout;
  const env::Future<Result<CopyReply>> answered;
  member::StoreHandle(host_, GroupId(query.group))
      .Post<CopyReply>(deadline, std::bind_front(ReplyOnLoop, query, deadline), answered.Setter());
  Result<CopyReply> reply = co_await answered;
  if (!reply.ok()) co_return CopyReply{{StatusCode::kUnavailable, reply.status().message()}};
  const placement::StoreRecord* const record = host_.stores().Find(GroupId(query.group));
  const bool is_volume = record != nullptr && record->kind == placement::kVolumeKind;
  if (query.verb == CopyQuery::Verb::kMoments && reply->status.ok() && !is_volume) {
    times_.Note(reply->sample);
    has_notes_ = true;
    reply->moments = times_.Moments(query.group, query.at_ms);
  }
  co_return *std::move(reply);
}

env::Routine<CopyReply> Copies::Ask(CopyQuery query) {
  if (query.verb == CopyQuery::Verb::kDataKeys) {
    const placement::StoreRecord* const files = host_.stores().Find(objects::kStoreName);
    query.group = files != nullptr ? files->group.value : 0;
  }
  std::vector<NodeId> others;
  if (const placement::StoreRecord* const record = host_.stores().Find(GroupId(query.group))) {
    if (!query.passed_on) others = record->holders;
  } else if (GroupId(query.group) != kFirstGroup) {
    co_return CopyReply{{StatusCode::kNotFound, "its store has been removed"}};
  }
  std::erase(others, host_.self());
  std::rotate(others.begin(), std::ranges::find(others, last_helper_), others.end());
  const auto own = AskOwn(query);
  CopyReply reply = co_await own;
  query.passed_on = true;
  for (const NodeId other : others) {
    if (reply.status.code() != StatusCode::kUnavailable) break;
    const auto passing =
        operations::CallAsRoot(env_.executor, clients_.router(), other, kAskCopyCall,
                               codec::Encode(query), env_.executor.Now() + kCopyTimeout);
    const Result<std::string> bytes = co_await passing;
    auto answer = bytes.ok() ? codec::Parse<CopyReply>(*bytes) : std::nullopt;
    if (!answer) continue;
    reply = *std::move(answer);
    last_helper_ = other;
  }
  co_return reply;
}

env::Routine<Result<Permit>> Copies::PermitFor(Name name, std::optional<Viewer> viewer) {
  Permit permit{!viewer};
  const placement::StoreRecord* const record = host_.stores().Find(name.Store());
  if (name.kind == Name::Kind::kStore && name.thing == placement::kDefaultStore) {
    permit.groups = {kFirstGroup.value};
    permit.live_group = kFirstGroup.value;
  } else if (record != nullptr && name.FitsStoreKind(record->kind)) {
    permit.groups = {record->group.value, record->began_in().value};
    if (record->kind != placement::kShardedKind) permit.live_group = record->group.value;
  }
  if (!viewer) co_return permit;
  if (permit.groups.empty()) co_return Forbidden(name);
  const CopyQuery query{
      .verb = CopyQuery::Verb::kRights,
      .group = name.kind == Name::Kind::kFileSystem ? kFirstGroup.value : permit.groups.front(),
      .name = name.Text(),
      .viewer = *viewer};
  const auto asking = Ask(query);
  const CopyReply reply = co_await asking;
  if (!reply.status.ok()) co_return reply.status;
  permit.rights = reply.rights;
  if (!permit.rights.bytes && !permit.rights.children) co_return Forbidden(name);
  co_return permit;
}

}  // namespace cairn::past
