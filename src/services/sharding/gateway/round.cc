#include "src/services/sharding/gateway/round.h"

#include <algorithm>
#include <utility>

#include "src/base/lifetime.h"
#include "src/services/sharding/gateway/job.h"

namespace cairn::sharding {
namespace {

std::vector<Shard> ShardsToAsk(const ShardQuestion& question, const Now& now) {
  if (question.kind == 0) return {};
  std::vector<Shard> shards = question.shards ? question.shards(*now.list) : now.list->shards;
  std::erase_if(shards, [&now](const Shard& shard) {
    return now.lease_shards && !std::ranges::binary_search(*now.lease_shards, shard.group);
  });
  return shards;
}

// The first error ends it, because other shards may take long.
Round AskShardsOnce(Context& context, const ShardQuestion& question) {
  const env::Future<Result<Now>> asked;
  if (question.leases.empty()) {
    context.store.AskNow(question.deadline, asked.Setter());
  } else {
    context.store.AskAboutLeases(question.leases, question.deadline, asked.Setter());
  }
  Result<Now> now = co_await asked;
  if (!now.ok()) co_return now.status();
  ShardAnswers answers;
  answers.now = *std::move(now);
  answers.shards = ShardsToAsk(question, answers.now);
  size_t awaited = answers.shards.size();
  if (awaited == 0) co_return answers;
  answers.replies.resize(awaited);
  const env::Future<Status> ended;
  const Lifetime lifetime;
  for (size_t i = 0; i < answers.shards.size(); ++i) {
    const Shard& shard = answers.shards[i];
    std::string request;
    AppendReadHead(answers.now.ItemOf(shard.group), /*judged=*/false, question.caller.get(),
                   &request);
    request += question.body_for ? question.body_for(answers.now, shard) : question.body;
    const auto take = [&answers, &awaited, i,
                       end = ended.Setter()](const Result<std::string_view>& reply) {
      if (reply.ok()) answers.replies[i] = *reply;
      if (!reply.ok() || --awaited == 0) end(reply.status());
    };
    context.calls.Call({shard.group, question.kind, Place::kCopy, /*repeatable=*/true}, request,
                       question.deadline, lifetime.Guard(take));
  }
  const Status status = co_await ended;
  if (!status.ok()) co_return status;
  co_return answers;
}

}  // namespace

Round AskShards(Context& context, ShardQuestion question) {
  for (uint32_t tries = 0;; ++tries) {
    Result<ShardAnswers> answers = co_await AskShardsOnce(context, question);
    if (answers.ok() || !MayPass(answers.status())) co_return answers;
    const env::Duration pause = context.PauseAfter(tries);
    if (context.executor.Now() + pause >= question.deadline) co_return GivenUp(answers.status());
    co_await env::Sleep(context.executor, pause);
  }
}

ShardQuestion MayWriteKeysOf(const std::vector<int64_t>& leases, etcd::CallerPtr caller,
                             env::Time deadline) {
  return {.kind = kLeaseRightCall,
          .caller = std::move(caller),
          .deadline = deadline,
          .body = codec::Encode(codec::Fixed(LeaseRight::kWriteKeys), codec::Rest(leases)),
          .leases = leases};
}

}  // namespace cairn::sharding
