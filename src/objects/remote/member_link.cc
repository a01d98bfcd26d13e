#include "src/objects/remote/member_link.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/background/report.h"
#include "src/net/tls/network.h"
#include "src/objects/chain/roster.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/remote/store_calls.h"

namespace cairn::objects {
namespace {

constexpr uint64_t kTicksBetweenVisits = 10;
constexpr uint64_t kTicksForVisit = 20;
// For so long, a search tries each member in every tick.
constexpr uint64_t kEagerTicks = 30;

// Empty for a unix socket.
std::string HostOfAddress(std::string_view address) {
  if (address.starts_with(tls::kPrefix)) address.remove_prefix(tls::kPrefix.size());
  const size_t colon = address.rfind(':');
  if (address.starts_with("unix:") || colon == std::string_view::npos) return "";
  return std::string(address.substr(0, colon));
}

// The port gets the roster, if the answer has one.
Result<Contact> TakeVisit(const Result<std::string>& answer, const std::string& own_name,
                          Port& port) {
  if (!answer.ok()) return answer.status();
  WireReader in(*answer);
  Contact contact;
  contact.own_host = HostOfAddress(in.String());
  contact.never_alone = in.U8() != 0;
  AdoptRoster(port, DecodeRoster(in.String(), port.key));
  while (!in.rest().empty()) {
    const std::string_view name = in.String();
    const std::string_view address = in.String();
    if (address.empty()) continue;
    contact.members.push_back({std::string(address)});
    if (name == own_name || (contact.near.empty() && HostOfAddress(address) == contact.own_host))
      contact.near = name;
  }
  if (in.ok()) return contact;
  return Status(StatusCode::kInternal, "its answer is malformed");
}

}  // namespace

MemberLink::MemberLink(Port& port, const Token& token, PeerKind use, env::Duration timeout,
                       absl::AnyInvocable<void(Contact)> on_visit)
    : Authority(port.executor),
      port_(port),
      use_(use),
      bridges_(*port.bridges),
      name_(token.name),
      first_(token.members),
      timeout_ticks_(static_cast<uint64_t>(timeout / kTick) + 1),
      on_visit_(std::move(on_visit)),
      caller_(port),
      ticker_(port.executor, [this] {
        Tick();
        return true;
      }) {
  port_.authority = this;
  Learn({});
  if (use == PeerKind::kGateway) {
    // The leader would answer first, and get all gateways. So each gives another member a tick's lead.
    const auto chosen =
        std::next(members_.begin(), static_cast<ptrdiff_t>(token.key.token % members_.size()));
    Visit(chosen->first, chosen->second);
  } else {
    Search(1);
  }
  ticker_.Start();
}

void MemberLink::ReportDamage(CopyId copy, DiskId disk) {
  Call(FrameType::kPropose, EncodeCommand(DamageCommand(copy, disk)),
       background::LogFailure("report a damaged replica"));
}

void MemberLink::RenewRoster(Confirm done) {
  Call(FrameType::kVisit, VisitFields(),
       [this, done = std::move(done)](const Result<std::string>& answer) mutable {
         done(TakeVisit(answer, name_, port_).status());
       });
}

void MemberLink::Request(PermitRequest request, Done<std::string> done) {
  Call(FrameType::kPermit, EncodeFields(request), std::move(done));
}

std::string MemberLink::VisitFields() const { return EncodeFields(use_, RosterVersion(port_)); }

Status MemberLink::status() const {
  if (has_member()) return OkStatus();
  std::vector<std::string> errors;
  bool all_refuse = !members_.empty();
  for (const auto& [address, member] : members_) {
    const std::string why = member.error.ok() ? "no answer yet" : member.error.message();
    errors.push_back(why.find(address) == std::string::npos ? address + ": " + why : why);
    all_refuse = all_refuse && member.error.code() == StatusCode::kUnauthenticated;
  }
  return {all_refuse ? StatusCode::kUnauthenticated : StatusCode::kUnavailable,
          "no member serves the store of the objects: " + Join(errors, "; ")};
}

void MemberLink::Tick() {
  ++ticks_;
  if (has_member()) {
    Member& member = members_.at(current_);
    if (!member.visiting && ticks_ - member.visited >= kTicksBetweenVisits) {
      Visit(current_, member);
    } else if (member.visiting && ticks_ - member.visited >= kTicksForVisit) {
      Leave({StatusCode::kUnavailable, "it is silent, or has no leader"});
    }
  } else {
    Search(ticks_ - left_ < kEagerTicks ? 1 : kTicksBetweenVisits);
  }
  ExpireCalls();
}

// ---- Members

void MemberLink::Search(uint64_t pause) {
  for (auto& [address, member] : members_) {
    if (!member.visiting && (member.visited == 0 || ticks_ - member.visited >= pause))
      Visit(address, member);
  }
}

void MemberLink::Visit(const std::string& address, Member& member) {
  member.visiting = true;
  member.visited = ticks_;
  caller_.Call({address}, {}, FrameType::kVisit, VisitFields(),
               [this, address](const Result<Caller::Reply>& reply) { OnVisited(address, reply); });
}

void MemberLink::OnVisited(const std::string& address, const Result<Caller::Reply>& reply) {
  const auto member = members_.find(address);
  if (member == members_.end()) return;
  Result<Contact> contact =
      TakeVisit(reply.ok() ? DecodeOutcome(reply->fields) : reply.status(), name_, port_);
  // It would take the bridge's host for this one's.
  if (bridges_.IsBridged({address}))
    contact = Status(StatusCode::kUnavailable, "the link to it is broken");
  member->second.visiting = false;
  member->second.error = contact.status();
  if (!contact.ok()) {
    if (address == current_) Leave(contact.status());
    return;
  }
  if (!has_member()) {
    log::Info("using a member for the store of the objects", {{"address", address}});
    current_ = address;
    for (auto& [number, call] : calls_) {
      if (!call.sent) Send(number, call);
    }
  }
  if (address != current_) return;
  Learn(contact->members);
  bridges_.Follow([members = contact->members] { return bridge::Routes{.thirds = members}; });
  on_visit_(*std::move(contact));
}

void MemberLink::Learn(const std::vector<env::Address>& addresses) {
  std::map<std::string, Member> known;
  const auto keep = [&](const std::string& address) { known.emplace(address, members_[address]); };
  for (const env::Address& address : first_) keep(address.text);
  for (const env::Address& address : addresses) keep(address.text);
  if (has_member()) keep(current_);
  members_ = std::move(known);
}

// A member gets at most one visit in a tick. That also limits how often a call is sent again.
void MemberLink::Leave(const Status& why) {
  log::Info("looking for another member", {{"address", current_}, {"error", why}});
  members_.at(std::exchange(current_, {})).error = why;
  left_ = ticks_;
  for (auto& [number, call] : calls_) {
    if (call.type == FrameType::kPropose) continue;
    call.sent = false;
    ++call.attempt;
  }
  Search(1);
}

// ---- Calls

void MemberLink::Refuse(Status why, Done<std::string> done) {
  port_.executor.Post(
      lifetime_.Guard([why = std::move(why), done = std::move(done)]() mutable { done(why); }));
}

void MemberLink::Call(FrameType type, std::string request, Done<std::string> done) {
  if (request.size() > kMaxMessageBytes) {
    return Refuse({StatusCode::kInvalidArgument, Reason::kRequestTooLarge,
                   "the request is too large for the data port"},
                  std::move(done));
  }
  OpenCall& call = calls_[++last_call_];
  call = {type, std::move(request), std::move(done), ticks_ + timeout_ticks_};
  if (has_member()) Send(last_call_, call);
}

void MemberLink::Send(uint64_t number, OpenCall& call) {
  call.sent = true;
  caller_.Call(
      {current_}, {}, call.type, call.request,
      [this, number, attempt = ++call.attempt, address = current_](
          const Result<Caller::Reply>& reply) { OnReply(number, attempt, address, reply); });
}

void MemberLink::OnReply(uint64_t number, uint32_t attempt, const std::string& address,
                         const Result<Caller::Reply>& reply) {
  const auto found = calls_.find(number);
  if (found == calls_.end()) return;
  OpenCall& call = found->second;
  const Status lost = reply.status();
  Result<std::string> outcome = reply.ok() ? DecodeOutcome(reply->fields) : lost;
  if (!outcome.ok() && attempt != call.attempt) return;
  if (!lost.ok() && !lost.outcome_unknown()) {
    call.sent = false;
    if (address == current_) return Leave(lost);
    if (has_member()) Send(number, call);
    return;
  }
  Done<std::string> done = std::move(call.done);
  calls_.erase(found);
  if (!lost.ok() && address == current_) Leave(lost);
  done(std::move(outcome));
}

// All calls have the same timeout, so the oldest ends first.
void MemberLink::ExpireCalls() {
  while (!calls_.empty() && calls_.begin()->second.deadline <= ticks_) {
    OpenCall call = std::move(calls_.begin()->second);
    calls_.erase(calls_.begin());
    const Status why(
        StatusCode::kUnavailable, Reason::kTimedOut,
        has_member() ? "the store of the objects has not answered in time" : status().message());
    call.done(call.sent && call.type == FrameType::kPropose ? Status::OutcomeUnknown(why) : why);
  }
}

}  // namespace cairn::objects
