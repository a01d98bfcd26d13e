// KeyVersions: makes and ends the versions of one key, inside an entry.
//
// The latest version is the key's object, unless it is a delete marker. So reads and lists of objects
// know nothing of versions. All others have records of their own, which are linked by age. So no
// change looks at more than a few of them, however many there are.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/locks.h"

namespace cairn::objects {

class CatalogRecords;
class Ledger;

// An imported version goes by a hash of its text. No id has this bit.
inline constexpr uint64_t kImportedBit = uint64_t{1} << 63;
uint64_t ImportedVersionOf(std::string_view text);

inline uint64_t VersionOf(const catalogpb::Object& object) {
  if (!object.imported_version().empty()) return ImportedVersionOf(object.imported_version());
  return object.has_version() ? object.id() : 0;
}

// Whether it stays, as an older version, when it is replaced or deleted.
inline bool Survives(const catalogpb::Object& object, const catalogpb::Bucket& bucket) {
  return object.has_version() || bucket.versioning() == catalogpb::ENABLED;
}

// Make one for each change. `present` is the key's object, or null; it is used up.
class KeyVersions {
 public:
  // It changes the sums in `bucket`, which the caller saves.
  KeyVersions(CatalogRecords& records, Ledger& ledger, catalogpb::Bucket& bucket,
              std::string_view key, int64_t now)
      : records_(records), ledger_(ledger), bucket_(bucket), key_(key), now_(now) {}

  // What Publish or Delete makes is a version of another store. `origin` outlives this.
  void SetOrigin(const catalogpb::Origin& origin);
  // `record` becomes the key's object. It has its id and hashes, and gets size, time and version.
  void Publish(catalogpb::ObjectRecord* present, catalogpb::ObjectRecord& record);
  // Afterwards the key has no object. Returns the delete marker, if the bucket makes one.
  catalogpb::Object Delete(catalogpb::ObjectRecord* present);
  // Ends the object, an older version or a marker for good. If it was the latest, the next one is.
  // False: a lock protects it, and nothing has changed.
  bool Remove(const catalogpb::ObjectRecord& version, Unlock unlock);
  // A saved object or marker becomes the latest version as it is, and all others stay.
  void Restore(catalogpb::ObjectRecord* present, catalogpb::ObjectRecord& record);

 private:
  bool versioned() const { return bucket_.versioning() != catalogpb::UNVERSIONED; }
  void MakeWay(catalogpb::ObjectRecord* present);
  void Stamp(catalogpb::Object& object);
  void IndexImported(const catalogpb::Object& object);
  void Promote();
  void Free(const catalogpb::ObjectRecord& record);
  void Link(catalogpb::ObjectRecord& record);
  void Unlink(const catalogpb::ObjectRecord& record);
  catalogpb::ObjectRecord Load(uint64_t id);
  void Save(const catalogpb::ObjectRecord& record);
  void LoadHistory();
  void SaveHistory();

  CatalogRecords& records_;
  Ledger& ledger_;
  catalogpb::Bucket& bucket_;
  const std::string_view key_;
  int64_t now_;
  catalogpb::Versioning versioning_ = bucket_.versioning();  // for this change
  const catalogpb::Origin* origin_ = nullptr;
  catalogpb::History history_;
};

}  // namespace cairn::objects
