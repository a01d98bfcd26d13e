#include "src/services/sharding/gateway/converter.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/store_handle.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/gateway/protocol.h"
#include "src/services/sharding/state/conversion.h"
#include "src/services/sharding/state/root_machine.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {
namespace {

constexpr env::Duration kConversionPollInterval = env::milliseconds(5);
// In election timeouts. New calls wait meanwhile, and must not time out.
constexpr int kDrainTimeout = 2;
// Of one piece, about.
constexpr size_t kAdoptedLeases = 8192, kAdoptedRequestBytes = 1 << 20;

// Where the next piece begins. That is the same on all frozen copies.
struct AdoptionPlace {
  uint64_t table = 0;    // of the lessor
  uint64_t request = 0;  // as in etcd::RequestRecords::Export
};

// A read that waits may be answered in the turn of the freeze, after other shards have taken the keys
// over. So the entry itself ends such calls.
class FreezeBar {
 public:
  explicit FreezeBar(etcd::StoreApi& api)
      : api_(api), machine_(static_cast<ShardMachine&>(api.group().kind_applier())) {
    machine_.observers().Add(this, [this] { Follow(); });
    Follow();
  }
  ~FreezeBar() { machine_.observers().Remove(this); }

 private:
  void Follow() {
    api_.group().TimeLeases(machine_.plain() && !api_.group().record().is_shard());
    api_.SetBarred(!machine_.plain());
  }

  etcd::StoreApi& api_;
  ShardMachine& machine_;
};

class FormerStore final : private leader::DutyLog {
 public:
  // `api` is null if the group was opened as a shard.
  FormerStore(ShardCopy& shard, etcd::StoreApi* api)
      : shard_(shard), group_(shard.group()), calls_(shard.calls()), api_(api) {
    group_.TimeLeases(false);  // keep-alives wait for the root from now on
    group_.SetDutyLog(this);
    calls_.Handle(group_.id(), kAdoptCall, std::bind_front(&FormerStore::OnAdopt, this));
    drain_.Start();
  }
  FormerStore(const FormerStore&) = delete;
  FormerStore& operator=(const FormerStore&) = delete;
  ~FormerStore() { group_.SetDutyLog(nullptr); }

 private:
  // Only the root compacts from now on.
  void ProposeDuty(std::string_view, env::Time, replica::Replica::ProposeDone) override {}
  int64_t newest_revision() const override { return 0; }

  // It tells the root again and again, because that may get a new leader.
  env::Routine<> Drain() {
    env::Executor& executor = group_.env().executor;
    const env::Duration timeout = group_.election_timeout();
    while (shard_.machine().phase() == ShardMachine::Phase::kImporting) {
      co_await env::Sleep(executor, kConversionPollInterval);
      if (api_ != nullptr && api_->HandOver()) continue;
      const env::Future<Status> told;
      calls_.Call({shard_.store().root(), kDrainedCall, Place::kLeader, /*repeatable=*/true}, {},
                  executor.Now() + timeout, background::StatusSetter(told));
      const Status status = co_await told;
      if (!status.ok()) continue;
      co_await env::Sleep(executor, timeout / 4);
    }
  }

  // A repeated freeze shows that this copy is recent.
  void OnAdopt(const Request& request, Reply reply) {
    AdoptionPlace at;
    if (!codec::Decode(request.body, at.table, at.request)) return reply.Fail(command::Malformed());
    group_.replica().Propose(
        FreezeCommand(), request.deadline,
        [this, at, to = std::move(reply)](const Result<std::string>& frozen) mutable {
          frozen.ok() ? to.Send(PieceAt(at)) : to.Decline();
        });
  }

  std::string PieceAt(AdoptionPlace at) const {
    Adoption piece;
    for (; at.table < lease::Lessor::kShards && piece.leases.size() < kAdoptedLeases; ++at.table) {
      if (MUTATION("shard-root-adopts-no-leases")) continue;
      group_.lessor().VisitShard(at.table, [&piece](int64_t id, const lease::Lessor::Lease& lease) {
        piece.leases.push_back({id, lease.ttl, lease.remaining});
      });
    }
    std::ranges::sort(piece.leases, {}, &Adoption::Lease::id);  // the tables' order is random
    const etcd::RequestRecords& requests = shard_.machine().requests();
    const auto without_key = [](std::string_view key) { return key.empty(); };
    at.request = requests.Export(at.request, without_key, kAdoptedRequestBytes, &piece.requests);
    if (at.table == lease::Lessor::kShards && at.request >= requests.last()) {
      piece.revision = group_.store().revision();
      piece.opening =
          OpeningOf({Shard{group_.id(), {}}}, group_.store(), group_.directory(), group_.alarms());
    }
    return codec::Encode(at.table, at.request) + AdoptCommand(piece);
  }

  ShardCopy& shard_;
  member::KeyStoreCopy& group_;
  Calls& calls_;
  etcd::StoreApi* const api_;
  env::Routine<> drain_ = Drain();
};

class NewRoot {
 public:
  NewRoot(RootCopy& root, member::HostView& host, router::EtcdFrontEnd& front_end)
      : root_(root),
        group_(root.group()),
        executor_(group_.env().executor),
        host_(host),
        calls_(root.calls()),
        front_end_(front_end),
        plain_(group_.record().began_in()),
        timeout_(group_.election_timeout()) {
    calls_.Handle(group_.id(), kDrainedCall, [this](const Request& request, Reply reply) {
      drained_.insert(request.from);
      reply.Send({});
    });
    run_.Start();
  }

 private:
  bool adopted() const { return !root_.machine().list().shards.empty(); }
  bool leads() const { return group_.replica().leader() == host_.self(); }

  env::Routine<> Run() {
    if (adopted()) co_return;
    etcd::StoreApi& api = *front_end_.Find(group_.id());
    api.SetBarred(true);
    group_.TimeLeases(false);
    const env::Time until = executor_.Now() + kDrainTimeout * timeout_;
    for (bool goes_on = false; !adopted();) {
      if (!goes_on) {
        const env::Duration pause =
            executor_.Now() < until ? kConversionPollInterval : timeout_ / 10;
        co_await env::Sleep(executor_, pause);
      }
      goes_on = leads() && (executor_.Now() >= until || AllHaveDrained());
      if (goes_on) {
        goes_on = co_await AdoptPiece();
      }
    }
    const env::Future<Result<std::string>> asked = TokensOfPlainStore();
    const Result<std::string> tokens = co_await asked;
    if (tokens.ok()) api.login().ImportTokens(*tokens);
    group_.TimeLeases(true);
    api.SetBarred(false);
  }

  // It fails if this member has no copy of that store, and so has none of its tokens.
  env::Future<Result<std::string>> TokensOfPlainStore() {
    using member::StoreHandle;
    const auto reader = [there = &front_end_.On(host_.LaneOf(plain_))](
                            member::StoreCopy& copy, const StoreHandle::Done<std::string>& back) {
      etcd::StoreApi* const former = there->Find(copy.id());
      back(former != nullptr ? former->login().ExportTokens() : std::string());
    };
    env::Future<Result<std::string>> tokens;
    StoreHandle(host_, plain_)
        .Post<std::string>(executor_.Now() + timeout_, reader, tokens.Setter());
    return tokens;
  }

  bool AllHaveDrained() const {
    const placement::StoreRecord* const plain = host_.stores().Find(plain_);
    const auto is_awaited = [&](NodeId member) {
      return plain != nullptr && plain->IsHolder(member) && !drained_.contains(member);
    };
    return !is_awaited(host_.self()) &&
           std::ranges::none_of(host_.peer_stats(), [&](const transport::PeerStats& peer) {
             return peer.connected && is_awaited(peer.peer);
           });
  }

  // False: it must be tried again.
  env::Routine<bool> AdoptPiece() {
    const env::Future<std::string> asked;
    calls_.Call({plain_, kAdoptCall, Place::kCopy, /*repeatable=*/true},
                codec::Encode(at_.table, at_.request), executor_.Now() + 5 * timeout_,
                [set = asked.Setter()](const Result<std::string_view>& answer) {
                  set(answer.ok() ? *answer : std::string_view());
                });
    const std::string answer = co_await asked;
    AdoptionPlace next;
    std::string_view command;
    if (!codec::Decode(answer, next.table, next.request, codec::Rest(command))) co_return false;
    const env::Time deadline = executor_.Now() + 5 * timeout_;
    const Status taken = co_await background::Propose(group_.replica(), command, deadline);
    if (taken.ok()) at_ = next;
    if (adopted()) log::Info("a plain store has become a sharded one", {{"store", group_.name()}});
    co_return taken.ok();
  }

  RootCopy& root_;
  member::KeyStoreCopy& group_;
  env::Executor& executor_;
  member::HostView& host_;
  Calls& calls_;
  router::EtcdFrontEnd& front_end_;
  const GroupId plain_;
  const env::Duration timeout_;  // of an election
  std::set<NodeId> drained_;
  AdoptionPlace at_;
  env::Routine<> run_ = Run();
};

}  // namespace

void BarWhenFrozen(member::StoreCopy& group, router::EtcdFrontEnd& front_end) {
  if (group.id() == kFirstGroup || group.kind() != placement::kEtcdKind) return;
  etcd::StoreApi& api = *front_end.Find(group.id());
  api.Keep(std::make_shared<FreezeBar>(api));
}

void YieldToRoot(ShardCopy& shard, member::HostView& host, router::EtcdFrontEnd& front_end) {
  const placement::StoreRecord* const root = host.stores().Find(shard.store().root());
  if (root == nullptr || root->began_in() != shard.group().id()) return;
  shard.Keep(std::make_shared<FormerStore>(shard, front_end.Find(shard.group().id())));
}

void AdoptPlainStore(RootCopy& root, member::HostView& host, router::EtcdFrontEnd& front_end) {
  if (root.group().record().began_in() != root.group().id())
    root.Keep(std::make_shared<NewRoot>(root, host, front_end));
}

}  // namespace cairn::sharding
