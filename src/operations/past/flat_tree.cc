#include "src/operations/past/flat_tree.h"

#include <algorithm>

#include "src/base/checksum.h"

namespace cairn::past {
namespace {

// A list skips the contents of folders, so its pages begin small after each skip.
constexpr size_t kFirstPageRecords = 4;
constexpr size_t kKeysSeenForPage = 16 * kPageItems;

bool IsDecisive(const Sighting& seen) {
  return seen.state == Sighting::State::kThere || seen.state == Sighting::State::kDeleted;
}

}  // namespace

void FlatLayer::Restart(const std::string& prefix) {
  end_ = EndOfPrefix(form_.first_record(prefix));
  records_.clear();
  rest_ = "";
  seen_.reset();
}

Result<std::optional<Sighting>> FlatLayer::FirstFrom(const std::string& record_key) {
  while (!records_.empty() && records_.front().key < record_key) records_.pop_front();
  if (records_.empty() && rest_) {
    const bool skips = rest_->empty() || *rest_ < record_key;
    page_records_ = skips ? kFirstPageRecords : std::min(4 * page_records_, kPageItems);
    Result<RecordPage> page = source_->Page(std::max(*rest_, record_key), end_, page_records_);
    if (!page.ok()) return page.status();
    std::ranges::move(page->records, std::back_inserter(records_));
    rest_ = std::move(page->rest);
  }
  if (records_.empty()) return std::optional<Sighting>();
  Result<Sighting> seen = form_.sight(records_.front());
  if (!seen.ok()) return seen.status();
  return std::optional(*std::move(seen));
}

Result<const Sighting*> FlatLayer::Peek(const std::string& from) {
  if (seen_ && seen_->key >= from) return &*seen_;
  Result<std::optional<Sighting>> first = FirstFrom(form_.first_record(from));
  if (!first.ok()) return first.status();
  seen_ = *std::move(first);
  while (seen_ && seen_->state == Sighting::State::kTooNew) {
    Result<std::optional<Sighting>> older = FirstFrom(seen_->record.key + '\0');
    if (!older.ok()) return older.status();
    if (!*older || (*older)->key != seen_->key) break;
    seen_ = *std::move(older);
  }
  const Sighting* const found = seen_ ? &*seen_ : nullptr;
  return found;
}

Result<FlatTree::Decided> FlatTree::Next(const std::string& from) {
  Decided first;
  for (FlatLayer& layer : layers_) {
    const Result<const Sighting*> seen = layer.Peek(from);
    if (!seen.ok()) return seen.status();
    if (*seen == nullptr) continue;
    if (first.seen == nullptr || (*seen)->key < first.seen->key ||
        ((*seen)->key == first.seen->key && !IsDecisive(*first.seen)))
      first = {*seen, &layer};
  }
  return first;
}

Result<FlatTree::Decided> FlatTree::Own() {
  if (name_.path.empty()) return Decided();
  for (FlatLayer& layer : layers_) layer.Restart(name_.path);
  const Result<Decided> first = Next(name_.path);
  if (!first.ok() || first->seen == nullptr) return first;
  const bool found =
      first->seen->key == name_.path && first->seen->state == Sighting::State::kThere;
  return found ? *first : Decided();
}

Result<ItemPage> FlatTree::Children(const std::string& from, size_t most) {
  const std::string prefix = name_.Prefix();
  for (FlatLayer& layer : layers_) layer.Restart(prefix);
  ItemPage page;
  std::string at = prefix + from;
  for (size_t keys = 0; page.items.size() < most && keys < kKeysSeenForPage; ++keys) {
    const Result<Decided> next = Next(at);
    if (!next.ok()) return next.status();
    if (next->seen == nullptr) return page;
    const Sighting& seen = *next->seen;
    at = seen.key + '\0';
    if (seen.state != Sighting::State::kThere) continue;
    const size_t slash = seen.key.find('/', prefix.size());
    const bool is_folder = slash != std::string::npos;
    if (is_folder) at = EndOfPrefix(seen.key.substr(0, slash + 1));
    page.items.push_back(is_folder ? Item{.is_folder = true} : seen.item);
    page.items.back().name = seen.key.substr(0, slash).substr(prefix.size());
  }
  page.next = at.substr(prefix.size());
  return page;
}

Result<std::optional<Item>> FlatTree::Find() {
  const Result<Decided> own = Own();
  if (!own.ok()) return own.status();
  Item item = own->seen != nullptr ? own->seen->item : Item();
  in_fallback_ = own->seen != nullptr && own->layer->is_fallback();
  const Result<ItemPage> below = Children("", 1);
  if (!below.ok()) return below.status();
  // If the search has stopped early, a list will tell.
  item.is_folder = !below->items.empty() || below->next || (name_.path.empty() && !layers_.empty());
  return item.has_bytes || item.is_folder ? std::optional(item) : std::nullopt;
}

Result<ItemBytes> FlatTree::Read(uint64_t offset) {
  const Result<Decided> own = Own();
  if (!own.ok()) return own.status();
  if (own->seen == nullptr) return Absent(name_);
  const Item& item = own->seen->item;
  if (offset >= item.size) return ItemBytes{item.stamp};
  Result<std::string> bytes = own->layer->Read(*own->seen, offset);
  if (!bytes.ok()) return bytes.status();
  return ItemBytes{item.stamp, 0, *std::move(bytes)};
}

std::unique_ptr<Tree> KeyTree(TreeParts parts) {
  const auto sight = [](Record record) -> Result<Sighting> {
    const Item item{
        .has_bytes = true, .size = record.value.size(), .stamp = Checksum(record.value) | 1};
    return Sighting{record.key, Sighting::State::kThere, item, std::move(record)};
  };
  const auto read = [](Source&, const Record& record, uint64_t offset) -> Result<std::string> {
    return record.value.substr(offset, kPageBytes);
  };
  std::vector<FlatLayer> layers;
  layers.emplace_back(std::move(parts.then),
                      FlatLayer::Form{[](const std::string& key) { return key; }, sight, read});
  return std::make_unique<FlatTree>(parts.name, std::move(layers));
}

}  // namespace cairn::past
