#include "src/program/server/first_start.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/introduction.h"

namespace cairn::server {
namespace {

constexpr env::Duration kBetweenWarnings = env::seconds(60), kBetweenNews = env::seconds(3);
// How long a member may take to apply the entry that added another one.
constexpr env::Duration kLagTimeout = env::seconds(5);
// Members dial a missing one at least once a second.
constexpr env::Duration kListenForMembers = env::seconds(3);
constexpr size_t kMostOthers = 64;

}  // namespace

FirstStart::FirstStart(env::Env env, const config::Config& config, Done done)
    : env_(env),
      config_(config),
      done_(std::move(done)),
      vacancy_(env, {[this] { return OwnIntroduction(); },
                     [this](const transport::Hello& hello) { OnSought(hello); }}) {
  const bool alone = OtherPeers(config_).empty();
  if (alone && !config_.initial_cluster_state_existing) {
    Finish(Beginning());
    return;
  }
  // A witness returns under its old id, so nobody should take it for a member to be replaced.
  if (Status s = config_.witness ? OkStatus() : vacancy_.Listen(config_.listen_peer_urls);
      !s.ok()) {
    Finish(s);
    return;
  }
  if (config_.initial_cluster_state_auto && !config_.witness)
    nonce_ = env_.executor.random().Next() | 1;
  for (const membership::Member& m : config_.initial_cluster) {
    if (m.name != config_.name)
      Ask(others_.emplace_back(Other{m.name, m.peer_urls, /*listed=*/true}));
  }
  if (!alone) return;
  env_.executor.Schedule(env_.executor.Now() + kListenForMembers,
                         lifetime_.Guard([this] { Decide(); }));
}

// The token is mixed with the cluster's id, so that no other cluster grants the request.
void FirstStart::Ask(Other& other) {
  other.pauses = false;
  transport::Applicant applicant;
  if (nonce_ != 0 && other.meant) {
    applicant = {nonce_,
                 membership::HashOfToken(config_.initial_cluster_token) ^ other.meant->value,
                 config_.name, TextsOf(config_.advertise_peer_urls)};
  }
  other.asking = std::make_unique<transport::IntroductionClient>(
      env_, membership::AddressesOf(other.urls),
      [this, &other](std::string_view bytes) { OnAnswer(other, bytes); },
      [this, &other](const Status& why) { OnMissed(other, why); }, std::move(applicant));
}

// Pods take over each other's IP addresses while DNS still has the old ones. So a member of another
// cluster may answer at a listed name, or dial this process.
bool FirstStart::IsMeant(const Other& other, const membership::Introduction& told) const {
  return std::ranges::any_of(told.members, [&](const membership::Member& m) {
    return membership::SamePlaces(m.peer_urls, TextsOf(config_.advertise_peer_urls), nullptr) ||
           (other.listed && membership::SamePlaces(m.peer_urls, other.urls, nullptr));
  });
}

// The same as from a member without entries: names are known only from the log. A process that knows
// of a cluster helps nobody to begin another.
std::optional<std::string> FirstStart::OwnIntroduction() const {
  if (!MayFound(config_) || std::ranges::any_of(others_, &Other::has_begun)) return std::nullopt;
  membership::Introduction own{config_.cluster, config_.initial_cluster, {}, /*begun=*/false};
  for (membership::Member& m : own.first_members) m.name.clear();
  own.members = own.first_members;
  return membership::EncodeIntroduction(own);
}

// The members may have changed since --initial-cluster was written. But the leftovers of another
// cluster must not keep a new one from beginning.
void FirstStart::OnSought(const transport::Hello& hello) {
  if (finished_ || others_.size() >= kMostOthers) return;
  if (!config_.initial_cluster_state_existing && hello.cluster != config_.cluster) return;
  const auto has_it = [&](const Other& other) {
    return std::ranges::count(other.urls, hello.urls.front()) > 0;
  };
  if (membership::AddressesOf(hello.urls).empty()) return;
  const auto known = std::ranges::find_if(others_, has_it);
  if (known == others_.end()) return Ask(others_.emplace_back(Other{hello.name, hello.urls}));
  // It runs now, so founders that start together need not wait for their next round of questions.
  if (known->pauses && known->urls.size() == 1) Ask(*known);
}

void FirstStart::OnAnswer(Other& from, std::string_view bytes) {
  from.pauses = false;
  const auto told = membership::DecodeIntroduction(bytes);
  if (!told.ok()) return OnMissed(from, told.status());
  if (from.meant != told->cluster && IsMeant(from, *told)) {
    from.meant = told->cluster;
    if (told->begun) from.standing = {Standing::Kind::kWait};
    if (nonce_ != 0) return Ask(from);  // now for a place
  }
  from.cluster = told->cluster;
  if (from.meant == told->cluster || (from.listed && nonce_ == 0)) {
    from.standing = Interpret(config_, *told);
  } else {
    from.standing = {.why = "a member of another cluster answers at its address"};
  }
  if (from.standing.used != kNobody && Counts(from)) used_.insert(from.standing.used);
  Decide();
}

// An earlier answer stays valid: a cluster that has begun is still there while its members are down.
void FirstStart::OnMissed(Other& other, const Status& why) {
  ++other.missed;
  other.pauses = true;
  if (other.standing.kind == Standing::Kind::kUnknown) other.standing.why = why.message();
  // Waiting does not mend this one, so it is told at once.
  if (why.code() == StatusCode::kUnauthenticated && !std::exchange(other.refused, true)) {
    log::Warn("refused a certificate", {{"member", other.name}, {"error", why}});
  }
  Decide();
}

// Where the listed members disagree with one that has dialled, they say which cluster is meant.
bool FirstStart::Counts(const Other& other) const {
  return other.listed || std::ranges::none_of(others_, [&](const Other& o) {
           return o.listed && o.has_begun() && o.cluster != other.cluster;
         });
}

void FirstStart::Decide() {
  if (finished_ || MaybeJoin()) return;
  if (!std::ranges::all_of(others_, &Other::settled)) return;
  std::ranges::any_of(others_, &Other::has_begun) ? WaitForPlace() : FoundOrWait();
}

// A member that lags behind may offer an id that another one knows to be used. So all get their say,
// unless a listed one has asked the leader.
bool FirstStart::MaybeJoin() {
  const bool settled = std::ranges::all_of(others_, &Other::settled);
  for (const Other& other : others_) {
    const Standing& standing = other.standing;
    const bool late = standing.kind == Standing::Kind::kLate;
    if (!late && !standing.place) continue;
    if (!Counts(other) || used_.contains(late ? config_.self : standing.place->self)) continue;
    if (!settled && !(standing.certain && other.listed)) continue;
    if (late) {
      log::Info("the cluster has begun without this member; a leader is to readmit it",
                {{"member-id", config_.self}, {"cluster-id", config_.cluster}});
    } else {
      log::Info("joining the cluster",
                {{"member-id", standing.place->self}, {"cluster-id", standing.place->cluster}});
    }
    Finish(Beginning{late, standing.place});
    return true;
  }
  return false;
}

void FirstStart::FoundOrWait() {
  std::vector<std::string> silent;
  std::vector<std::string> errors;
  for (const Other& o : others_) {
    // A member that has dialled may be of the cluster in which this one has lost its data.
    const bool awaited = o.listed || (config_.initial_cluster_state_auto && !o.cluster);
    if (o.standing.kind == Standing::Kind::kFounder || !awaited) continue;
    silent.push_back(o.name);
    if (!o.standing.why.empty()) errors.push_back(o.name + ": " + o.standing.why);
  }
  const bool all = config_.initial_cluster_needs_all || config_.initial_cluster_state_auto;
  const size_t listed = config_.initial_cluster.size();
  const bool enough = all ? silent.empty() : listed - silent.size() > listed / 2;
  if (MayFound(config_) && enough) return Finish(Beginning());
  if (!MayWarn(Join(errors, ". "))) return;
  log::Warn(
      !MayFound(config_)
          ? "this member has no data yet; it joins once a member of its cluster answers"
      : all ? "this member has no data yet; it begins once all of --initial-cluster answer"
            : "this member has no data yet; it begins once a majority of --initial-cluster answers",
      {{"no-answer", Join(silent, ",")},
       {"errors", Join(errors, ". ")},
       {"what-to-do",
        std::string("start the others. If this member had data, mount its disk; if a majority has "
                    "lost theirs for good, see `cairn recover`") +
            (MayFound(config_) && all && !config_.initial_cluster_state_auto
                 ? ". A witness never answers, so with one give --initial-cluster-needs-all=false"
                 : "")}});
}

// A member that is being replaced is not listed for a moment. So it never takes that for a refusal.
void FirstStart::WaitForPlace() {
  const Standing* best = nullptr;
  const auto rank = [](const Standing& s) { return std::pair(s.used != kNobody, s.kind); };
  for (const Other& o : others_) {
    if (!o.has_begun() || o.standing.why.empty() || !Counts(o)) continue;
    if (best == nullptr || rank(o.standing) > rank(*best)) best = &o.standing;
  }
  if (best == nullptr) return;
  if (best->kind == Standing::Kind::kRefused && used_.empty()) {
    const env::Time now = env_.executor.Now();
    refused_since_ = refused_since_.value_or(now);
    if (now - *refused_since_ >= kLagTimeout)
      return Finish(Status(StatusCode::kFailedPrecondition, best->why));
  }
  if (!MayWarn(best->why)) return;
  log::Warn("this member has no data, and waits for its place in the cluster",
            {{"reason", best->why}});
}

// A new reason is told soon, but reasons that alternate must not flood the log.
bool FirstStart::MayWarn(const std::string& of) {
  const env::Time now = env_.executor.Now();
  if (warned_at_ && now - *warned_at_ < (of == warned_of_ ? kBetweenWarnings : kBetweenNews))
    return false;
  warned_at_ = now;
  warned_of_ = of;
  return true;
}

void FirstStart::Finish(Result<Beginning> result) {
  finished_ = true;
  env_.executor.Post(lifetime_.Guard([this, result = std::move(result)] {
    for (Other& other : others_) other.asking.reset();
    Done done = std::move(done_);
    done(result);
  }));
}

}  // namespace cairn::server
