#include "src/services/sharding/order/store_client.h"

#include <algorithm>
#include <utility>

#include "src/services/sharding/order/member_calls.h"
#include "src/services/sharding/order/questions.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {

int64_t Now::ItemOf(GroupId shard) const {
  const Shard* const found = list->Find(shard);
  return found == nullptr ? 0 : items[static_cast<size_t>(found - list->shards.data())];
}

bool IsMoved(const Status& status) {
  return RefusalOf(status) == Refusal::kMoved || IsGroupGone(status);
}

StoreClient::StoreClient(env::Executor& executor, Calls& calls, GroupId root, std::string name,
                         ListObserver observer)
    : calls_(calls),
      root_(root),
      name_(std::move(name)),
      observer_(std::move(observer)),
      send_(executor, [this] { Send(); }) {}

// A copy, because each read would write to a shared count of references.
void StoreClient::Learn(const ShardList& list) {
  if (!list_ || list.version > list_->version) list_ = std::make_shared<const ShardList>(list);
}

void StoreClient::Write(GroupId shard, std::string_view command, env::Time deadline,
                        Calls::Done done) {
  calls_.Call({shard, kSubmitCall}, command, deadline, std::move(done));
}

void StoreClient::Commit(std::string_view command, env::Time deadline, Calls::Done done) {
  calls_.Call({root_, kCommitCall}, command, deadline, std::move(done));
}

void StoreClient::Propose(GroupId shard, std::string_view command, env::Time deadline,
                          Calls::Done done) {
  calls_.Call({shard, kProposeCall}, command, deadline, std::move(done));
}

void StoreClient::AskNow(env::Time deadline, NowDone done) {
  now_.askers.push_back(std::move(done));
  now_.deadline = std::max(now_.deadline, deadline);
  send_.Request();
}

void StoreClient::AskAboutLeases(std::span<const int64_t> leases, env::Time deadline,
                                 NowDone done) {
  Shared<NowDone> asked{{}, deadline};
  asked.askers.push_back(std::move(done));
  SendNow(std::move(asked), leases);
}

void StoreClient::Close(GroupId shard, int64_t item, env::Time deadline, Closed done) {
  Shared<Closed>& close = closes_[shard];
  close.askers.push_back(std::move(done));
  close.deadline = std::max(close.deadline, deadline);
  close.item = std::max(close.item, item);
  send_.Request();
}

void StoreClient::Send() {
  for (auto& [shard, close] : std::exchange(closes_, {})) {
    auto closed = [askers =
                       std::move(close.askers)](const Result<std::string_view>& answer) mutable {
      Result<LogIndex> index = LogIndex(WireReader(answer.ok() ? *answer : "").Varint());
      if (!answer.ok()) index = answer.status();
      for (Closed& done : askers) done(index);
    };
    calls_.Call({shard, kCloseCall, Place::kLeader, /*repeatable=*/true}, codec::Encode(close.item),
                close.deadline, lifetime_.Guard(std::move(closed)));
  }
  if (!now_.askers.empty()) SendNow(std::exchange(now_, {}), {});
}

void StoreClient::SendNow(Shared<NowDone> asked, std::span<const int64_t> leases) {
  auto answered = [this, known = list_, askers = std::move(asked.askers)](
                      const Result<std::string_view>& answer) mutable {
    const Result<Now> now = NowOf(answer, std::move(known));
    for (NowDone& done : askers) done(now);
  };
  calls_.Call({root_, kNowCall, Place::kLeader, /*repeatable=*/true},
              codec::Encode(list_ ? list_->version : -1, codec::Rest(leases)), asked.deadline,
              lifetime_.Guard(std::move(answered)));
}

Result<Now> StoreClient::NowOf(const Result<std::string_view>& answer,
                               std::shared_ptr<const ShardList> known) {
  if (!answer.ok()) return answer.status();
  std::optional<NowAnswer> now = codec::Parse<NowAnswer>(*answer);
  if (now && !now->list.empty()) {
    std::optional<ShardList> list = codec::Parse<ShardList>(now->list);
    known = list ? std::make_shared<const ShardList>(*std::move(list)) : nullptr;
  }
  if (!now || !known || known->shards.empty() || known->shards.size() != now->items.size())
    return Status(StatusCode::kInternal, "the answer of the store's root is malformed");
  if (!list_ || known->version > list_->version) observer_(list_ = known);
  return Now{now->revision,
             now->users_changed,
             now->compacted,
             std::move(known),
             std::move(now->items),
             now->knows_leases ? std::optional(std::move(now->lease_shards)) : std::nullopt,
             mvcc::DecodeSkips(now->skips)};
}

}  // namespace cairn::sharding
