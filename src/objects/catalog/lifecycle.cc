#include "src/objects/catalog/lifecycle.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/locks.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {
namespace {

constexpr size_t kPassPageRecords = 1000;
constexpr int kPassPageTargets = 256;
// Even a bucket at rest is read this often, so a wrong clock delays nothing for longer.
constexpr int64_t kMostQuietDays = 30;

void LowerToFuture(int64_t time, int64_t now, int64_t* earliest) {
  if (time > now) *earliest = std::min(*earliest, time);
}

bool RuleCovers(const catalogpb::LifecycleRule& rule, std::string_view key,
                const catalogpb::ObjectRecord& record) {
  const uint64_t size = record.object().size();
  const auto has_tag = [&](const catalogpb::Header& wanted) {
    return std::ranges::any_of(record.tags(), [&](const catalogpb::Header& tag) {
      return tag.name() == wanted.name() && tag.value() == wanted.value();
    });
  };
  return key.starts_with(rule.prefix()) && (!rule.has_larger_than() || size > rule.larger_than()) &&
         (!rule.has_smaller_than() || size < rule.smaller_than()) &&
         std::ranges::all_of(rule.tags(), has_tag);
}

// Visits a bucket's objects, uploads and versions, which lie in this order among its other records.
class PassPage {
 public:
  PassPage(Lifecycle rules, uint64_t bucket, int64_t now, catalogpb::Expire* page)
      : rules_(std::move(rules)), bucket_(bucket), now_(now), page_(page) {}

  Listing::Verdict operator()(const mvcc::KeyValue& kv, std::string* skip_to) {
    if (++visited_ > kPassPageRecords || page_->targets_size() == kPassPageTargets) {
      // The next page counts newer versions from its beginning, so it goes back over enough of
      // them. But the pass must get further, even if a whole page of markers lies between them.
      const bool goes_back =
          !kept_.empty() && (page_->targets_size() > 0 || kept_.front() > page_->from());
      page_->set_next(goes_back ? kept_.front() : std::string(kv.key));
      return Listing::Verdict::kEnough;
    }
    for (const Encode encode :
         {catalog_keys::Object, catalog_keys::Uploads, catalog_keys::Versions}) {
      const std::string range = encode(bucket_, "");
      if (kv.key.starts_with(range)) {
        if (!Visit(encode, kv, range.size())) return Listing::Verdict::kDamaged;
        const std::optional<std::string_view> next = rules_.FirstRuled(key_);
        if (next != key_) *skip_to = next ? encode(bucket_, *next) : catalog_keys::Behind(range);
        return Listing::Verdict::kMore;
      }
      if (kv.key < range) {
        *skip_to = range;
        return Listing::Verdict::kMore;
      }
    }
    return Listing::Verdict::kEnough;
  }

 private:
  using Encode = std::string (*)(uint64_t bucket, std::string_view prefix);

  bool Visit(Encode encode, const mvcc::KeyValue& kv, size_t range_bytes) {
    if (encode == catalog_keys::Uploads) {
      catalogpb::Upload upload;
      if (!ParseRecord(kv.value, &upload)) return false;
      key_ = upload.key();
      NoteQuiet(upload);
      if (rules_.Ends(upload, now_)) Add(upload.id()).set_is_upload(true);
      return true;
    }
    catalogpb::ObjectRecord record;
    if (!ParseRecord(kv.value, &record)) return false;
    const catalogpb::Object& object = record.object();
    NoteQuiet(object);
    if (encode == catalog_keys::Object) {
      key_ = kv.key.substr(range_bytes);
      if (rules_.EndsObject(key_, record, now_)) Add(object.id());
      return true;
    }
    if (std::exchange(key_, record.key()) != record.key()) {
      newer_ = 0;
      kept_.clear();
    }
    if (rules_.EndsVersion(record, newer_, now_) || rules_.EndsAllVersions(key_, record, now_)) {
      Add(object.id()).set_newer(newer_);
    } else if (!object.delete_marker()) {
      kept_.emplace_back(kv.key);
      if (kept_.size() > rules_.most_kept()) kept_.pop_front();
    }
    if (!object.delete_marker()) ++newer_;
    return true;
  }

  void NoteQuiet(const auto& record) {
    if (page_->quiet_until() > now_)
      page_->set_quiet_until(std::min(page_->quiet_until(), rules_.QuietUntil(record, now_)));
  }

  catalogpb::Expire::Target& Add(uint64_t id) {
    catalogpb::Expire::Target& target = *page_->add_targets();
    target.set_key(key_);
    target.set_id(id);
    return target;
  }

  Lifecycle rules_;
  uint64_t bucket_;
  int64_t now_;
  catalogpb::Expire* page_;
  size_t visited_ = 0;
  std::string key_;  // of the last record
  uint32_t newer_ = 0;
  std::deque<std::string> kept_;  // the records of the last versions of key_ that stay
};

}  // namespace

Lifecycle::Lifecycle(CatalogRecords& records, const catalogpb::Bucket& bucket, int64_t day)
    : day_(day) {
  records.Find(catalog_keys::Setting(bucket.id(), catalogpb::Setting::LIFECYCLE), &setting_);
  auto& rules = *setting_.mutable_lifecycle();
  const auto is_off = [](const catalogpb::LifecycleRule& rule) { return !rule.enabled(); };
  rules.erase(std::remove_if(rules.begin(), rules.end(), is_off), rules.end());
  for (const auto& rule : rules) most_kept_ = std::max(most_kept_, rule.kept_versions());
}

int64_t Lifecycle::After(int64_t time, uint32_t days) const {
  return (time / day_ + days + 1) * day_;
}

std::optional<catalogpb::Expiry> Lifecycle::ExpiryOf(std::string_view key,
                                                     const catalogpb::ObjectRecord& object) const {
  std::optional<catalogpb::Expiry> first;
  for (const catalogpb::LifecycleRule& rule : setting_.lifecycle()) {
    if ((rule.days() == 0 && rule.date() == 0) || !RuleCovers(rule, key, object)) continue;
    const int64_t time =
        rule.days() != 0 ? After(object.object().modified(), rule.days()) : rule.date();
    if (first && first->time() <= time) continue;
    first.emplace().set_time(time);
    first->set_rule(rule.id());
  }
  return first;
}

bool Lifecycle::EndsObject(std::string_view key, const catalogpb::ObjectRecord& object,
                           int64_t now) const {
  const std::optional<catalogpb::Expiry> expiry = ExpiryOf(key, object);
  return expiry && expiry->time() <= now;
}

bool Lifecycle::EndsVersion(const catalogpb::ObjectRecord& version, uint32_t newer,
                            int64_t now) const {
  const catalogpb::Object& object = version.object();
  if (Protects(object.lock(), {.reached = now})) return false;
  return std::ranges::any_of(setting_.lifecycle(), [&](const catalogpb::LifecycleRule& rule) {
    if (!RuleCovers(rule, version.key(), version)) return false;
    if (object.superseded() != 0) {
      if (rule.noncurrent_days() == 0)
        return rule.kept_versions() != 0 && newer >= rule.kept_versions();
      return newer >= rule.kept_versions() &&
             After(object.superseded(), rule.noncurrent_days()) <= now;
    }
    // It is a marker. Removing one that hides a version would bring that back.
    return version.older() == 0 &&
           (rule.lone_markers() ||
            (rule.days() != 0 && After(object.modified(), rule.days()) <= now));
  });
}

bool Lifecycle::EndsAllVersions(std::string_view key, const catalogpb::ObjectRecord& record,
                                int64_t now) const {
  const catalogpb::Object& object = record.object();
  if (object.superseded() != 0) return false;
  return std::ranges::any_of(setting_.lifecycle(), [&](const catalogpb::LifecycleRule& rule) {
    if (!object.delete_marker() && !rule.all_versions()) return false;
    const uint32_t days = object.delete_marker() ? rule.marker_days() : rule.days();
    return days != 0 && RuleCovers(rule, key, record) && After(object.modified(), days) <= now;
  });
}

bool Lifecycle::Ends(const catalogpb::Upload& upload, int64_t now) const {
  return std::ranges::any_of(setting_.lifecycle(), [&](const catalogpb::LifecycleRule& rule) {
    return rule.upload_days() != 0 && upload.key().starts_with(rule.prefix()) &&
           After(upload.created(), rule.upload_days()) <= now;
  });
}

// It ignores the rules' filters, and so errs early.
int64_t Lifecycle::QuietUntil(const catalogpb::Object& object, int64_t now) const {
  int64_t earliest = INT64_MAX;
  LowerToFuture(object.lock().until(), now, &earliest);
  for (const catalogpb::LifecycleRule& rule : setting_.lifecycle()) {
    LowerToFuture(rule.date(), now, &earliest);
    for (const uint32_t days : {rule.days(), rule.marker_days()}) {
      if (days != 0) LowerToFuture(After(object.modified(), days), now, &earliest);
    }
    if (rule.noncurrent_days() != 0 && object.superseded() != 0)
      LowerToFuture(After(object.superseded(), rule.noncurrent_days()), now, &earliest);
  }
  return earliest;
}

int64_t Lifecycle::QuietUntil(const catalogpb::Upload& upload, int64_t now) const {
  int64_t earliest = INT64_MAX;
  for (const catalogpb::LifecycleRule& rule : setting_.lifecycle()) {
    if (rule.upload_days() != 0)
      LowerToFuture(After(upload.created(), rule.upload_days()), now, &earliest);
  }
  return earliest;
}

std::optional<std::string_view> Lifecycle::FirstRuled(std::string_view key) const {
  std::optional<std::string_view> first;
  for (const catalogpb::LifecycleRule& rule : setting_.lifecycle()) {
    if (key.starts_with(rule.prefix())) return key;
    if (rule.prefix() > key && (!first || rule.prefix() < *first)) first = rule.prefix();
  }
  return first;
}

std::optional<catalogpb::Expiry> ExpiryOf(CatalogRecords& records, const catalogpb::Bucket& bucket,
                                          std::string_view key,
                                          const catalogpb::ObjectRecord& record) {
  if (bucket.expiry_due() == 0 || record.object().superseded() != 0) return std::nullopt;
  return Lifecycle(records, bucket, kDayMillis).ExpiryOf(key, record);
}

// A pass that a wrong clock has put far ahead must not be waited for.
bool IsPassDue(const catalogpb::Bucket& bucket, int64_t now) {
  const int64_t due = bucket.expiry_due();
  return due != 0 && !IsFilling(bucket) && (due <= now || due - 2 * kDayMillis > now);
}

// A pass proves something only if no write has come since before its first read. So the first pass
// after a write only leaves a time long past, which the next write would clear.
int64_t QuietAfter(const catalogpb::Bucket& bucket, const catalogpb::Expire& page) {
  if (page.quiet_until() <= 0 || !page.targets().empty()) return 0;
  if (!page.next().empty()) return bucket.quiet_until();
  return bucket.quiet_until() != 0 ? page.quiet_until() : 1;
}

BegunList ListExpired(mvcc::Store& store, CatalogRecords& records, const catalogpb::Bucket& bucket,
                      const catalogpb::FindExpired& find, catalogpb::Expire* page) {
  records.Find(catalog_keys::ExpiryPass(bucket.id()), page);
  page->set_day(find.day());
  if (page->from().empty() && find.foresees())
    page->set_quiet_until(find.time() + kMostQuietDays * find.day());
  const std::string from = std::max(page->from(), catalog_keys::Object(bucket.id(), ""));
  return Listing::Begin(
      store, {catalog_keys::Contents(bucket.id()), from, kPassPageRecords + 1},
      PassPage(Lifecycle(records, bucket, find.day()), bucket.id(), find.time(), page));
}

}  // namespace cairn::objects
