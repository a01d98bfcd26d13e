#include "src/objects/catalog/restore.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/bodies.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/versions.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {
namespace {

class RestoreStep {
 public:
  RestoreStep(CatalogRecords& records, Ledger& ledger, catalogpb::Restore& step)
      : records_(records), ledger_(ledger), step_(step) {}

  catalogpb::Outcome Apply(const std::string& name, SessionId session, int64_t now) {
    const bool exists = records_.FindBucket(name, &bucket_);
    if (bucket_.restore().step() == step_.id()) return catalogpb::OK;
    if (step_.has_create()) return exists ? catalogpb::ALREADY_EXISTS : Create(name, now);
    if (!exists) return catalogpb::NO_SUCH_BUCKET;
    catalogpb::RestoreState& state = *bucket_.mutable_restore();
    if (!state.running() || state.step() != step_.after()) return catalogpb::CHANGED;
    catalogpb::RestoreState trial = state;
    for (const Piece& piece : step_.pieces()) {
      if (!Advance(piece, &trial)) return catalogpb::MALFORMED;
    }
    for (const pb::Slice& slice : step_.body().slices()) slices_.push_back(SliceOf(slice));
    if (!slices_.empty() && !ledger_.MayName(session, slices_).ok())
      return catalogpb::SESSION_ENDED;

    for (const Piece& piece : step_.pieces()) {
      const bool continues = state.lacking() > 0;
      Advance(piece, &state);
      if (!continues) Begin(piece);
      if (continues && !piece.lost()) Extend(piece.length());
      if (piece.lost()) GiveUp(/*hides_older=*/piece.record().object().superseded() == 0);
    }
    if (step_.ends()) End();
    state.set_step(step_.id());
    records_.SaveBucket(bucket_);
    return catalogpb::OK;
  }

 private:
  using Piece = catalogpb::Restore::Piece;

  catalogpb::Outcome Create(const std::string& name, int64_t now) {
    catalogpb::State& all = records_.state();
    if (all.buckets() >= kMaxBuckets) return catalogpb::TOO_MANY_BUCKETS;
    all.set_buckets(all.buckets() + 1);
    const catalogpb::Bucket& saved = step_.create();
    bucket_.set_id(records_.NewId());
    bucket_.set_name(name);
    bucket_.set_created(now);
    bucket_.set_account(saved.account());
    bucket_.set_quota(saved.quota());
    bucket_.set_versioning(saved.versioning());
    if (saved.has_lock()) *bucket_.mutable_lock() = saved.lock();
    if (saved.has_access_block()) *bucket_.mutable_access_block() = saved.access_block();
    bucket_.set_ownership(saved.ownership());
    catalogpb::RestoreState& state = *bucket_.mutable_restore();
    state.set_running(true);
    state.set_source(saved.restore().source());
    state.set_backup(saved.restore().backup());
    state.set_step(step_.id());
    records_.SaveBucket(bucket_);
    for (catalogpb::Setting& setting : *step_.mutable_settings()) {
      if (setting.encrypted() && !ledger_.is_encrypted()) continue;
      // Objects keep their times, so a rule could delete them at once.
      for (catalogpb::LifecycleRule& rule : *setting.mutable_lifecycle()) rule.set_enabled(false);
      records_.Put(catalog_keys::Setting(bucket_.id(), setting.kind()), setting);
    }
    return catalogpb::OK;
  }

  // False: the piece cannot come next.
  bool Advance(const Piece& piece, catalogpb::RestoreState* state) const {
    const catalogpb::ObjectRecord& record = piece.record();
    const catalogpb::Object& object = record.object();
    const bool same_key = record.key() == state->key();
    if (state->lacking() > 0) {
      if (!same_key || object.id() != state->id()) return false;
    } else {
      if (same_key ? object.id() <= state->id() : record.key() < state->key()) return false;
      if (bucket_.versioning() == catalogpb::UNVERSIONED &&
          (same_key || object.has_version() || object.delete_marker())) {
        return false;
      }
      state->set_key(record.key());
      state->set_id(object.id());
      state->set_lacking(object.size() - record.data().size());
    }
    if (piece.length() > state->lacking()) return false;
    state->set_lacking(piece.lost() ? 0 : state->lacking() - piece.length());
    if (piece.lost()) state->set_lost(state->lost() + 1);
    return true;
  }

  void Begin(const Piece& piece) {
    catalogpb::ObjectRecord record = piece.record();
    const uint64_t id = record.object().id();
    // Later versions must get higher ids.
    records_.state().set_last_id(std::max(records_.state().last_id(), id));
    if (piece.has_part_checksums())
      records_.Put(catalog_keys::PartChecksums(bucket_.id(), id), piece.part_checksums());
    record.clear_key();
    record.mutable_object()->clear_superseded();
    TakeBytes(piece.length(), &record);
    Add(record);
  }

  void Extend(uint32_t length) {
    catalogpb::ObjectRecord record = Latest();
    TakeBytes(length, &record);
    records_.Put(ObjectKey(), record);
    bucket_.set_bytes(bucket_.bytes() + length);
  }

  // With `hides_older`, a delete marker keeps an older version from passing for the object.
  void GiveUp(bool hides_older) {
    const catalogpb::ObjectRecord record = Latest();
    KeyVersions(records_, ledger_, bucket_, bucket_.restore().key(), 0).Remove(record, {});
    catalogpb::ObjectRecord older, marker;
    if (!hides_older || !records_.Find(ObjectKey(), &older)) return;
    catalogpb::Object& object = *marker.mutable_object();
    object.set_id(record.object().id());
    object.set_modified(record.object().modified());
    object.set_has_version(record.object().has_version());
    object.set_delete_marker(true);
    Add(marker);
  }

  void End() {
    catalogpb::RestoreState& state = *bucket_.mutable_restore();
    if (state.lacking() > 0) GiveUp(/*hides_older=*/true);
    state.Clear();
  }

  void Add(catalogpb::ObjectRecord& record) {
    catalogpb::ObjectRecord present;
    const bool exists = records_.Find(ObjectKey(), &present);
    KeyVersions(records_, ledger_, bucket_, bucket_.restore().key(), record.object().modified())
        .Restore(exists ? &present : nullptr, record);
  }

  void TakeBytes(uint32_t length, catalogpb::ObjectRecord* record) {
    while (length > 0) {
      Slice& rest = slices_[next_slice_];
      const Slice taken{rest.extent, rest.offset, std::min(length, rest.length)};
      ledger_.Add({&taken, 1}, record->mutable_list());
      length -= taken.length;
      rest.offset += taken.length;
      rest.length -= taken.length;
      if (rest.length == 0) ++next_slice_;
    }
    record->mutable_object()->set_size(record->data().size() + record->list().bytes());
    record->mutable_object()->set_encrypted(!record->object().delete_marker() &&
                                            IsEncrypted(ledger_, record->data(), record->list()));
  }

  std::string ObjectKey() const {
    return catalog_keys::Object(bucket_.id(), bucket_.restore().key());
  }

  catalogpb::ObjectRecord Latest() {
    catalogpb::ObjectRecord record;
    if (!records_.Find(ObjectKey(), &record)) records_.Note(DamagedCatalog());
    return record;
  }

  CatalogRecords& records_;
  Ledger& ledger_;
  catalogpb::Restore& step_;
  catalogpb::Bucket bucket_;
  std::vector<Slice> slices_;
  size_t next_slice_ = 0;
};

}  // namespace

catalogpb::Outcome ApplyRestore(CatalogRecords& records, Ledger& ledger, SessionId session,
                                int64_t now, catalogpb::Write& write) {
  return RestoreStep(records, ledger, *write.mutable_restore()).Apply(write.bucket(), session, now);
}

}  // namespace cairn::objects
