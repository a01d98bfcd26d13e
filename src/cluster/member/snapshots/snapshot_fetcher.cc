#include "src/cluster/member/snapshots/snapshot_fetcher.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"

namespace cairn::member {
namespace {

// After an unusable set. Each pause is twice as long as the last one.
constexpr env::Duration kFirstRetry = env::milliseconds(500);
// A source that owes an answer for this many times SnapshotOptions::ask_again may be gone for good.
constexpr int kAsksInVain = 10;

Status NotNeeded() { return {StatusCode::kFailedPrecondition, "it is not needed any more"}; }

}  // namespace

SnapshotFetcher::SnapshotFetcher(const SnapshotMember& member, const SnapshotSearch& search)
    : member_(member), search_(search), incoming_(member), retry_pause_(kFirstRetry) {}

// ---- Offers ----

void SnapshotFetcher::OnOffered(raft::EntryId last, NodeId from) {
  if (attempt_) {
    const bool fetching = attempt_->stage == Stage::kFetching;
    const bool same_source = fetching && attempt_->fetch->from() == from;
    // A partly fetched snapshot is useful under a new leader, too. The leader's log may go back
    // that far. If not, only the newest entries will be missing. If the attempt fails, so does this
    // offer.
    const bool continues =
        !fetching || (!same_source && attempt_->fetch->progress().bytes_done > 0);
    if (continues) attempt_->missed = last.index;
    if (continues || (same_source && attempt_->last == last)) {
      attempt_->only_for_search = false;
      return;
    }
  }
  Begin(last, from, /*only_for_search=*/false);
}

void SnapshotFetcher::OnFound(raft::EntryId last, NodeId from) {
  if (!idle() || !search_.IsFor(last.index) || last.index <= member_.store.applied().index) return;
  Begin(last, from, /*only_for_search=*/true);
}

void SnapshotFetcher::OnSearchEnded() {
  // If the set is already being checked or removed, that stage ends without help.
  if (attempt_ && attempt_->stage == Stage::kFetching && attempt_->only_for_search) {
    GiveUp(NotNeeded());
  }
}

// ---- Fetching ----

void SnapshotFetcher::Begin(raft::EntryId last, NodeId from, bool only_for_search) {
  log::Info("this member needs a snapshot, and fetches it",
            {{"from", from}, {"index", last.index}, {"term", last.term}});
  attempt_.reset();  // its fetch uses the same folders
  attempt_.emplace(last, only_for_search).steps.emplace(FetchAndUse(from)).Start([this] {
    if (const Status why = attempt_->steps->result(); !why.ok()) GiveUp(why);
  });
}

env::Routine<Status> SnapshotFetcher::FetchAndUse(NodeId from) {
  const Fetched fetched = co_await StartFetch(from);
  timer_.Cancel();
  Status why = NotNeeded();
  if (fetched && fetched->ok()) {
    const Status found = co_await Check(**fetched);
    why = OnChecked(found);
  } else if (fetched) {
    why = fetched->status();
    if (why.code() != StatusCode::kResourceExhausted) co_return OnFetchError(why);
  }
  if (!why.ok()) co_await Remove(why);
  co_return why;
}

env::Future<SnapshotFetcher::Fetched> SnapshotFetcher::StartFetch(NodeId from) {
  // An increment needs a state that is not empty. A member with damaged files has an empty one.
  const int64_t revision = member_.store.revision();
  const uint64_t have = whole_only_ || revision <= 1 ? 0 : static_cast<uint64_t>(revision);
  env::Future<Fetched> ended;
  attempt_->fetch = std::make_unique<snapshot::Fetch>(member_.env, member_.group, member_.link,
                                                      from, attempt_->last, incoming_.Target(have),
                                                      member_.options.fetch, ended.Setter());
  timer_.Every(member_.options.ask_again, [this, end = ended.Setter()] {
    if (Overtaken()) return end(std::nullopt);
    if (SourceIsGone())
      GiveUp({StatusCode::kUnavailable, "the member that offered it no longer answers"});
  });
  return ended;
}

void SnapshotFetcher::OnPiece(NodeId from, const SharedBytes& payload) {
  if (!attempt_ || attempt_->fetch == nullptr) return;
  const auto piece = snapshot::DecodePiece(payload);
  if (piece.ok()) return attempt_->fetch->OnPiece(from, *piece);
  log::Warn("a piece of a snapshot is not understood", {{"peer", from}, {"error", piece.status()}});
}

bool SnapshotFetcher::SourceIsGone() const {
  // Without another offer, or another member to ask, it is best to keep asking this source.
  const bool another_way = search_.active() || attempt_->missed;
  return another_way &&
         attempt_->fetch->progress().silence > kAsksInVain * member_.options.ask_again;
}

bool SnapshotFetcher::Overtaken() const {
  return attempt_->last.index <= member_.store.applied().index &&
         !MUTATION("snapshot-over-newer-state");
}

// The source may no longer have the snapshot, or answer nonsense. Any other error, except for lack
// of room, is a failed disk. Then nobody knows what the folder contains, and a later sync would not
// write it to the disk. So this process must not continue with it.
Status SnapshotFetcher::OnFetchError(const Status& why) {
  if (why.code() == StatusCode::kNotFound || why.code() == StatusCode::kInvalidArgument) return why;
  attempt_->stage = Stage::kOver;
  member_.replica.Stop(why);
  return OkStatus();
}

// ---- Putting in use ----

env::Routine<Status> SnapshotFetcher::Check(const snapshot::Manifest& fetched) {
  log::Info("a snapshot is fetched; it is being checked",
            {{"bytes", fetched.TotalBytes()}, {"new-since-revision", fetched.since}});
  attempt_->stage = Stage::kChecking;
  const Status found = co_await incoming_.Complete(fetched);
  // Each piece arrived as the source had read it, so the source's files are damaged. But an
  // increment may have been added to damaged files of this member.
  if (fetched.since == 0 && found.code() == StatusCode::kDataLoss)
    member_.link.ReportDamage(attempt_->fetch->from(), attempt_->last);
  co_return found;
}

Status SnapshotFetcher::OnChecked(const Status& found) {
  // Whatever follows, the source need not offer the snapshot any longer. (It still does for a
  // while. Meanwhile it keeps its log from there on, which this member needs after its restart.)
  attempt_->fetch.reset();
  attempt_->stage = Stage::kOver;
  // The disk has failed, or the files in use are damaged and the set may contain parts of them.
  if (!member_.replica.stopped().ok()) return OkStatus();
  if (found.code() == StatusCode::kInternal) {
    member_.replica.Stop(found);
    return OkStatus();
  }
  if (!found.ok()) return found;
  const bool needed = !attempt_->only_for_search || search_.active();
  if (Overtaken() || !needed) return NotNeeded();
  PutInUse();
  return OkStatus();
}

void SnapshotFetcher::PutInUse() {
  const raft::EntryId last = attempt_->last;
  // From here on nothing may become durable in the old files that the new ones lack. Nor may this
  // process acknowledge anything that depends on it. So the replica ends in either case.
  if (Status s = member_.home.Switch(last); !s.ok()) {
    return member_.replica.Stop({s.code(), "a snapshot could not be put in use: " + s.message()});
  }
  member_.replica.End(
      {StatusCode::kUnavailable, "a snapshot takes the place of this member's state"});
  log::Warn("a snapshot is put in use; the store is opened anew",
            {{"group", member_.group.value}, {"index", last.index}, {"term", last.term}});
  member_.reopen();
}

// ---- Failing ----

// The pauses grow longer than the lifetime of an offer. So nobody keeps a log for a member that,
// for example, has no disk space.
env::Routine<> SnapshotFetcher::Remove(Status why) {
  attempt_->fetch.reset();
  attempt_->stage = Stage::kRemoving;
  const env::Duration pause = std::min(retry_pause_, 2 * member_.options.offer_for);
  if (why.code() != StatusCode::kFailedPrecondition) retry_pause_ = 2 * pause;
  // The fault of one increment may affect the next one, so the next fetch is a whole snapshot.
  whole_only_ = !whole_only_ && why.code() == StatusCode::kDataLoss;
  co_await incoming_.Remove();
  co_await env::Sleep(member_.env.executor, pause);
}

void SnapshotFetcher::GiveUp(const Status& why) {
  log::Warn("a snapshot was not fetched", {{"index", attempt_->last.index}, {"reason", why}});
  const LogIndex index = attempt_->last.index;
  const std::optional<LogIndex> missed = attempt_->missed;
  attempt_.reset();
  timer_.Cancel();
  const NodeId self = member_.replica.status().id;
  member_.replica.SnapshotFailed(self, index);
  if (missed) member_.replica.SnapshotFailed(self, *missed);
}

}  // namespace cairn::member
