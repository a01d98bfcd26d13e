#include "src/objects/catalog/versions.h"

#include <algorithm>
#include <string>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/objects/catalog/bodies.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/records.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

uint64_t ImportedVersionOf(std::string_view text) { return Checksum(text) | kImportedBit; }

void KeyVersions::SetOrigin(const catalogpb::Origin& origin) {
  origin_ = &origin;
  now_ = origin.time();
  if (versioned())
    versioning_ = origin.version().empty() ? catalogpb::SUSPENDED : catalogpb::ENABLED;
}

void KeyVersions::Publish(catalogpb::ObjectRecord* present, catalogpb::ObjectRecord& record) {
  LoadHistory();
  MakeWay(present);
  catalogpb::Object& object = *record.mutable_object();
  object.set_size(record.data().size() + record.list().bytes());
  object.set_encrypted(IsEncrypted(ledger_, record.data(), record.list()));
  Stamp(object);
  if (origin_ == nullptr) {
    ApplyLockRule(bucket_.lock(), &object);
  } else {
    object.set_etag(origin_->etag());
    // A large object travels in parts, even if it had none.
    if (!object.etag().ends_with("-" + std::to_string(record.part_sizes_size())))
      record.clear_part_sizes();
  }
  object.set_parts(static_cast<uint32_t>(record.part_sizes_size()));
  records_.Put(catalog_keys::Object(bucket_.id(), key_), record);
  bucket_.set_objects(bucket_.objects() + 1);
  bucket_.set_bytes(bucket_.bytes() + object.size());
  SaveHistory();
}

catalogpb::Object KeyVersions::Delete(catalogpb::ObjectRecord* present) {
  LoadHistory();
  MakeWay(present);
  if (present != nullptr) records_.Delete(catalog_keys::Object(bucket_.id(), key_));
  if (!versioned()) return {};
  catalogpb::ObjectRecord marker;
  catalogpb::Object& object = *marker.mutable_object();
  object.set_id(records_.NewId());
  Stamp(object);
  object.set_delete_marker(true);
  Link(marker);
  SaveHistory();
  return object;
}

bool KeyVersions::Remove(const catalogpb::ObjectRecord& version, Unlock unlock) {
  if (!IsFilling(bucket_) && Protects(version.object().lock(), unlock)) return false;
  LoadHistory();
  Free(version);
  if (version.key().empty()) {
    records_.Delete(catalog_keys::Object(bucket_.id(), key_));
    bucket_.set_objects(bucket_.objects() - 1);
  } else {
    Unlink(version);
  }
  if (version.object().superseded() == 0 && !MUTATION("objects-version-not-promoted")) Promote();
  SaveHistory();
  return true;
}

void KeyVersions::Restore(catalogpb::ObjectRecord* present, catalogpb::ObjectRecord& record) {
  LoadHistory();
  versioning_ = catalogpb::ENABLED;
  MakeWay(present);
  IndexImported(record.object());
  if (record.object().delete_marker()) {
    if (present != nullptr) records_.Delete(catalog_keys::Object(bucket_.id(), key_));
    Link(record);
  } else {
    records_.Put(catalog_keys::Object(bucket_.id(), key_), record);
    bucket_.set_objects(bucket_.objects() + 1);
    bucket_.set_bytes(bucket_.bytes() + record.object().size());
  }
  SaveHistory();
}

void KeyVersions::Stamp(catalogpb::Object& object) {
  object.set_modified(now_);
  object.set_has_version(versioning_ == catalogpb::ENABLED);
  if (origin_ == nullptr) return;
  object.set_imported_version(origin_->version());
  IndexImported(object);
}

void KeyVersions::IndexImported(const catalogpb::Object& object) {
  if (object.imported_version().empty()) return;
  catalogpb::Object index;
  index.set_id(object.id());
  records_.Put(catalog_keys::ImportedVersion(bucket_.id(), key_, VersionOf(object)), index);
}

// A new latest version is coming.
void KeyVersions::MakeWay(catalogpb::ObjectRecord* present) {
  const int64_t superseded = std::max<int64_t>(now_, 1);
  if (present != nullptr) {
    bucket_.set_objects(bucket_.objects() - 1);
    if (present->object().has_version() || versioning_ == catalogpb::ENABLED) {
      if (MUTATION("objects-version-loses-bytes")) Free(*present);
      present->mutable_object()->set_superseded(superseded);
      Link(*present);
    } else {
      Free(*present);
    }
  } else if (history_.newest() != 0) {
    catalogpb::ObjectRecord marker = Load(history_.newest());
    marker.mutable_object()->set_superseded(superseded);
    Save(marker);
  }
  if (versioning_ == catalogpb::SUSPENDED && history_.null_version() != 0) {
    const catalogpb::ObjectRecord replaced = Load(history_.null_version());
    Free(replaced);
    Unlink(replaced);
  }
}

void KeyVersions::Promote() {
  if (history_.newest() == 0) return;
  catalogpb::ObjectRecord next = Load(history_.newest());
  next.mutable_object()->clear_superseded();
  if (next.object().delete_marker()) return Save(next);
  PROBE("s3", "an older version becomes the object again");
  Unlink(next);
  next.clear_key();
  next.clear_older();
  records_.Put(catalog_keys::Object(bucket_.id(), key_), next);
  bucket_.set_objects(bucket_.objects() + 1);
}

void KeyVersions::Free(const catalogpb::ObjectRecord& record) {
  if (record.list().count() > 0) ledger_.Drop(record.list());
  if (record.object().parts() > 0) {
    records_.Delete(catalog_keys::PartChecksums(bucket_.id(), record.object().id()));
  }
  if (!record.object().imported_version().empty()) {
    records_.Delete(catalog_keys::ImportedVersion(bucket_.id(), key_, VersionOf(record.object())));
  }
  bucket_.set_bytes(bucket_.bytes() - record.object().size());
}

// It is newer than all others.
void KeyVersions::Link(catalogpb::ObjectRecord& record) {
  const uint64_t id = record.object().id();
  if (history_.newest() != 0) {
    catalogpb::ObjectRecord older = Load(history_.newest());
    older.set_newer(id);
    Save(older);
  }
  record.set_key(std::string(key_));
  record.set_older(history_.newest());
  Save(record);
  history_.set_newest(id);
  if (!record.object().has_version()) history_.set_null_version(id);
  bucket_.set_versions(bucket_.versions() + 1);
}

void KeyVersions::Unlink(const catalogpb::ObjectRecord& record) {
  if (record.older() != 0) {
    catalogpb::ObjectRecord older = Load(record.older());
    older.set_newer(record.newer());
    Save(older);
  }
  if (record.newer() != 0) {
    catalogpb::ObjectRecord newer = Load(record.newer());
    newer.set_older(record.older());
    Save(newer);
  } else {
    history_.set_newest(record.older());
  }
  if (!record.object().has_version()) history_.clear_null_version();
  records_.Delete(catalog_keys::Version(bucket_.id(), key_, record.object().id()));
  bucket_.set_versions(bucket_.versions() - 1);
}

catalogpb::ObjectRecord KeyVersions::Load(uint64_t id) {
  catalogpb::ObjectRecord record;
  if (!records_.Find(catalog_keys::Version(bucket_.id(), key_, id), &record)) {
    records_.Note(DamagedCatalog());
  }
  return record;
}

void KeyVersions::Save(const catalogpb::ObjectRecord& record) {
  records_.Put(catalog_keys::Version(bucket_.id(), key_, record.object().id()), record);
}

void KeyVersions::LoadHistory() {
  if (versioned()) records_.Find(catalog_keys::History(bucket_.id(), key_), &history_);
}

void KeyVersions::SaveHistory() {
  if (!versioned()) return;
  const std::string key = catalog_keys::History(bucket_.id(), key_);
  history_.newest() != 0 ? records_.Put(key, history_) : records_.Delete(key);
}

}  // namespace cairn::objects
