#include "src/services/sharding/gateway/round.h"

#include <utility>

#include "src/services/sharding/gateway/job.h"

namespace cairn::sharding {

std::shared_ptr<Round> Round::Start(Context& context, Question question, Done done) {
  auto round = std::make_shared<Round>(context, std::move(question), std::move(done));
  round->Try();
  return round;
}

Round::Question Round::MayWriteKeysOf(const std::vector<int64_t>& leases, etcd::CallerPtr caller,
                                      env::Time deadline) {
  Question question{.kind = kLeaseRightCall, .caller = std::move(caller), .deadline = deadline};
  question.body = codec::Encode(codec::Fixed(LeaseRight::kWriteKeys), codec::Rest(leases));
  question.leases = leases;
  return question;
}

void Round::Try() {
  ShardedStore& store = context().store;
  if (question_.leases.empty()) return store.AskNow(question_.deadline, Then<&Round::OnNow>(this));
  store.AskAboutLeases(question_.leases, question_.deadline, Then<&Round::OnNow>(this));
}

void Round::OnNow(const Result<Now>& now) {
  if (!now.ok()) return TryAgain(now.status());
  answers_.now = *now;
  answers_.shards = question_.shards ? question_.shards(*now->list) : now->list->shards;
  std::erase_if(answers_.shards, [&](const Shard& shard) {
    return now->lease_shards && !std::ranges::binary_search(*now->lease_shards, shard.group);
  });
  awaited_ = answers_.shards.size();
  answers_.replies.assign(awaited_, {});
  if (awaited_ == 0) return done_(std::move(answers_));
  for (size_t i = 0; i < answers_.shards.size(); ++i) {
    const Shard& shard = answers_.shards[i];
    std::string request;
    AppendReadHead(now->ItemOf(shard.group), /*judged=*/false, question_.caller.get(), &request);
    request += question_.body_for ? question_.body_for(*now, shard) : question_.body;
    context().calls.Call({shard.group, question_.kind, Place::kCopy, /*repeatable=*/true}, request,
                         question_.deadline,
                         Guard([this, i, tries = tries_](const Result<std::string_view>& reply) {
                           if (tries == tries_) OnReply(i, reply);
                         }));
  }
}

void Round::OnReply(size_t shard, const Result<std::string_view>& reply) {
  if (!reply.ok()) return TryAgain(reply.status());
  answers_.replies[shard] = *reply;
  if (--awaited_ == 0) done_(std::move(answers_));
}

void Round::TryAgain(const Status& why) {
  const env::Time next = Time() + PauseAfter(tries_++);
  if (!MayPass(why)) return done_(why);
  if (next >= question_.deadline) return done_(GivenUp(why));
  context().executor.Schedule(next, Then<&Round::Try>(this));
}

}  // namespace cairn::sharding
