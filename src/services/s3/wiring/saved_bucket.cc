#include "src/services/s3/wiring/saved_bucket.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <optional>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/removed_users.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/slices.h"
#include "src/objects/node/store_kind.h"
#include "src/store/auth/signed_on.h"

namespace cairn::s3 {
namespace {

namespace catalog_keys = objects::catalog_keys;

Status BadSavedRecord() {
  return {StatusCode::kInternal, "a record of the backup is missing or wrong; try another backup"};
}

// Whether `key` is of the same kind as `example`, whose last `bytes` are its own.
bool IsLike(std::string_view key, std::string_view example, size_t bytes) {
  return key.starts_with(example.substr(0, example.size() - bytes));
}

// The part before the first slash matches the old name. A star in it can also match a part of a key,
// and only a star at its end does that alike under every name.
Status RenameResource(const std::string& name, std::string* pattern) {
  const std::string head = pattern->substr(0, pattern->find('/'));
  if (!head.ends_with('*') && head.find('*') != std::string::npos) {
    return {StatusCode::kFailedPrecondition,
            "the resource " + Quoted(*pattern) + " cannot be renamed"};
  }
  pattern->replace(0, head.size(), head.ends_with('*') ? name + "*" : name);
  return OkStatus();
}

}  // namespace

Result<SavedBucket> SavedBucket::Load(frontend::SavedCluster& backup, const std::string& name,
                                      const std::string& prefix, env::FileSystem& files,
                                      const std::string& folder) {
  Result<archive::Reader> reader = backup.Open(std::string(objects::kStoreName));
  if (!reader.ok()) return reader.status();
  SavedBucket saved;
  std::vector<std::string> names;
  // Buckets sort before all that they need.
  const std::string buckets = catalog_keys::Bucket(""), access_keys = catalog_keys::AccessKey("");
  const auto keep = [&](std::string_view key, std::string_view value) {
    if (key.starts_with(access_keys)) {
      catalogpb::AccessKey found;
      if (objects::ParseRecord(value, &found)) saved.users_.emplace(found.user(), found.user_id());
      return false;
    }
    if (!key.starts_with(buckets)) return saved.bucket_.id() != 0 && saved.Keep(key, value, prefix);
    if (names.emplace_back(key.substr(buckets.size())) != name) return false;
    saved.sound_ = objects::ParseRecord(value, &saved.bucket_);
    saved.bucket_.clear_objects();
    saved.bucket_.clear_versions();
    saved.bucket_.clear_bytes();
    return false;
  };
  auto records = archive::SavedRecords::Load(*reader, files, folder, keep);
  if (!records.ok()) return records.status();
  if (!saved.sound_) return BadSavedRecord();
  saved.records_ = *std::move(records);
  if (saved.bucket_.id() != 0) return saved;
  return Status(StatusCode::kNotFound,
                "the backup has no bucket " + Quoted(name) +
                    (names.empty() ? ""
                                   : "; it has " + monitor::Printable(monitor::Listed(names)) +
                                         "; give one as --from-bucket"));
}

bool SavedBucket::Keep(std::string_view key, std::string_view value, const std::string& prefix) {
  const uint64_t id = bucket_.id();
  if (key == catalog_keys::Policy(id)) return true;
  if (!key.starts_with(catalog_keys::Contents(id)))
    return IsLike(key, objects::LedgerKey::Page(0, 0).view(), sizeof(uint64_t) + sizeof(uint32_t));
  if (IsLike(key, catalog_keys::Setting(id, 0), 1))
    sound_ &= objects::ParseRecord(value, &settings_.emplace_back());
  if (key.starts_with(catalog_keys::Object(id, prefix))) {
    bucket_.set_objects(bucket_.objects() + 1);
  } else if (key.starts_with(catalog_keys::Versions(id, prefix))) {
    bucket_.set_versions(bucket_.versions() + 1);
  } else {
    return key.starts_with(catalog_keys::History(id, prefix)) ||
           IsLike(key, catalog_keys::PartChecksums(id, 0), sizeof(uint64_t));
  }
  catalogpb::ObjectRecord record;
  sound_ &= objects::ParseRecord(value, &record);
  bucket_.set_bytes(bucket_.bytes() + record.object().size());
  hash_ = Checksum(key, value, hash_);
  return true;
}

Status SavedBucket::Read(std::string_view key, google::protobuf::MessageLite* record) const {
  const Result<std::optional<std::string>> value = records_.Get(key);
  if (!value.ok()) return value.status();
  return *value && objects::ParseRecord(**value, record) ? OkStatus() : BadSavedRecord();
}

Status SavedBucket::Versions(VisitVersion visit) const {
  const std::string latest = catalog_keys::Object(bucket_.id(), ""),
                    histories = catalog_keys::History(bucket_.id(), "");
  Status status;
  // Visits the histories up to a key, or all that are left.
  std::optional<std::string> next = "";
  const auto catch_up = [&](std::optional<std::string_view> last) {
    if (!next || (last && *next > *last)) return;
    const std::string from = histories + *std::exchange(next, std::nullopt);
    const auto one = [&](std::string_view key, std::string_view) {
      key.remove_prefix(histories.size());
      if (last && key > *last) next = key;
      if (!next) status = OlderVersions(key, visit);
      return !next && status.ok();
    };
    if (Status s = records_.Scan(histories, one, from); !s.ok()) status = s;
  };
  const Status scanned = records_.Scan(latest, [&](std::string_view key, std::string_view value) {
    key.remove_prefix(latest.size());
    catch_up(key);
    catalogpb::ObjectRecord record;
    objects::ParseRecord(value, &record);  // Keep has checked it
    record.set_key(std::string(key));
    if (status.ok()) status = visit(std::move(record));
    return status.ok();
  });
  if (scanned.ok() && status.ok()) catch_up(std::nullopt);
  return scanned.ok() ? status : scanned;
}

Status SavedBucket::OlderVersions(std::string_view key, VisitVersion visit) const {
  std::string all = catalog_keys::Version(bucket_.id(), key, 0);
  all.resize(all.size() - sizeof(uint64_t));
  uint64_t id = 0;
  Status status = records_.Scan(all, [&](std::string_view version, std::string_view) {
    id = ~NumberInKey(version, all.size());
    return true;
  });
  while (status.ok() && id != 0) {
    catalogpb::ObjectRecord record;
    status = Read(catalog_keys::Version(bucket_.id(), key, id), &record);
    id = record.newer();
    if (status.ok()) status = visit(std::move(record));
  }
  return status;
}

Status SavedBucket::Slices(const objects::pb::SliceList& list,
                           absl::FunctionRef<Status(objects::Slice)> visit) const {
  objects::pb::SlicePage page;
  *page.mutable_slices() = list.slices();
  for (uint32_t number = 0, seen = 0;; ++number) {
    for (const objects::pb::Slice& slice : page.slices()) {
      if (Status s = visit(objects::SliceOf(slice)); !s.ok()) return s;
      ++seen;
    }
    if (seen >= list.count()) return OkStatus();
    if (Status s = Read(objects::LedgerKey::Page(list.id(), number).view(), &page); !s.ok())
      return s;
  }
}

Result<catalogpb::PartChecksums> SavedBucket::PartChecksums(const catalogpb::Object& object) const {
  catalogpb::PartChecksums checksums;
  if (object.parts() == 0) return checksums;
  const auto value = records_.Get(catalog_keys::PartChecksums(bucket_.id(), object.id()));
  if (!value.ok()) return value.status();
  if (*value && !objects::ParseRecord(**value, &checksums)) return BadSavedRecord();
  return checksums;
}

// It does not parse the text as a policy, because today's reader may refuse a stored statement.
Result<catalogpb::Policy> SavedBucket::DenialsFor(const std::string& name,
                                                  const catalogpb::ReadReply& present) const {
  catalogpb::Policy saved, denials;
  if (!bucket_.has_policy()) return denials;
  if (Status s = Read(catalog_keys::Policy(bucket_.id()), &saved); !s.ok()) return s;
  boost::system::error_code failure;
  boost::json::value document = boost::json::parse(saved.text(), failure);
  if (!document.is_object()) return BadSavedRecord();
  boost::json::value& list = document.get_object()["Statement"];
  boost::json::array texts = list.is_array() ? list.get_array() : boost::json::array(1, list);
  if (std::ssize(texts) != saved.statements_size()) return BadSavedRecord();
  boost::json::array& kept = list.emplace_array();
  size_t next = 0;
  for (catalogpb::Policy::Statement& statement : *saved.mutable_statements()) {
    boost::json::object* const text = texts[next++].if_object();
    if (text == nullptr) return BadSavedRecord();
    if (!statement.deny()) continue;
    boost::json::array& resources =
        (*text)[statement.not_resource() ? "NotResource" : "Resource"].emplace_array();
    for (std::string& pattern : *statement.mutable_resources()) {
      if (Status s = name == bucket_.name() ? OkStatus() : RenameResource(name, &pattern); !s.ok())
        return s;
      resources.emplace_back(boost::json::string("arn:aws:s3:::" + pattern));
    }
    kept.emplace_back(*text);
    *denials.add_statements() = statement;
  }
  denials.set_text(boost::json::serialize(document));

  // A name may have passed to another user since the backup. A provider says who its users are.
  objects::UserNames gone;
  for (const catalogpb::Policy::Statement& statement : denials.statements()) {
    for (const std::string& user : statement.users()) {
      if (user.find(auth::kProviderSeparator) == user.npos) gone.insert(user);
    }
  }
  for (const catalogpb::AccessKey& key : present.access_keys()) {
    if (users_.contains({key.user(), key.user_id()})) gone.erase(key.user());
  }
  objects::MarkRemovedUsers(gone, &denials);
  return denials;
}

}  // namespace cairn::s3
