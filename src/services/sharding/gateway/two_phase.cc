#include "src/services/sharding/gateway/two_phase.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/services/sharding/order/gate_command.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

// By then the horizon has dropped the part anyway.
constexpr env::Duration kReleaseTimeout = env::seconds(1);

}  // namespace

std::shared_ptr<TwoPhase> TwoPhase::Start(Context& context, Spec spec, const etcd::Guard& guard,
                                          const WriteHead& head, Done done) {
  auto self = std::make_shared<TwoPhase>(context, std::move(spec), std::move(done));
  const Spec& own = self->spec_;
  self->awaited_ = own.shards.size();
  for (size_t i = 0; i < own.shards.size(); ++i) {
    context.buffer.clear();
    WireWriter writer(&context.buffer);
    Write(writer, head);
    if (own.leases_unchecked) writer.U8(kLeasesUnchecked);
    writer.Bytes(PrepareCommand(own.id, guard, own.txn, own.shards[i].bounds));
    context.calls.Call({own.shards[i].group, kWriteCall}, context.buffer, own.deadline,
                       self->Guard(std::bind_front(&TwoPhase::OnVote, self.get(), i)));
  }
  return self;
}

void TwoPhase::OnVote(size_t shard, const Result<std::string_view>& reply) {
  std::optional<Vote> vote = reply.ok() ? DecodeVote(*reply) : std::nullopt;
  stored_[shard] = vote ? !vote->repeated : reply.ok() || reply.status().outcome_unknown();
  if (vote && vote->repeated) {
    GiveUp(LateAnswer{*std::move(vote->repeated), /*repeated=*/true});
  } else if (vote) {
    votes_[shard] = *std::move(vote);
    if (outcome_) Release();
  } else {
    // No commit follows, so the outcome is known.
    const Status why = reply.ok() ? command::Malformed() : reply.status();
    GiveUp(Status(why.code(), why.reason(), why.message()));
  }
  OnAnswered();
}

void TwoPhase::OnAnswered() {
  if (--awaited_ > 0) return;
  outcome_ ? done_(*std::move(outcome_)) : Decide();
}

void TwoPhase::Decide() {
  Result<Commit> commit = Tally(spec_.id, spec_.txn, spec_.shards, votes_);
  ++awaited_;
  if (!commit.ok()) return OnCommitted(commit.status());
  context().store.Commit(CommitCommand(*commit), spec_.deadline,
                         Then<&TwoPhase::OnCommitted>(this));
  path_ = std::move(commit->path);
}

void TwoPhase::OnCommitted(const Result<std::string_view>& reply) {
  if (reply.ok()) {
    const std::optional<int64_t> revision = codec::Parse<int64_t>(*reply);
    if (!revision) return done_(Status::OutcomeUnknown(command::Malformed()));
    return done_(
        LateAnswer{{.before = *revision - 1, .after = *revision, .path = std::move(path_)}});
  }
  // The commit may still come. Its parts must stay until then, or until the horizon bars it.
  if (reply.status().outcome_unknown() && !MUTATION("shard-release-when-unknown"))
    return done_(reply.status());
  GiveUp(reply.status());
  OnAnswered();
}

// A repetition counts most, whatever the other shards say today. Then comes an error for the client.
void TwoPhase::GiveUp(Result<LateAnswer> outcome) {
  if (!outcome_ || outcome.ok() || (!outcome_->ok() && MayPass(outcome_->status())))
    outcome_ = std::move(outcome);
  Release();
}

void TwoPhase::Release() {
  for (size_t i = 0; i < stored_.size(); ++i) {
    if (!stored_[i]) continue;
    stored_[i] = false;
    ++awaited_;
    context().store.Write(spec_.shards[i].group, ReleaseCommand(spec_.id), Time() + kReleaseTimeout,
                          Guard([this](const Result<std::string_view>& released) {
                            if (!released.ok())
                              log::Debug("releasing a part of a transaction has failed",
                                         {{"error", released.status()}});
                            OnAnswered();
                          }));
  }
}

}  // namespace cairn::sharding
