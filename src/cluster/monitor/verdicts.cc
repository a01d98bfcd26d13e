#include "src/cluster/monitor/verdicts.h"

#include <algorithm>
#include <string_view>

#include "src/cluster/monitor/evidence.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using Verdict = cairnpb::Promise;

bool Knows(const Teller& teller, const PromiseRule& rule) {
  return teller.vitals != nullptr &&
         teller.vitals->known_promises() > static_cast<uint32_t>(rule.promise);
}

// A member that has just started must not hide what another has waited for, or has seen long ago.
bool Supersedes(const cairnpb::Evidence& a, const cairnpb::Evidence& b) {
  const bool waits = a.state() == Verdict::PENDING;
  if (waits != (b.state() == Verdict::PENDING)) return !waits;
  if (a.age_seconds() == b.age_seconds()) return IsWorse(a, b);
  return waits == (a.age_seconds() > b.age_seconds());
}

std::vector<cairnpb::Evidence> Gather(const PromiseRule& rule, const Tellers& tellers) {
  std::vector<cairnpb::Evidence> pieces;
  std::map<std::string, size_t> places;  // by subject
  for (const Teller& teller : tellers) {
    if (teller.vitals == nullptr) continue;
    std::vector<cairnpb::Evidence> told;
    for (const cairnpb::Evidence& evidence : teller.vitals->evidence()) {
      if (evidence.promise() == rule.name) told.push_back(evidence);
    }
    if (rule.of_member != nullptr) {
      for (const Evidence& evidence : rule.of_member(teller)) told.push_back(ToMessage(evidence));
    }
    for (cairnpb::Evidence& evidence : told) {
      evidence.set_member(teller.name);
      const auto [place, added] = places.try_emplace(evidence.subject(), pieces.size());
      if (added || rule.from == PromiseRule::From::kEachMember) {
        pieces.push_back(std::move(evidence));
      } else if (Supersedes(evidence, pieces[place->second])) {
        pieces[place->second] = std::move(evidence);
      }
    }
  }
  return pieces;
}

void WordSilence(const PromiseRule& rule, cairnpb::Evidence* evidence) {
  const bool missing = evidence->state() == Verdict::MISSING;
  const std::string who =
      evidence->member().empty() ? "No member has given" : evidence->member() + " has given no";
  const std::string subject = evidence->subject().empty() ? "" : " (" + evidence->subject() + ")";
  evidence->set_text(who + (missing ? "" : " new") + " evidence for \"" + rule.text + "\"" +
                     subject + " for " + Span(evidence->age_seconds()) + ".");
  evidence->set_code(missing ? "evidence_missing" : "evidence_old");
  evidence->set_advice("The check may hang, for example on a dead disk or mount. Read the log.");
  evidence->clear_command();
  evidence->set_page("docs/operating/status.md#promises");
}

void JudgeEvidence(const PromiseRule& rule, cairnpb::Evidence* evidence) {
  if (!evidence->has_fresh_seconds()) evidence->set_fresh_seconds(rule.fresh_seconds);
  if (evidence->state() < Verdict::OLD && evidence->age_seconds() > evidence->fresh_seconds()) {
    evidence->set_state(evidence->state() == Verdict::PENDING ? Verdict::MISSING : Verdict::OLD);
    if (!rule.texts_tell_age || evidence->text().empty()) WordSilence(rule, evidence);
  }
  if (evidence->state() < Verdict::AT_RISK) {
    if (evidence->text().empty()) evidence->set_text("The first check has not ended yet.");
    evidence->clear_code();
    evidence->clear_advice();
    evidence->clear_command();
    evidence->clear_page();
    return;
  }
  if (evidence->code().empty()) evidence->set_code(rule.code);
  if (evidence->advice().empty()) evidence->set_advice(rule.advice);
  if (evidence->page().empty()) evidence->set_page(rule.page);
}

const char* HeadlineOf(const cairnpb::Evidence& evidence) {
  constexpr std::pair<std::string_view, const char*> kOwn[] = {
      {"backup_late", "backups are late"},
      {"backup_old", "the last backup is old"},
      {"backup_missing", "there is data without a backup"}};
  for (const auto& [code, headline] : kOwn) {
    if (code == evidence.code()) return headline;
  }
  return evidence.state() == Verdict::AT_RISK  ? "a promise is at risk"
         : evidence.state() == Verdict::BROKEN ? "a promise is broken"
                                               : "a promise lacks fresh evidence";
}

}  // namespace

// A member that is down has a warning of its own, and an older one must not hold up the upgrade.
void Verdicts::AddAwaited(const PromiseRule& rule, const Tellers& tellers, env::Time now,
                          const Waits& before, Pieces* pieces) {
  const auto add = [&](const Teller* teller, bool owed) {
    cairnpb::Evidence& evidence =
        pieces->emplace_back(ToMessage({rule.promise, Verdict::PENDING, "", ""}));
    if (teller != nullptr) evidence.set_member(teller->name);
    if (!owed) {
      return evidence.set_text(teller->name + (teller->vitals == nullptr
                                                   ? " does not report."
                                                   : " runs a release that does not check this."));
    }
    const Waits::key_type key(rule.promise, evidence.member());
    const env::Time since = waits_[key] = before.contains(key) ? before.at(key) : now;
    evidence.set_age_seconds(static_cast<uint64_t>((now - since) / env::seconds(1)));
  };
  if (rule.from == PromiseRule::From::kAnyMember) {
    if (!pieces->empty()) return;
    const auto excused =
        std::ranges::find_if(tellers, [&](const Teller& each) { return !Knows(each, rule); });
    return excused == tellers.end() ? add(nullptr, true) : add(&*excused, false);
  }
  for (const Teller& teller : tellers) {
    if (std::ranges::count(*pieces, teller.name, &cairnpb::Evidence::member) == 0)
      add(&teller, Knows(teller, rule));
  }
}

void Verdicts::Judge(const Tellers& tellers, env::Time now, cairnpb::Report* report) {
  const Waits before = std::exchange(waits_, {});
  for (const PromiseRule& rule : PromiseRules()) {
    Pieces pieces = Gather(rule, tellers);
    if (rule.of_report != nullptr && pieces.empty()) {
      for (const Evidence& evidence : rule.of_report(*report))
        pieces.push_back(ToMessage(evidence));
    }
    if (pieces.empty() && rule.applies != nullptr && !rule.applies(*report)) continue;
    AddAwaited(rule, tellers, now, before, &pieces);
    for (cairnpb::Evidence& evidence : pieces) JudgeEvidence(rule, &evidence);
    std::ranges::stable_sort(pieces, IsWorse);
    Verdict& promise = *report->add_promises();
    promise.set_name(rule.name);
    promise.set_text(rule.text);
    for (cairnpb::Evidence& evidence : pieces) {
      promise.set_state(std::max(promise.state(), evidence.state()));
      if (promise.evidence_size() < kMostEvidence) *promise.add_evidence() = std::move(evidence);
    }
  }
}

std::string MemberConcerned(const cairnpb::Evidence& evidence) {
  const bool own = std::ranges::any_of(PromiseRules(), [&](const PromiseRule& rule) {
    return rule.name == evidence.promise() && rule.from == PromiseRule::From::kEachMember;
  });
  return own ? evidence.member() : "";
}

Risks RisksOfPromises(const cairnpb::Report& report) {
  constexpr int kMostAlike = 5;
  Risks risks;
  for (const Verdict& promise : report.promises()) {
    std::map<std::string, int> told;  // by code
    for (const cairnpb::Evidence& evidence : promise.evidence()) {
      if (evidence.state() < Verdict::AT_RISK) continue;
      // The alarms are problems by themselves.
      if (evidence.code() == "no_space" || evidence.code() == "store_alarm") continue;
      // So are these, which each machine logs for itself even before it has joined.
      if (promise.name() == "certificates" && evidence.code().starts_with("certificate_")) continue;
      if (++told[evidence.code()] > kMostAlike) continue;
      const bool note = evidence.state() == Verdict::AT_RISK;
      const std::string member = MemberConcerned(evidence);
      risks.push_back({HeadlineOf(evidence),
                       promise.name() + (member.empty() ? "" : " of " + member) +
                           (evidence.subject().empty() ? "" : ": " + evidence.subject()),
                       {note ? cairnpb::Problem::NOTE : cairnpb::Problem::WARNING, evidence.code(),
                        evidence.text(), evidence.advice(), evidence.page(), evidence.command()}});
    }
  }
  return risks;
}

}  // namespace cairn::monitor
