#include "src/objects/manager/agenda.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/cluster/background/pages.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {
namespace {

constexpr size_t kAgendaPage = 128;
constexpr env::Duration kBetweenAgendaPages = env::milliseconds(1);
constexpr int kExtentNumberBits = 63;

}  // namespace

void Agenda::AddAll() {
  entries_ = {0};
  shift_ = kExtentNumberBits;
}

void Agenda::Add(uint64_t extent) {
  entries_.insert(extent >> shift_);
  while (entries_.size() > kMostEntries) {
    std::set<uint64_t> joined;
    for (const uint64_t entry : entries_) joined.insert(joined.end(), entry >> 1);
    entries_ = std::move(joined);
    ++shift_;
  }
}

Agenda Agenda::Take() {
  Agenda taken;
  taken.entries_ = std::exchange(entries_, {});
  taken.shift_ = std::exchange(shift_, 0);
  return taken;
}

env::Routine<Result<std::vector<uint64_t>>> Agenda::Next(env::Executor& executor,
                                                         mvcc::Store& store) {
  std::vector<uint64_t> extents;
  while (extents.empty() && !entries_.empty()) {
    co_await env::Sleep(executor, kBetweenAgendaPages);
    while (shift_ == 0 && !entries_.empty() && extents.size() < kAgendaPage)
      extents.push_back(entries_.extract(entries_.begin()).value());
    if (shift_ == 0) break;
    const uint64_t entry = *entries_.begin();
    const LedgerKey first = LedgerKey::Extent(std::max(from_, entry << shift_));
    const LedgerKey end = LedgerKey::Extent((entry + 1) << shift_);
    background::Pages page(executor, store,
                           {std::string(first.view()), std::string(end.view()), kAgendaPage});
    co_await page.Next();
    if (!page.status().ok()) co_return page.status();
    for (const auto& record : page) extents.push_back(LedgerKey::LastNumber(record.key));
    if (!extents.empty()) from_ = extents.back() + 1;
    if (extents.size() < kAgendaPage) entries_.erase(entry);
  }
  co_return extents;
}

}  // namespace cairn::objects
