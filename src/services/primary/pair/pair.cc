#include "src/services/primary/pair/pair.h"

#include <utility>

#include "src/base/probe.h"
#include "src/base/quoted.h"

namespace cairn::primary {
namespace {

// A copy that stops waits this long for open requests, and as long again to give up its lease.
constexpr env::Duration kStopGrace = env::seconds(2);
constexpr env::Duration kDrainStep = env::milliseconds(5);

}  // namespace

Pair::Pair(const env::Env& env, Store& store, PairOptions options, StartProgram start, Tell tell,
           std::function<void(const Status&)> ended)
    : env_(env),
      store_(store),
      options_(std::move(options)),
      tell_(std::move(tell)),
      ended_(std::move(ended)),
      requests_(env.executor, options_, [this] { Serve(); }),
      machine_(env.executor, options_, std::move(start), [this](const Status& why) {
        env_.executor.Post(lifetime_.Guard([this, why] { End(why); }));
      }) {
  Join();
}

void Pair::Add(Request request) { requests_.Add(std::move(request)); }

bool Pair::Serves(const Passed& passed, std::string_view cluster) const {
  return primary_ && !ending_ && passed.revision == primary_->revision() &&
         passed.name == options_.name && lease_ &&
         (cluster.empty() || cluster == std::to_string(lease_->cluster()));
}

Pair::Report Pair::report() {
  const uint64_t requests = machine_.memory().requests();
  if (ending_) return {"stopping", "", requests};
  if (primary_) return {"primary", options_.url, requests};
  return {backup_->ready() ? "backup" : "replaying", passer_ ? passer_->url() : "", requests};
}

void Pair::Join() {
  ++role_changes_;
  requests_.SetObstacle("the cluster does not answer");
  backup_.emplace(
      store_, options_, machine_,
      Backup::Events{.holder_changed = [this](const Holder& holder) { OnHolder(holder); },
                     .won = [this](Reign reign) { Soon([this, reign] { Lead(reign); }); },
                     .failed = [this](const Status& why) { Soon([this, why] { End(why); }); }});
  NewLease();
}

void Pair::NewLease() {
  const auto granted = [this] {
    if (backup_) backup_->SetLease(lease_->id());
  };
  lease_.emplace(store_, options_.lease_time,
                 Lease::Events{.granted = granted,
                               .renewed = nullptr,
                               .ended = [this] { OnLeaseEnded(); },
                               .refused = [this](const Status& why) { End(why); }});
}

void Pair::OnLeaseEnded() {
  if (ending_) return;
  if (primary_) return Rejoin("its lease has ended");
  // If the backup has just won with this lease, its first append is refused.
  backup_->SetLease(0);
  NewLease();
}

void Pair::OnHolder(const Holder& holder) {
  DropPasser();
  requests_.SetObstacle("there is no primary yet");
  if (holder.revision == 0 || holder.lease == lease_->id()) return;
  passer_.emplace(env_, options_, requests_, holder);
  if (holder.url != options_.url) {
    tell_("this copy is a backup of the primary at " + Quoted(holder.url));
  } else if (holder.lease != revoked_lease_) {
    tell_(
        "waiting for the lease of the last primary, which had the same URL. If that primary runs "
        "on another machine, give each copy its own --advertise-url");
  }
  Serve();
}

void Pair::Lead(Reign reign) {
  ++role_changes_;
  DropPasser();
  backup_.reset();
  primary_.emplace(store_, options_, machine_, requests_, reign, [this](const Status& why) {
    Soon([this, why] { why.code() == StatusCode::kAborted ? Rejoin(why.message()) : End(why); });
  });
  requests_.SetObstacle("the primary is busy, or cannot reach the cluster");
  tell_("this copy is the primary, after " + std::to_string(machine_.memory().requests()) +
        " requests");
  Serve();
}

void Pair::Rejoin(const std::string& why) {
  tell_("this copy is no longer the primary: " + why);
  primary_->Abandon();
  primary_.reset();
  requests_.RefuseWaiting(/*all=*/false);
  revoked_lease_ = lease_->id();
  revoking_ = Revoke(store_, revoked_lease_, [] {});
  Join();
}

void Pair::Serve() {
  if (ending_) return requests_.RefuseWaiting(/*all=*/true);
  if (primary_) primary_->Serve();
  if (passer_) passer_->Serve();
}

void Pair::DropPasser() {
  if (passer_) passer_->Abandon();
  passer_.reset();
}

void Pair::End(const Status& why) {
  if (ending_) return;
  ending_ = why;
  ++role_changes_;
  machine_.Stop();
  backup_.reset();
  if (primary_) primary_->Halt();
  requests_.SetObstacle(why.ok() ? "this copy is stopping" : why.message());
  Serve();
  Drain(env_.executor.Now() + kStopGrace);
}

void Pair::Drain(env::Time until) {
  env::Executor& executor = env_.executor;
  if (requests_.open() > 0 && executor.Now() < until) {
    executor.Schedule(executor.Now() + kDrainStep,
                      lifetime_.Guard([this, until] { Drain(until); }));
    return;
  }
  if (primary_) primary_->Abandon();
  primary_.reset();
  DropPasser();
  Serve();
  const int64_t lease = lease_->id();
  lease_.reset();
  if (lease != 0) revoking_ = Revoke(store_, lease, [this] { Finish(); });
  executor.Schedule(executor.Now() + (lease != 0 ? kStopGrace : env::Duration(0)),
                    lifetime_.Guard([this] { Finish(); }));
}

void Pair::Finish() {
  if (ended_ != nullptr) std::exchange(ended_, nullptr)(*ending_);
}

// A copy that ends takes no other role, even if the cluster refuses its last batches.
void Pair::Soon(env::Task task) {
  env_.executor.Post(
      lifetime_.Guard([this, role = role_changes_, task = std::move(task)]() mutable {
        if (role != role_changes_) return;
        if (!ending_) return task();
        RARE_PROBE("pair", "a primary is deposed while it stops");
      }));
}

}  // namespace cairn::primary
