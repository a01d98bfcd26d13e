#include "src/operations/past/source.h"

#include "src/objects/catalog/keys.h"

namespace cairn::past {

bool RecordPage::Add(const RecordRange& range, std::string_view key, std::string_view value,
                     int64_t changed) {
  if (!rest && (records.size() >= range.most || bytes >= kPageBytes)) rest = key;
  if (rest) return false;
  records.push_back({std::string(key), std::string(value), changed});
  bytes += key.size() + value.size();
  return true;
}

std::string EndOfPrefix(const std::string& prefix) {
  const bool is_open = prefix.find_first_not_of('\xff') == std::string::npos;
  return is_open ? std::string(1, '\0') : objects::catalog_keys::Behind(prefix);
}

Result<std::optional<Record>> Source::Get(std::string key) {
  Result<RecordPage> page = Page(std::move(key), "", 1);
  if (!page.ok()) return page.status();
  if (page->records.empty()) return std::optional<Record>();
  return std::optional(std::move(page->records.front()));
}

Result<std::string> Source::Read(const objects::Slice& slice) {
  if (Status s = NeedKeys(); !s.ok()) return s;
  Result<std::string> bytes = ReadStored(slice);
  if (bytes.ok()) keys_->DecryptSlice(slice, &*bytes);
  return bytes;
}

Status Source::DecryptInline(const objects::Slice& place, std::string* bytes) {
  if (Status s = NeedKeys(); !s.ok()) return s;
  return keys_->DecryptInline(place, bytes);
}

Status Source::NeedKeys() {
  if (keys_) return OkStatus();
  Result<backup::SavedKeys> loaded = load_keys_();
  if (!loaded.ok()) return loaded.status();
  keys_ = *std::move(loaded);
  return OkStatus();
}

}  // namespace cairn::past
