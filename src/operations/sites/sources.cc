#include "src/operations/sites/sources.h"

#include <algorithm>
#include <map>
#include <string>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/operations/sites/marks.h"

namespace cairn::standby {

apply::SiteBackup SiteBackupOf(const backup::Manifest& manifest) {
  return {manifest.id.number, manifest.id.run, manifest.unix_seconds, manifest.every_seconds};
}

Result<uint64_t> ChooseSource(const backup::Repository& repository, const apply::SiteRecord& site) {
  const Result<backup::Contents> contents = repository.List();
  const auto all = contents.ok() ? repository.ReadFinished(*contents) : contents.status();
  if (!all.ok()) return all.status();
  std::map<uint64_t, uint64_t> by_last;  // the earliest site that leads to each last one
  std::map<uint64_t, uint64_t> lasts;
  for (const backup::Manifest& each : *all) {
    if (each.identity == 0 || each.identity == site.owner || !each.whole()) continue;
    if (site.wanted_source != 0 && each.identity != site.wanted_source) continue;
    if (!lasts.contains(each.identity)) {
      Sources sources;
      if (Status s = sources.Refresh(repository, {.source = each.identity}); !s.ok()) return s;
      lasts[each.identity] = sources.last();
    }
    by_last[lasts.at(each.identity)] = each.identity;
  }
  if (by_last.size() == 1) return by_last.begin()->second;
  std::vector<std::string> offers;
  offers.reserve(by_last.size());
  for (const auto& [last, first] : by_last) offers.push_back("--from=" + log::Hex(first));
  return repository.Explain(
      {StatusCode::kFailedPrecondition,
       !offers.empty() ? "it has backups of several clusters; repeat `cairn standby follow` with " +
                             Join(offers, " or ")
       : site.wanted_source != 0
           ? "it has no whole backup with the identity " + log::Hex(site.wanted_source)
           : "it has no whole backup of another cluster with format version 6 or later"});
}

Status Sources::Refresh(const backup::Repository& repository, const apply::SiteRecord& site) {
  if (sites_.empty() || sites_.front() != site.source) {
    sites_ = {site.source};
    newest_.reset();
  }
  for (;;) {
    const Result<uint64_t> next = SiteMarks(repository).SuccessorOf(last());
    if (!next.ok() || *next == 0 || *next == site.successor) return next.status();
    if (std::ranges::count(sites_, *next) > 0) return repository.Damaged(SuccessorFile(last()));
    sites_.push_back(*next);
  }
}

uint64_t Sources::CountSince(const backup::Manifest& manifest) const {
  const auto maker = std::ranges::find(sites_, manifest.identity);
  return maker != sites_.end() ? static_cast<uint64_t>(sites_.end() - maker) : sites_.size() + 1;
}

// A site that is cut off may go on saving, so a higher number alone says nothing.
Result<backup::Manifest> Sources::Newest(const backup::Repository& repository) {
  const Result<backup::Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  std::optional<backup::Manifest> best;
  for (const auto& [id, stages] : *contents) {
    if (!stages.finished()) continue;
    const auto each = newest_ && newest_->id == id ? *newest_ : repository.Read(id, stages);
    const StatusCode code = each.status().code();
    if (code == StatusCode::kNotFound || code == StatusCode::kDataLoss) continue;
    if (!each.ok()) return each.status();
    if (!each->whole() || std::ranges::count(sites_, each->identity) == 0) continue;
    if (!best || CountSince(*each) < CountSince(*best)) best = *each;
    if (best->identity == last()) break;
  }
  newest_ = best;
  if (best) return *best;
  return repository.Explain(
      {StatusCode::kNotFound, "it has no whole backup with the identity " + log::Hex(last())});
}

}  // namespace cairn::standby
