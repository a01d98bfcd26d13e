#include "src/operations/usage/listing.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/json.h"

namespace cairn::usage {
namespace {

void AddKnown(const std::optional<uint64_t>& part, std::optional<uint64_t>* sum) {
  if (part) *sum = sum->value_or(0) + *part;
}

// A sum has a quota only if all its things have one.
void AddToSum(const UsageRow& row, const std::string& key, std::map<std::string, UsageRow>* sums) {
  const auto [at, first] = sums->try_emplace(key);
  UsageRow& sum = at->second;
  if (first) sum = {.count = 0, .versions = {}, .snapshots = {}, .trash = {}};
  const bool limited = row.quota > 0 && (first || sum.quota > 0);
  sum.quota = limited ? sum.quota + std::min(row.quota, UINT64_MAX - sum.quota) : 0;
  ++sum.count;
  sum.used += row.used;
  sum.uploads += row.uploads;
  AddKnown(row.versions, &sum.versions);
  AddKnown(row.snapshots, &sum.snapshots);
  AddKnown(row.trash, &sum.trash);
}

// The key is empty for things without an owner. A subtree is in its file system's figures already, so
// it adds only to the sums that lack those.
std::map<std::string, UsageRow> SumByOwner(const std::vector<const UsageRow*>& rows,
                                           const std::string& only) {
  std::map<std::string_view, const UsageRow*> file_systems;
  for (const UsageRow* const row : rows) {
    if (row->kind == kFileSystem) file_systems[row->name] = row;
  }
  const std::vector<std::string> nobody = {""};
  std::map<std::string, UsageRow> sums;
  for (const UsageRow* const row : rows) {
    const auto above = row->kind == kSubtree
                           ? file_systems.find(row->name.substr(0, row->name.find(':')))
                           : file_systems.end();
    for (const std::string& owner : row->owners.empty() ? nobody : row->owners) {
      const bool counted =
          above != file_systems.end() &&
          (owner.empty() || std::ranges::binary_search(above->second->owners, owner));
      if (!counted && (only.empty() || owner == only)) AddToSum(*row, owner, &sums);
    }
  }
  for (auto& [owner, sum] : sums) {
    if (!owner.empty()) sum.owners = {owner};
  }
  return sums;
}

std::map<std::string, UsageRow> SumByKind(const std::vector<const UsageRow*>& rows) {
  std::map<std::string, UsageRow> sums;
  for (const UsageRow* const row : rows) AddToSum(*row, row->kind, &sums);
  for (auto& [kind, sum] : sums) sum.kind = kind;
  return sums;
}

std::string NumberOrNull(const std::optional<uint64_t>& bytes) {
  return bytes ? std::to_string(*bytes) : "null";
}

}  // namespace

Status CheckQuery(const UsageQuery& query) {
  if (!query.by.empty() && query.by != "owner" && query.by != "kind")
    return Invalid("there are no sums by " + Quoted(query.by) + "; write owner or kind");
  if (query.kind.empty() || std::ranges::count(kKinds, query.kind) > 0) return OkStatus();
  const auto append = [](std::string* to, std::string_view kind) { to->append(kind); };
  return Invalid("there is no kind " + Quoted(query.kind) + "; write one of " +
                 absl::StrJoin(kKinds, ", ", append));
}

UsageList Choose(const std::vector<UsageRow>& rows, const UsageQuery& query) {
  std::vector<const UsageRow*> chosen;
  for (const UsageRow& row : rows) {
    if ((query.kind.empty() || row.kind == query.kind) &&
        (query.owner.empty() || std::ranges::binary_search(row.owners, query.owner)))
      chosen.push_back(&row);
  }
  std::map<std::string, UsageRow> sums;
  if (!query.by.empty()) {
    sums = query.by == "owner" ? SumByOwner(chosen, query.owner) : SumByKind(chosen);
    chosen.clear();
    for (const auto& [key, sum] : sums) chosen.push_back(&sum);
  }
  if (query.fullest) std::erase_if(chosen, [](const UsageRow* row) { return row->quota == 0; });
  const auto weight = [&query](const UsageRow* row) {
    return std::pair(query.fullest ? row->fullness() : 0, row->total());
  };
  const size_t shown =
      query.most == 0 ? chosen.size() : std::min<size_t>(query.most, chosen.size());
  const auto end = chosen.begin() + static_cast<ptrdiff_t>(shown);
  std::partial_sort(chosen.begin(), end, chosen.end(), [&](const UsageRow* a, const UsageRow* b) {
    if (weight(a) != weight(b)) return weight(a) > weight(b);
    return std::tie(a->kind, a->name, a->owners) < std::tie(b->kind, b->name, b->owners);
  });
  UsageList list{.left_out = chosen.size() - shown};
  list.rows.reserve(shown);
  for (auto at = chosen.begin(); at != end; ++at) list.rows.push_back(**at);
  return list;
}

std::string ToJson(const UsageList& list) {
  std::vector<std::string> rows;
  rows.reserve(list.rows.size());
  for (const UsageRow& row : list.rows) {
    JsonObject json;
    if (!row.kind.empty()) json.Text("kind", row.kind);
    row.name.empty() ? json.Number("count", row.count) : json.Text("name", row.name);
    json.Texts("owners", row.owners).Number("used", row.used);
    json.Raw("quota", row.quota > 0 ? std::to_string(row.quota) : "null");
    json.Number("live", row.live()).Raw("versions", NumberOrNull(row.versions));
    json.Number("uploads", row.uploads).Raw("snapshots", NumberOrNull(row.snapshots));
    rows.push_back(json.Raw("trash", NumberOrNull(row.trash)).End());
  }
  JsonObject json;
  json.List("usage", rows).Number("left_out", list.left_out);
  return json.Bool("incomplete", list.incomplete).End();
}

}  // namespace cairn::usage
