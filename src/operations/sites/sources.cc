#include "src/operations/sites/sources.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/operations/sites/marks.h"

namespace cairn::standby {
namespace {

Status NoBackupOf(const backup::Repository& repository, uint64_t identity) {
  return repository.Explain(
      {StatusCode::kNotFound, "it has no whole backup with the identity " + log::Hex(identity)});
}

bool IsKnown(const apply::SiteRecord& site, uint64_t identity) {
  return identity == 0 || identity == site.owner || identity == site.known_as ||
         std::ranges::count(site.formers, identity) > 0 ||
         std::ranges::count(site.passed_over, identity) > 0;
}

}  // namespace

apply::SiteBackup SiteBackupOf(const backup::Manifest& manifest) {
  return {manifest.id.number, manifest.id.run, manifest.unix_seconds, manifest.every_seconds};
}

Result<Source> ChooseSource(const backup::Repository& repository, const apply::SiteRecord& site) {
  const Result<backup::Contents> contents = repository.List();
  const auto all = contents.ok() ? repository.ReadFinished(*contents) : contents.status();
  if (!all.ok()) return all.status();
  std::set<uint64_t> identities;
  std::map<uint64_t, uint64_t> by_last;  // the earliest site that leads to each last one
  for (const backup::Manifest& each : *all) {
    if (each.identity == 0 || !each.whole() || !identities.insert(each.identity).second) continue;
    if (each.identity == site.owner || site.wanted_source != 0) continue;
    Sources sources;
    if (Status s = sources.Refresh(repository, {.source = each.identity}); !s.ok()) return s;
    by_last[sources.last()] = each.identity;
  }
  if (by_last.size() > 1) {
    std::vector<std::string> offers;
    offers.reserve(by_last.size());
    for (const auto& [last, first] : by_last) offers.push_back("--from=" + log::Hex(first));
    return repository.Explain(
        {StatusCode::kFailedPrecondition,
         "it has backups of several clusters; repeat `cairn standby follow` with " +
             Join(offers, " or ")});
  }
  Source source{by_last.empty() ? site.wanted_source : by_last.begin()->second, {}};
  if (source.identity == 0) {
    return repository.Explain(
        {StatusCode::kNotFound,
         "it has no whole backup of another cluster with format version 6 or later"});
  }
  Sources sources;
  if (Status s = sources.Refresh(repository, {.source = source.identity}); !s.ok()) return s;
  // After a switch, an operator may well give `follow` to the wrong one of the two sites.
  const bool has_own_data =
      site.follows() ? !site.replaces_data : site.role == apply::SiteRole::kActive;
  if (has_own_data && sources.last() == site.owner) {
    return Status(StatusCode::kFailedPrecondition,
                  "this cluster has taken the repository over, so it would follow itself; run "
                  "`cairn standby follow` on the other site");
  }
  for (const uint64_t identity : identities) {
    if (!sources.Has(identity)) source.others.push_back(identity);
  }
  if (source.others.size() == identities.size()) return NoBackupOf(repository, source.identity);
  return source;
}

Status Sources::Refresh(const backup::Repository& repository, const apply::SiteRecord& site) {
  if (sites_.empty() || sites_.front() != site.source) {
    sites_ = {site.source};
    newest_.reset();
  }
  for (;;) {
    const Result<uint64_t> next = SiteMarks(repository).SuccessorOf(last());
    if (!next.ok() || *next == 0 || *next == site.successor) return next.status();
    if (Has(*next)) return repository.Damaged(SuccessorFile(last()));
    sites_.push_back(*next);
  }
}

bool Sources::Has(uint64_t identity) const { return std::ranges::count(sites_, identity) > 0; }

uint64_t Sources::CountSince(const backup::Manifest& manifest) const {
  const auto maker = std::ranges::find(sites_, manifest.identity);
  return maker != sites_.end() ? static_cast<uint64_t>(sites_.end() - maker) : sites_.size() + 1;
}

// A site that is cut off may go on saving, so a higher number alone says nothing.
Result<backup::Manifest> Sources::Newest(const backup::Repository& repository,
                                         const apply::SiteRecord& site) {
  const Result<backup::Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  std::erase_if(foreign_, [&](const auto& each) {
    return !contents->contains(each.first) || Has(each.second);
  });
  std::optional<backup::Manifest> best;
  for (const auto& [id, stages] : *contents) {
    if (!stages.finished() || foreign_.contains(id)) continue;
    const auto each = newest_ && newest_->id == id ? *newest_ : repository.Read(id, stages);
    const StatusCode code = each.status().code();
    if (code == StatusCode::kNotFound || code == StatusCode::kDataLoss) continue;
    if (!each.ok()) return each.status();
    if (each->whole() && !Has(each->identity)) foreign_.emplace(id, each->identity);
    if (!each->whole() || !Has(each->identity)) continue;
    if (!best || CountSince(*each) < CountSince(*best)) best = *each;
    if (best->identity == last()) break;
  }
  newest_ = best;
  rival_ = {};
  for (const auto& [id, identity] : foreign_) {
    if ((!best || id > best->id) && !IsKnown(site, identity)) rival_ = {identity, id.number};
  }
  if (best) return *std::move(best);
  if (rival_.identity == 0) return NoBackupOf(repository, last());
  return repository.Explain({StatusCode::kNotFound, ChoiceOf(rival_, site.source)});
}

}  // namespace cairn::standby
