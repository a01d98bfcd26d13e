#include "src/operations/members/applicants.h"

#include <absl/strings/strip.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/next_id.h"
#include "src/cluster/membership/url.h"
#include "src/cluster/placement/planner.h"

namespace cairn::members {
namespace {

constexpr size_t kMostApplicants = 32;
constexpr env::Duration kApplicantPause = env::milliseconds(500);
constexpr env::Duration kForgetApplicant = env::seconds(10);
constexpr int kApplicantTimeout = 4;  // in election timeouts

}  // namespace

Applicants::Applicants(env::Env peers, member::Host& host, MemberChanges& changes,
                       const std::string& token)
    : peers_(peers),
      host_(host),
      changes_(changes),
      token_(membership::HashOfToken(token) ^ host.options().cluster.value) {
  host.SetApplicantHandler([this](const transport::Applicant& a) { return OnApplicant(a); });
}

Applicants::~Applicants() { host_.SetApplicantHandler(nullptr); }

membership::Offer Applicants::OnApplicant(const transport::Applicant& applicant) {
  if (applicant.token != token_) {
    return {kNobody,
            "the cluster at --initial-cluster has another --initial-cluster-token; correct one of "
            "the two"};
  }
  const env::Time now = host_.executor().Now();
  std::erase_if(
      cases_, [&](const auto& each) { return each.second.next_attempt < now - kForgetApplicant; });
  if (cases_.size() >= kMostApplicants && !cases_.contains(applicant.nonce)) return {};
  Case& found = cases_.try_emplace(applicant.nonce, Case{{}, now}).first->second;
  if (now >= found.next_attempt) {
    found.next_attempt = env::Time::Never();
    attempts_.Start(applicant.nonce, Attempt(applicant));
  }
  return found.offer;
}

env::Routine<> Applicants::Attempt(transport::Applicant applicant) {
  co_await env::NextTurn(host_.executor());  // OnApplicant may run inside the transport
  const Result<NodeId> place = co_await Place(applicant);
  cases_[applicant.nonce] = {{place.ok() ? *place : kNobody, place.status().message()},
                             host_.executor().Now() + kApplicantPause};
}

env::Routine<Result<NodeId>> Applicants::Place(const transport::Applicant& applicant) {
  const env::Time deadline =
      host_.executor().Now() + kApplicantTimeout * host_.options().replica.election_timeout;
  const Result<const membership::Cluster*> cluster = co_await changes_.CatchUp(deadline);
  if (!cluster.ok()) co_return cluster.status();
  const std::vector<membership::Member> members = (*cluster)->Members();
  const auto old = std::ranges::find_if(members, [&](const membership::Member& m) {
    return membership::SamePlaces(m.peer_urls, applicant.urls, nullptr);
  });
  Who who{.name = applicant.name, .peer_urls = applicant.urls};
  const bool replaces = old != members.end();
  if (replaces) {
    if (!membership::HasRun(*old, (*cluster)->FirstMembers())) co_return old->id;
    if (Status s = MayReplace(**cluster, *old, applicant.name); !s.ok()) co_return s;
    const bool vacant = co_await IsVacant(old->peer_urls);
    if (!vacant) {
      co_return Status(
          StatusCode::kFailedPrecondition,
          "the others do not reach this process at " + Join(old->peer_urls, ",") +
              " yet. If this lasts, check that no other process has this name and address");
    }
    who.id = old->id;
    who.learner = old->is_learner;
  }
  MemberChanges::Outcome change =
      replaces ? changes_.Replace(who, deadline) : changes_.Add(who, deadline);
  const Result<Answer> done = co_await change;
  if (!done.ok()) co_return done.status();
  if (done->changed) {
    log::Info(
        replaces ? "replaced a member that has lost its data" : "added a member at its request",
        {{"name", who.name}, {"member-id", done->member.id}});
    audit::Write(
        audit::Kind::kChange,
        {.service = "process",
         .call = replaces ? "Members/Replace" : "Members/Add",
         .request =
             JsonObject().Text("name", who.name).Text("peerURLs", Join(who.peer_urls, ",")).End()});
  }
  // Add also succeeds if the member is there, and may have run. So only the next attempt offers it.
  co_return kNobody;
}

// A process without data that knows of a cluster refuses the question, and says why.
env::Routine<bool> Applicants::IsVacant(const std::vector<std::string>& peer_urls) {
  for (const env::Address& address : membership::AddressesOf(peer_urls)) {
    env::Future<bool> refused;
    const auto set = refused.Setter();
    transport::IntroductionClient asking(
        peers_, std::vector<env::Address>(1, address), [set](std::string_view) { set(false); },
        [set](const Status& why) { set(why.reason() == Reason::kPeerHasNoData); });
    const bool vacant = co_await refused;
    co_await env::NextTurn(host_.executor());  // the client must not be destroyed within its call
    if (vacant) co_return true;
  }
  co_return false;
}

Status Applicants::MayReplace(const membership::Cluster& cluster, const membership::Member& old,
                              const std::string& name) const {
  const auto wait = [](std::string why) {
    return Status(StatusCode::kFailedPrecondition, std::move(why));
  };
  if (old.is_witness || (!old.name.empty() && old.name != name)) {
    return wait("the member " + Quoted(old.name) +
                " has this peer URL; correct it, or run `cairn member rm " +
                log::Hex(old.id.value) + "`");
  }
  const Status survive = placement::CheckStoresSurvive(
      host_.stores(), cluster, old.id,
      [&](NodeId id) { return id == old.id || changes_.Reaches(id); });
  if (survive.ok()) return survive;
  return wait(std::string(absl::StripPrefix(survive.message(), "cairn: ")) +
              ". See docs/operating/stores.md#damage-and-lost-members");
}

}  // namespace cairn::members
