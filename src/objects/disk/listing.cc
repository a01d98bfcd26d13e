#include "src/objects/disk/listing.h"

#include <algorithm>
#include <atomic>
#include <span>
#include <utility>

namespace cairn::objects {
namespace {

constexpr size_t kMostChangesOfAListing = 16384;
constexpr env::Duration kListingKeptFor = env::seconds(120);

std::vector<CopyId> PageOfCopies(std::span<const CopyId> all, CopyId after, size_t most) {
  const auto first = std::ranges::upper_bound(all, after);
  return {first, first + std::min(all.end() - first, static_cast<ptrdiff_t>(most))};
}

Result<std::vector<CopyId>> AmendedPage(const DiskFolder& folder, std::span<const CopyId> all,
                                        CopyId after, size_t most,
                                        const std::set<CopyId>& doubtful) {
  // The page must be full even if all that are in doubt have gone.
  const size_t enough = most + doubtful.size();
  std::vector<CopyId> page = PageOfCopies(all, after, enough);
  const auto end = page.size() == enough ? doubtful.upper_bound(page.back()) : doubtful.end();
  std::erase_if(page, [&](CopyId copy) { return doubtful.contains(copy); });
  for (auto copy = doubtful.upper_bound(after); copy != end; ++copy) {
    const Status found =
        folder.OpenCopy(*copy, env::OpenMode::kRead, env::Caching::kCached).status();
    if (!found.ok() && found.code() != StatusCode::kNotFound) return found;
    if (found.ok()) page.push_back(*copy);
  }
  if (Status s = folder.SyncNames(); !s.ok()) return s;  // as DiskFolder::List does
  std::sort(page.begin(), page.end());
  page.resize(std::min(page.size(), most));
  return page;
}

}  // namespace

struct DiskListing::Kept {
  std::vector<CopyId> copies;
  std::atomic<bool> ready = false;  // a worker has set `copies`, for good
};

DiskListing::Work DiskListing::Plan(const DiskFolder& folder, CopyId after, size_t most,
                                    std::set<CopyId> writing, env::Time now) {
  used_ = now;
  // A first page always reads the folder, so each survey sees what others have done to it.
  if (after.extent.number != 0 && kept_ != nullptr && kept_->ready) {
    writing.insert(changed_.begin(), changed_.end());
    return [&folder, kept = kept_, after, most, doubtful = std::move(writing)] {
      return AmendedPage(folder, kept->copies, after, most, doubtful);
    };
  }
  kept_ = std::make_shared<Kept>();
  changed_.clear();
  return [&folder, kept = kept_, after, most]() -> Result<std::vector<CopyId>> {
    Result<std::vector<CopyId>> all = folder.List();
    if (!all.ok()) return all;
    std::vector<CopyId> page = PageOfCopies(*all, after, most);
    if (all->size() > most) {
      kept->copies = *std::move(all);
      kept->ready = true;
    }
    return page;
  };
}

void DiskListing::NoteChange(CopyId copy) {
  if (kept_ != nullptr) changed_.insert(copy);
  if (changed_.size() > kMostChangesOfAListing) *this = {};
}

void DiskListing::Expire(env::Time now) {
  if (kept_ != nullptr && now - used_ > kListingKeptFor) *this = {};
}

}  // namespace cairn::objects
