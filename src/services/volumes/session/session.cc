#include "src/services/volumes/session/session.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::volumes {
namespace {

constexpr size_t kPartsAtOnce = 4;
constexpr BlockCache::Bytes kZeroBlock{};

Status StatusOfReply(const Reply& reply) {
  const auto error = [&](StatusCode code) { return Status(code, std::string(reply.text)); };
  switch (reply.outcome) {
    case Outcome::kOk:
      return OkStatus();
    case Outcome::kConflict:
      return error(StatusCode::kAborted);
    case Outcome::kGone:
      return error(StatusCode::kOutOfRange);
    case Outcome::kForeign:
      return error(StatusCode::kFailedPrecondition);
    case Outcome::kDenied:
      return error(StatusCode::kPermissionDenied);
    case Outcome::kNoSpace:
      return error(StatusCode::kResourceExhausted);
    default:
      return error(StatusCode::kInternal);
  }
}

bool RefusesForGood(Outcome outcome) {
  return outcome == Outcome::kConflict || outcome == Outcome::kForeign;
}

uint64_t Millis(env::Duration duration) {
  return static_cast<uint64_t>(duration / env::milliseconds(1));
}

Status ArrivedDamaged(uint64_t block) {
  return {StatusCode::kDataLoss, "block " + std::to_string(block) + " has arrived damaged"};
}

Status OnlyReads() {
  return {StatusCode::kPermissionDenied, "the past of a volume can only be read"};
}

}  // namespace

Session::Session(const env::Env& env, SessionOptions options)
    : executor_(env.executor),
      options_(std::move(options)),
      channel_(env, options_, stats_, *this),
      cache_(options_.cache_blocks),
      shared_(options_.shared),
      // Reading ahead must not push the awaited block out of the cache.
      read_ahead_(std::min<uint64_t>(
          {options_.read_ahead_blocks, options_.cache_blocks / 8, kMaxReadBlocks})) {}

void Session::Start(Doing doing, Done done) {
  CHECK(done_ == nullptr, "a session does one thing at a time");
  doing_ = doing;
  done_ = std::move(done);
}

void Session::Finish(const Status& status) {
  doing_ = Doing::kNothing;
  queued_ = nullptr;
  std::exchange(done_, nullptr)(status);
}

void Session::FinishLater(Status status) {
  doing_ = Doing::kNothing;
  executor_.Post(lifetime_.Guard([this, status = std::move(status)] { Finish(status); }));
}

void Session::OnReply(const Channel::Question& question, const Reply& reply) {
  if (const auto* read = std::get_if<volumes::Read>(&question.what)) return OnBlocks(*read, reply);
  if (std::holds_alternative<volumes::Begin>(question.what)) return OnSnapshot(reply);
  if (std::holds_alternative<Write>(question.what)) return OnWritten(question, reply);
  doing_ == Doing::kCommit ? OnAborted(reply) : OnSettled(reply);
}

void Session::OnFailure(const Status& why) {
  if (doing_ == Doing::kCommit) {
    return Finish(abort_ || SendsOfLastPart() > 0 ? Unknown(why) : Refused(why));
  }
  channel_.AbandonAll();
  if (doing_ != Doing::kNothing) Finish(why);
}

void Session::Forget() {
  channel_.AbandonAll();
  cache_.DropFrom(0);
  shared_.Forget();
  copied_.reset();
  pending_.reset();
  snapshot_ = {};
  fresh_until_ = {};
}

// ---- Snapshots and the lock ----

bool Session::fresh() const {
  if (revision() == 0 || needs_newest_) return false;
  return options_.at ||
         (options_.max_stale > env::Duration(0) && executor_.BootTime() < fresh_until_);
}

void Session::Begin(Done done) { StartBegin(LockRequest::kNo, std::move(done)); }

void Session::BeginWriting(env::Task queued, Done done, bool early) {
  pending_.reset();
  early_ = early;
  queued_ = std::move(queued);
  StartBegin(LockRequest::kYes, std::move(done));
}

void Session::Lock(Done done) { StartBegin(LockRequest::kIfUnchanged, std::move(done)); }

void Session::StartBegin(LockRequest lock_request, Done done) {
  if (lock_request == LockRequest::kNo) End();
  Start(Doing::kBegin, std::move(done));
  lock_request_ = lock_request;
  if (lock_request == LockRequest::kNo && fresh()) return FinishLater(OkStatus());
  if (lock_request != LockRequest::kNo && options_.at) return FinishLater(OnlyReads());
  if (abort_ && !MUTATION("volumes-no-abort")) return channel_.Ask(*abort_);
  abort_.reset();
  AskForSnapshot();
}

void Session::OnSettled(const Reply& reply) {
  const Outcome outcome = reply.outcome;
  if (outcome != Outcome::kOk && outcome != Outcome::kGone && !RefusesForGood(outcome)) {
    return Finish(StatusOfReply(reply));
  }
  abort_.reset();
  AskForSnapshot();
}

void Session::AskForSnapshot() {
  if (options_.max_stale > env::Duration(0)) began_ = executor_.BootTime();
  asked_newest_ = needs_newest_ || options_.max_stale == env::Duration(0);
  channel_.Ask(volumes::Begin{
      .have = snapshot_.commit,
      .lock = lock_request_,
      .max_stale_ms = needs_newest_ ? 0 : Millis(options_.max_stale),
      .at_ms = options_.at ? std::max<uint64_t>(Millis(env::Duration(*options_.at)), 1) : 0,
      .early = early_ && lock_request_ == LockRequest::kYes,
      .shared = shared_.Offer(),
      .only_serving_site = options_.only_serving_site});
}

void Session::OnQueued() {
  if (doing_ != Doing::kBegin || lock_request_ == LockRequest::kNo) return;
  if (lock_request_ == LockRequest::kYes) {
    if (queued_ != nullptr) std::exchange(queued_, nullptr)();
    return;
  }
  channel_.AbandonAll();
  channel_.SendEnd();
  Finish({StatusCode::kAlreadyExists, "another writer has the lock"});
}

void Session::OnSnapshot(const Reply& reply) {
  channel_.set_holds_lock(reply.outcome == Outcome::kOk && lock_request_ != LockRequest::kNo);
  if (reply.outcome != Outcome::kOk) {
    needs_newest_ = true;
    return Finish(StatusOfReply(reply));
  }
  const volumes::Commit& commit = reply.snapshot.commit;
  const bool moves = commit != snapshot_.commit;
  if (commit.revision == 0 || (moves && lock_request_ == LockRequest::kIfUnchanged) ||
      (commit.revision < revision() && !options_.at)) {
    channel_.SendEnd();
    return Finish({StatusCode::kInternal, "the member has sent a wrong snapshot"});
  }
  if (moves) channel_.AbandonAll();  // what is read ahead
  TakeChanges(reply);
  const uint64_t age_ms = std::min(reply.age_ms, Millis(options_.max_stale) + 1);
  MoveTo(reply.snapshot, env::milliseconds(age_ms), {reply.drop_all ? commit : snapshot_.commit});
  if (reply.pending.commit.revision > commit.revision) {
    ++stats_.early_turns;
    pending_ = Pending{reply.pending};
    for (const Block& change : reply.pending_blocks)
      pending_->changes[change.index] = {change.form, change.checksum, std::string(change.bytes)};
  }
  Finish(OkStatus());
}

void Session::TakeChanges(const Reply& reply) {
  if (reply.drop_all) cache_.DropFrom(0);
  shared_.OnReply(reply);
  for (const Block& change : reply.blocks) {
    BlockCache::Bytes* bytes = change.form == Block::Form::kWhole ? &cache_.FindOrAdd(change.index)
                                                                  : cache_.Find(change.index);
    if (bytes == nullptr && change.form == Block::Form::kPatch && shared_.Get(change.index, copy_))
      bytes = &(cache_.FindOrAdd(change.index) = copy_);
    shared_.NoteChange(change.index);
    if (bytes == nullptr) continue;
    if (change.form != Block::Form::kDrop) {
      if (ApplyChange(change, *bytes)) continue;
      ++stats_.wrong_patches;
    }
    cache_.Drop(change.index);
  }
}

void Session::MoveTo(const Snapshot& snapshot, env::Duration age,
                     std::initializer_list<volumes::Commit> bases) {
  if (snapshot.size < snapshot_.size && !MUTATION("volumes-cut-stays-cached")) {
    cache_.DropFrom(BlocksIn(snapshot.size));
  }
  snapshot_ = snapshot;
  copied_.reset();
  shared_.MoveTo(snapshot, bases, asked_newest_);
  // A load that is larger than the session's own cache says little about what will be read.
  shared_.Publish(options_.cache_blocks, [this](uint64_t block) {
    const BlockCache::Bytes* const bytes = cache_.Find(block);
    return bytes != nullptr ? bytes->data() : nullptr;
  });
  fresh_until_ = began_ - age + options_.max_stale;
  needs_newest_ = false;
}

void Session::End() {
  pending_.reset();
  const bool queues = doing_ == Doing::kBegin && lock_request_ == LockRequest::kYes;
  if (queues) {
    channel_.AbandonAll();
    doing_ = Doing::kNothing;
    done_ = nullptr;
    queued_ = nullptr;
  }
  if (queues || locked()) channel_.SendEnd();
}

// ---- Reading ----

const char* Session::Cached(uint64_t block) {
  if (!pending_ || !pending_->changes.contains(block)) return Durable(block);
  PendingChange& change = pending_->changes.at(block);
  if (change.form == Block::Form::kWhole) return change.bytes.data();
  const char* const before = Durable(block);
  if (before == nullptr) return nullptr;
  std::string after(before, kBlockBytes);
  const Block patch{static_cast<uint32_t>(block), change.form, change.checksum, change.bytes};
  if (!ApplyChange(patch, BlockSpan(after.data(), kBlockBytes))) {
    ++stats_.wrong_patches;
    return nullptr;
  }
  change = {Block::Form::kWhole, change.checksum, std::move(after)};
  return change.bytes.data();
}

const char* Session::Durable(uint64_t block) {
  if (block >= BlocksIn(snapshot_.size)) return kZeroBlock.data();
  if (const BlockCache::Bytes* const bytes = cache_.Find(block)) return bytes->data();
  // Another program may overwrite the slot between two calls, so the copy serves both.
  if (copied_ == block) return copy_.data();
  copied_.reset();
  if (!shared_.Get(block, copy_)) return nullptr;
  ++stats_.shared_blocks;
  copied_ = block;
  return copy_.data();
}

void Session::Read(uint64_t block, Done done) {
  Start(Doing::kRead, std::move(done));
  if (Cached(block) != nullptr) return FinishLater(OkStatus());
  if (block >= BlocksIn(snapshot_.size)) return FinishLater(ArrivedDamaged(block));
  missing_ = block;
  if (!IsAskedFor(block)) AskFor(RangeFor(block));
  for (BlockRange next; (next = read_ahead_.Beyond(block)).count > 0;) AskFor(next);
}

bool Session::Lacks(uint64_t block) const {
  return block < BlocksIn(snapshot_.size) &&
         (block == missing_ || (!cache_.Has(block) && !shared_.SeemsToHave(block)));
}

BlockRange Session::RangeFor(uint64_t block) {
  if (const BlockRange run = read_ahead_.ForMiss(block); run.count > 1) return run;
  const uint64_t blocks = BlocksIn(snapshot_.size);
  const BlockRange region = read_ahead_.Around(
      block, blocks, blocks <= shared_.capacity() ? blocks : options_.cache_blocks);
  uint64_t lacking = 0;
  for (uint64_t i = 0; i < region.count; ++i) lacking += Lacks(region.first + i) ? 1 : 0;
  // A few blocks that others have rewritten are no reason to fetch their neighbours again.
  return lacking * 8 >= region.count ? region : BlockRange{block, 1};
}

bool Session::IsAskedFor(uint64_t block) const {
  return std::ranges::any_of(channel_.unanswered(), [&](const Channel::Question& question) {
    const auto* read = std::get_if<volumes::Read>(&question.what);
    return question.wanted && read != nullptr && BlockRange{read->first, read->count}.Has(block);
  });
}

void Session::AskFor(BlockRange range) {
  while (range.count > 0 && !Lacks(range.first)) range = {range.first + 1, range.count - 1};
  while (range.count > 0 && !Lacks(range.first + range.count - 1)) --range.count;
  if (range.count == 0) return;
  channel_.Ask(volumes::Read{snapshot_.commit, static_cast<uint32_t>(range.first),
                             static_cast<uint32_t>(range.count)});
}

void Session::OnBlocks(const volumes::Read& read, const Reply& reply) {
  const BlockRange range{read.first, read.count};
  Status status = StatusOfReply(reply);
  if (reply.outcome == Outcome::kGone || reply.outcome == Outcome::kForeign) needs_newest_ = true;
  // In a larger file, a scan would push all other blocks out of their shared slots, and then its own.
  const bool fits = BlocksIn(snapshot_.size) <= shared_.capacity();
  for (const Block& block : reply.blocks) {
    if (!status.ok() || block.form != Block::Form::kWhole || !range.Has(block.index)) break;
    if (BlockChecksum(block.index, block.bytes) != block.checksum) continue;
    const bool awaited = block.index == missing_;
    const bool shared = (fits || awaited) && shared_.Put(block.index, block.bytes.data());
    if (!shared || awaited) block.bytes.copy(cache_.FindOrAdd(block.index).data(), kBlockBytes);
  }
  if (doing_ != Doing::kRead || !range.Has(missing_)) return;
  if (status.ok() && Cached(missing_) == nullptr) status = ArrivedDamaged(missing_);
  Finish(status);
}

// ---- Commits ----

void Session::Commit(DirtyBlocks& blocks, uint64_t size, Done done) {
  Start(Doing::kCommit, std::move(done));
  write_ = {.id = next_id_ != 0 ? std::exchange(next_id_, 0) : NewRandomId(executor_),
            .base = shown().commit,
            .part = 0,
            .last = false,
            .size = size,
            .early = provisional()};
  if (options_.at) return FinishLater(OnlyReads());
  if (abort_ || revision() == 0) {
    return FinishLater({StatusCode::kAborted, "the transaction has no snapshot to build on"});
  }
  if (size > kMaxVolumeBytes) {
    return FinishLater(Refused({StatusCode::kResourceExhausted, "a volume has at most 16 TiB"}));
  }
  channel_.AbandonAll();  // old blocks must not arrive in the cache, which takes the new ones
  if (options_.max_stale > env::Duration(0)) began_ = executor_.BootTime();
  dirty_ = &blocks;
  next_dirty_ = blocks.Next(0);
  parts_under_way_ = 0;
  if (Status s = SendParts(); !s.ok()) return FinishLater(Refused(s));
  if (parts_under_way_ > 0) return;
  End();
  FinishLater(OkStatus());
}

Status Session::SendParts() {
  while (!write_.last && parts_under_way_ < kPartsAtOnce) {
    Result<std::string> part = NextPart();
    if (!part.ok()) return part.status();
    write_.last = !next_dirty_ || *next_dirty_ >= BlocksIn(write_.size);
    const bool changes =
        ++write_.part > 1 || !write_.last || !part->empty() || write_.size != size();
    // Only a commit of its own can tell a session that a provisional snapshot has held.
    if (!changes && (!provisional() || MUTATION("volumes-empty-turn-not-confirmed"))) break;
    ++parts_under_way_;
    channel_.Ask(write_, *std::move(part));
  }
  return OkStatus();
}

// The cache takes the new bytes at once, so each block is read only once. A failure empties it.
Result<std::string> Session::NextPart() {
  const size_t most_bytes = std::min(options_.part_bytes, kMaxPartBytes);
  std::string part;
  if (write_.part > 0) part.reserve(most_bytes + most_bytes / 64);
  size_t count = 0, bytes = 0;
  while (next_dirty_ && *next_dirty_ < BlocksIn(write_.size) && count < kMaxPartBlocks) {
    const auto block = static_cast<uint32_t>(*next_dirty_);
    const Result<const char*> after = dirty_->Bytes(block);
    if (!after.ok()) return after.status();
    const char* const before = Cached(block);
    const Block change =
        ChangeOf(block, before != nullptr ? std::string_view(before, kBlockBytes) : "",
                 {*after, kBlockBytes}, &patch_);
    if (count > 0 && bytes + change.bytes.size() > most_bytes) break;
    if (!change.bytes.empty()) {
      AppendBlock(change, &part);
      std::memcpy(cache_.FindOrAdd(block).data(), *after, kBlockBytes);
      shared_.NoteChange(block);
      if (pending_) pending_->changes.erase(block);
      ++count;
      bytes += change.bytes.size();
    }
    next_dirty_ = dirty_->Next(uint64_t{block} + 1);
  }
  stats_.blocks_sent += count;
  return part;
}

void Session::OnWritten(const Channel::Question& question, const Reply& reply) {
  const bool is_last = std::get<Write>(question.what).last;
  if (reply.outcome == Outcome::kOk && reply.snapshot.commit.id == write_.id && write_.last) {
    return Succeed(reply.snapshot);
  }
  if (reply.outcome == Outcome::kOk && !is_last) {
    --parts_under_way_;
    if (Status s = SendParts(); !s.ok()) Finish(Refused(s));
    return;
  }
  refusal_ = reply.outcome != Outcome::kOk
                 ? StatusOfReply(reply)
                 : Status(StatusCode::kInternal, "the member has confirmed another commit");
  // An earlier copy of this part may still be applied, and so may then the last part.
  const uint32_t last_sends = is_last ? question.sends : SendsOfLastPart();
  const bool certain = last_sends == 0 || (last_sends == 1 && question.sends == 1);
  if (RefusesForGood(reply.outcome) || (certain && reply.outcome != Outcome::kOk)) {
    return Finish(Refused(refusal_));
  }
  channel_.AbandonAll();
  abort_ = Abort{write_.id, write_.base, write_.early};
  channel_.Ask(*abort_);
}

void Session::OnAborted(const Reply& reply) {
  if (reply.outcome == Outcome::kOk && reply.snapshot.commit.id == write_.id) {
    return Succeed(reply.snapshot);
  }
  Finish(RefusesForGood(reply.outcome) ? Refused(refusal_) : Unknown(refusal_));
}

uint32_t Session::SendsOfLastPart() const {
  // The last part stays the newest question until it ends the commit.
  return write_.last ? channel_.unanswered().back().sends : 0;
}

void Session::Succeed(const Snapshot& snapshot) {
  channel_.AbandonAll();
  channel_.set_holds_lock(false);
  abort_.reset();
  ++stats_.commits;
  if (pending_) {
    for (const auto& [block, change] : pending_->changes) {
      if (const char* const bytes = block < BlocksIn(snapshot.size) ? Cached(block) : nullptr) {
        std::memcpy(cache_.FindOrAdd(block).data(), bytes, kBlockBytes);
      } else {
        cache_.Drop(block);
      }
      shared_.NoteChange(block);
    }
    pending_.reset();
  }
  asked_newest_ = false;
  MoveTo(snapshot, env::Duration(0), {snapshot_.commit, write_.base});
  Finish(OkStatus());
}

Status Session::Refused(const Status& why) {
  channel_.AbandonAll();
  channel_.SendEnd();
  abort_.reset();
  pending_.reset();
  cache_.DropFrom(0);
  needs_newest_ = true;
  return why;
}

Status Session::Unknown(const Status& why) {
  Status unknown = Status::OutcomeUnknown(Refused(why));
  abort_ = Abort{write_.id, write_.base, write_.early};
  return unknown;
}

}  // namespace cairn::volumes
