#include "src/operations/backups/repository/choice.h"

#include <algorithm>
#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"

namespace cairn::backup {
namespace {

std::vector<Manifest> NewestOfEachCluster(const std::vector<Manifest>& all) {
  std::vector<Manifest> newest;
  for (const Manifest& each : all) {
    if (std::ranges::none_of(newest, [&](const Manifest& later) { return Continues(later, each); }))
      newest.push_back(each);
  }
  return newest;
}

// If a backup has this identity, removes all others and returns true.
bool MaybeNarrowTo(std::string_view identity, std::vector<Manifest>* backups) {
  const auto differs = [&](const Manifest& each) {
    return each.identity == 0 || log::Hex(each.identity) != identity;
  };
  if (std::ranges::all_of(*backups, differs)) return false;
  std::erase_if(*backups, differs);
  return true;
}

Status AskWhichCluster(const Contents& contents, const std::vector<Manifest>& newest) {
  std::vector<std::string> offers;
  offers.reserve(newest.size());
  for (const Manifest& each : newest) {
    offers.push_back("--backup=" + NameIn(contents, each.id) + " (" + TimeOf(each) + ", " +
                     monitor::Size(each.bytes) + ", " +
                     (each.identity == 0 ? "no identity" : "identity " + log::Hex(each.identity)) +
                     (each.whole() ? "" : "; it LACKS " + GapsOf(each)) + ")");
  }
  return {StatusCode::kFailedPrecondition,
          "it has backups of several clusters; choose one with --backup. The newest of each: " +
              Join(offers, ", ")};
}

}  // namespace

bool IsSameCluster(const Manifest& later, const Manifest& earlier) {
  return later.cluster == earlier.cluster &&
         (later.identity == earlier.identity || (later.upgraded && earlier.identity == 0));
}

bool Continues(const Manifest& later, const Manifest& earlier) {
  return IsSameCluster(later, earlier) && later.restarts == earlier.restarts;
}

int64_t LatestTimeOfCluster(const Repository& repository, const Contents& contents,
                            const Manifest& backup) {
  for (const auto& [id, stages] : contents) {
    if (id <= backup.id) break;
    const Result<Manifest> later = repository.Read(id, stages);
    if (later.ok() && IsSameCluster(*later, backup)) return later->unix_seconds;
  }
  return backup.unix_seconds;
}

Result<Manifest> Choose(const Repository& repository, std::string_view name,
                        const std::function<uint64_t()>& own_identity) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  const Result<BackupId> numbered = repository.Find(*contents, name);
  if (numbered.ok()) {
    const Stages& stages = contents->at(*numbered);
    if (stages.finished()) return repository.Read(*numbered, stages);
    return repository.Explain({StatusCode::kFailedPrecondition,
                               "the backup " + std::string(name) + " is unfinished; take another"});
  }
  const Result<std::vector<Manifest>> all = repository.ReadFinished(*contents);
  if (!all.ok()) return all.status();
  std::vector<Manifest> newest = NewestOfEachCluster(*all);
  if (!name.empty() && name != "latest" && !MaybeNarrowTo(name, &newest)) return numbered.status();
  if (newest.size() > 1 && own_identity) MaybeNarrowTo(log::Hex(own_identity()), &newest);
  if (newest.size() > 1) return repository.Explain(AskWhichCluster(*contents, newest));
  // A later backup with a damaged manifest may be the wanted one.
  for (const auto& [id, stages] : *contents) {
    if (!newest.empty() && id == newest.front().id) return newest.front();
    if (!stages.finished() || std::ranges::count(*all, id, &Manifest::id) > 0) continue;
    if (Status s = repository.Read(id, stages).status(); s.code() == StatusCode::kDataLoss)
      return s;
  }
  return repository.Explain({StatusCode::kNotFound, "it has no finished backup"});
}

}  // namespace cairn::backup
