// A bucket's lifecycle rules, and the pass that applies them once a day. A gateway reads the pass page
// by page, and proposes what it finds. So entries stay short, and only one member reads the bucket.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/lists.h"

namespace cairn::objects {

class CatalogRecords;

class Lifecycle {
 public:
  // `day` is the length of one. An age counts up to the next midnight.
  Lifecycle(CatalogRecords& records, const catalogpb::Bucket& bucket, int64_t day);

  // The earliest of all rules.
  std::optional<catalogpb::Expiry> ExpiryOf(std::string_view key,
                                            const catalogpb::ObjectRecord& object) const;
  bool EndsObject(std::string_view key, const catalogpb::ObjectRecord& object, int64_t now) const;
  // For an older version or a marker. `newer` noncurrent versions come before it.
  bool EndsVersion(const catalogpb::ObjectRecord& version, uint32_t newer, int64_t now) const;
  // Whether `record` is the key's latest version, and takes all others with it.
  bool EndsAllVersions(std::string_view key, const catalogpb::ObjectRecord& record,
                       int64_t now) const;
  bool Ends(const catalogpb::Upload& upload, int64_t now) const;
  // No rule ends it between `now` and that time, unless one does now, or a write changes the bucket.
  int64_t QuietUntil(const catalogpb::Object& object, int64_t now) const;
  int64_t QuietUntil(const catalogpb::Upload& upload, int64_t now) const;
  // The first key from `key` on that has the prefix of a rule, if there is one.
  std::optional<std::string_view> FirstRuled(std::string_view key) const;
  // With this many newer versions, more of them make no difference to any rule.
  uint32_t most_kept() const { return most_kept_; }

 private:
  int64_t After(int64_t time, uint32_t days) const;

  catalogpb::Setting setting_;  // only the enabled rules
  int64_t day_;
  uint32_t most_kept_ = 0;
};

// For the answer to a client. It reads nothing if the bucket has no rules.
std::optional<catalogpb::Expiry> ExpiryOf(CatalogRecords& records, const catalogpb::Bucket& bucket,
                                          std::string_view key,
                                          const catalogpb::ObjectRecord& record);

bool IsPassDue(const catalogpb::Bucket& bucket, int64_t now);
// The bucket's `quiet_until` once this page is applied.
int64_t QuietAfter(const catalogpb::Bucket& bucket, const catalogpb::Expire& page);
// Fills `page` from where the pass has got to.
BegunList ListExpired(mvcc::Store& store, CatalogRecords& records, const catalogpb::Bucket& bucket,
                      const catalogpb::FindExpired& find, catalogpb::Expire* page);

}  // namespace cairn::objects
