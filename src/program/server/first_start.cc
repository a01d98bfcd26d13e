#include "src/program/server/first_start.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/peer_advice.h"

namespace cairn::server {
namespace {

constexpr env::Duration kBetweenWarnings = env::seconds(60);

// There are two possible causes. This member was added to that cluster, and its state flag was
// forgotten. Or the cluster was recovered, and this machine has the old flags. Starting would
// create a second, empty cluster behind the same addresses. With enough members it would even
// serve.
//
// `listed`: that cluster was restored from a backup, and counts with this member already.
Status IsOfAnotherCluster(const config::Config& config, ClusterId other, bool listed) {
  return {StatusCode::kFailedPrecondition,
          "a member in --initial-cluster belongs to cluster " + log::Hex(other.value) +
              " already, not to the new cluster " + log::Hex(config.cluster.value) +
              " that the flags describe. To join it, " +
              (listed ? ""
                      : "add this member (etcdctl member add " + config.name + " --peer-urls=" +
                            Join(TextsOf(config.advertise_peer_urls), ",") + ") and ") +
              "give --initial-cluster-state=existing; to begin a new cluster, correct "
              "--initial-cluster and --initial-cluster-token, or stop that member"};
}

Status HasRunBefore(const config::Config& config, const std::string& how) {
  return {StatusCode::kFailedPrecondition,
          "member " + Quoted(config.name) + " (id " + log::Hex(config.self.value) + ") " + how +
              ", but there is no data of it in " + Quoted(config.data_dir) + ": " +
              member::HowToAddAnew(config.self, config.name, TextsOf(config.advertise_peer_urls))};
}

}  // namespace

Result<bool> HaveOthersBegun(const config::Config& config, const membership::Introduction& told) {
  const auto self = std::ranges::find(told.members, config.self, &membership::Member::id);
  const bool listed = self != told.members.end();
  if (told.cluster != config.cluster) {
    if (told.begun && listed && !self->name.empty()) {
      return HasRunBefore(config, "has been started before");
    }
    if (told.begun) return IsOfAnotherCluster(config, told.cluster, listed);
    return Status(StatusCode::kInvalidArgument,
                  "a member in --initial-cluster is about to begin the new cluster " +
                      log::Hex(told.cluster.value) + ", not " + log::Hex(config.cluster.value) +
                      " like this one: give all members the same --initial-cluster and "
                      "--initial-cluster-token");
  }
  if (!listed) return HasRunBefore(config, "was removed from the cluster");
  if (!self->name.empty()) return HasRunBefore(config, "has been started before");
  // In a cluster of two, neither member is a majority without the other.
  if (told.begun && told.first_members.size() <= 2) {
    return HasRunBefore(config, "has taken part in the cluster's beginning");
  }
  return told.begun;
}

std::vector<env::Address> OtherPeers(const config::Config& config) {
  std::vector<env::Address> addresses;
  for (const membership::Member& m : config.initial_cluster) {
    if (m.name == config.name) continue;
    for (env::Address& address : membership::AddressesOf(m.peer_urls))
      addresses.push_back(std::move(address));
  }
  return addresses;
}

FirstStart::FirstStart(env::Env env, const config::Config& config, Done done)
    : env_(env), config_(config), done_(std::move(done)) {
  for (const membership::Member& m : config_.initial_cluster) {
    if (m.id == config_.self) continue;
    Other& other = others_.emplace_back();
    other.id = m.id;
    other.name = m.name;
    other.addresses = membership::AddressesOf(m.peer_urls);
  }
  const Status listens = others_.empty() ? OkStatus() : Listen();
  if (others_.empty() || !listens.ok()) {
    Finish(listens.ok() ? Result<bool>(false) : listens);
    return;
  }
  for (Other& other : others_) {
    other.asking = std::make_unique<transport::IntroductionClient>(
        env_, other.addresses, [this, &other](std::string_view bytes) { OnAnswer(other, bytes); },
        [this, &other](const Status& why) { OnMissed(other, why); });
  }
}

FirstStart::~FirstStart() = default;

Status FirstStart::Listen() {
  transport::Options options;
  options.cluster = config_.cluster;
  options.self = config_.self;
  options.self_name = config_.name;
  options.advice = membership::PeerAdvice();
  options.self_urls = TextsOf(config_.advertise_peer_urls);
  options.formats = {config_.speaks.lowest.value, config_.speaks.highest.value};
  options.introduction = [this] { return OwnIntroduction(); };
  for (const membership::Url& url : config_.listen_peer_urls) {
    options.listen.push_back(url.ToAddress());
  }
  auto transport = transport::Transport::Create(env_, std::move(options), this);
  if (!transport.ok()) return transport.status();
  transport_ = std::move(transport).value();
  return OkStatus();
}

// A running member that looks for this one is let in, because it would log a refusal as an error.
transport::Receiver::Stranger FirstStart::OnStranger(NodeId node, const std::vector<std::string>&) {
  const auto other = std::ranges::find(others_, node, &Other::id);
  if (other == others_.end()) return Stranger::kUnknown;
  transport_->AddPeer(node, other->addresses);
  return Stranger::kAdded;
}

// The same as from a member without entries: names are known only from the log.
std::string FirstStart::OwnIntroduction() const {
  membership::Introduction own{config_.cluster, config_.initial_cluster, {}, /*begun=*/false};
  for (membership::Member& m : own.first_members) m.name.clear();
  own.members = own.first_members;
  return membership::EncodeIntroduction(own);
}

void FirstStart::OnAnswer(Other& from, std::string_view bytes) {
  const auto told = membership::DecodeIntroduction(bytes);
  const auto begun = told.ok() ? HaveOthersBegun(config_, *told) : Result<bool>(told.status());
  if (begun.status().code() == StatusCode::kFailedPrecondition) return Finish(begun.status());
  if (begun.ok()) {
    begun_ = begun_ || *begun;
    from.answered = true;
  } else {
    if (!std::exchange(from.warned_of, true)) {
      log::Warn("a member's answer is ignored", {{"member", from.name}, {"error", begun.status()}});
    }
    from.missed = from.addresses.size();
  }
  MaybeFinish();
}

void FirstStart::OnMissed(Other& other, const Status& why) {
  ++other.missed;
  other.last_error = why.message();
  // Waiting does not mend this one, so it is told at once.
  if (why.code() == StatusCode::kUnauthenticated && !std::exchange(other.refused, true)) {
    log::Warn("refused a certificate", {{"member", other.name}, {"error", why}});
  }
  MaybeFinish();
}

void FirstStart::MaybeFinish() {
  const auto settled = [](const Other& o) { return o.answered || o.missed >= o.addresses.size(); };
  if (!std::ranges::all_of(others_, settled)) return;
  const auto answered = static_cast<size_t>(std::ranges::count(others_, true, &Other::answered));
  // Together with this member, half of the list is a majority.
  const bool all = config_.initial_cluster_needs_all;
  if (begun_ || answered >= (all ? others_.size() : config_.initial_cluster.size() / 2))
    return Finish(begun_);
  if (env_.executor.Now() < next_warning_) return;
  next_warning_ = env_.executor.Now() + kBetweenWarnings;
  std::vector<std::string> silent;
  std::vector<std::string> errors;
  for (const Other& o : others_) {
    if (o.answered) continue;
    silent.push_back(o.name);
    if (!o.last_error.empty()) errors.push_back(o.name + ": " + o.last_error);
  }
  log::Warn(
      all ? "this member has no data yet; it begins once all of --initial-cluster answer"
          : "this member has no data yet; it begins once a majority of --initial-cluster answers",
      {{"no-answer", Join(silent, ",")}, {"errors", Join(errors, ". ")}});
}

void FirstStart::Finish(Result<bool> result) {
  if (std::exchange(finished_, true)) return;
  if (result.ok() && *result) {
    log::Info("the cluster has begun without this member; a leader is to readmit it",
              {{"member-id", config_.self}, {"cluster-id", config_.cluster}});
  }
  env_.executor.Post(lifetime_.Guard([this, result = std::move(result)]() mutable {
    for (Other& other : others_) other.asking.reset();
    Done done = std::move(done_);
    done(std::move(result));
  }));
}

}  // namespace cairn::server
