#include "src/objects/catalog/commands.h"

#include <algorithm>
#include <string_view>

#include "src/base/checksum.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/locks.h"
#include "src/objects/catalog/policy.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/restore.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

using catalogpb::Write;

std::string Encoded(command::Kind kind, const google::protobuf::MessageLite& body) {
  std::string command(1, static_cast<char>(kind));
  CHECK(body.AppendToString(&command), "a message is below 2 GiB");
  return command;
}

bool IsName(std::string_view name) { return !name.empty() && name.size() <= kMaxNameBytes; }
bool IsKey(std::string_view key) { return !key.empty() && key.size() <= kMaxKeyBytes; }

template <class Op>
bool HasShortHashes(const Op& op) {
  return op.etag().size() <= kMaxNameBytes && op.checksum().value().size() <= kMaxNameBytes;
}

bool AreHeaders(const google::protobuf::RepeatedPtrField<catalogpb::Header>& headers) {
  size_t bytes = 0;
  for (const catalogpb::Header& header : headers) {
    if (header.name().empty()) return false;
    bytes += header.name().size() + header.value().size();
  }
  return bytes <= kMaxHeaderBytes;
}

bool AreRanges(const catalogpb::Body& body) {
  return std::ranges::all_of(body.shared(), [](const catalogpb::Range& range) {
    const uint64_t bytes = range.list().bytes();
    return range.list().count() > 0 && bytes <= kMaxObjectBytes && range.length() > 0 &&
           range.length() <= bytes && range.offset() <= bytes - range.length();
  });
}

bool IsBody(const catalogpb::Body& body, size_t max_data) {
  const uint64_t slices = SlicesOf(body);
  return body.data().size() <= max_data && AreRanges(body) &&
         (body.has_draft() ? slices == 0 : slices < kMaxBatchWeight);
}

bool IsStage(const catalogpb::Body& body) {
  const size_t items =
      static_cast<size_t>(body.slices_size()) + static_cast<size_t>(body.shared_size());
  return body.has_draft() && body.data().empty() && items > 0 && items <= kSlicesAtOnce &&
         AreRanges(body);
}

bool IsPut(const catalogpb::Put& put) {
  // Copying a range may fail halfway, and an object's list cannot be shortened again.
  const bool appends = put.has_append_at() || put.has_record();
  if (appends && (put.body().has_draft() || !put.body().shared().empty())) return false;
  const catalogpb::Record& record = put.record();
  if (record.producer().size() > kMaxNameBytes ||
      record.producer().empty() != (record.sequence() == 0) ||
      (put.has_append_at() && put.has_record())) {
    return false;
  }
  return IsBody(put.body(), put.append_at() == 0 && !put.has_record() ? kMaxInlineBytes : 0) &&
         HasShortHashes(put) && AreHeaders(put.headers()) && AreHeaders(put.tags());
}

bool IsExpire(const catalogpb::Expire& expire) {
  return expire.day() > 0 && expire.day() <= kDayMillis &&
         expire.targets_size() <= kMaxDeleteTargets && expire.next().size() <= 3 * kMaxKeyBytes;
}

bool IsComplete(const catalogpb::Complete& complete) {
  const auto& checksums = complete.part_checksums().values();
  return (checksums.empty() || checksums.size() == complete.sizes_size()) &&
         std::ranges::all_of(checksums, IsName) && !complete.sizes().empty() &&
         static_cast<uint32_t>(complete.sizes_size()) <= kMaxParts &&
         std::ranges::all_of(complete.sizes(), [](uint64_t n) { return n <= kMaxObjectBytes; }) &&
         IsBody(complete.body(), 0) && HasShortHashes(complete) && IsName(complete.digest());
}

bool IsAccessKey(const catalogpb::AccessKey& key) {
  return IsName(key.id()) && IsName(key.secret()) && IsName(key.name()) && IsName(key.account()) &&
         key.grants_size() <= kMaxGrants &&
         std::ranges::all_of(key.grants(), [](const catalogpb::Grant& grant) {
           return IsName(grant.bucket()) && grant.prefix().size() <= kMaxKeyBytes;
         });
}

bool IsSetting(const catalogpb::Setting& setting) {
  return catalogpb::Setting::Kind_IsValid(setting.kind()) &&
         setting.ByteSizeLong() <= kMaxSettingBytes;
}

bool IsExtendedSetting(const catalogpb::Setting& setting) {
  return std::ranges::any_of(setting.lifecycle(), [](const catalogpb::LifecycleRule& rule) {
    return rule.all_versions() || rule.marker_days() != 0 ||
           (rule.kept_versions() != 0 && rule.noncurrent_days() == 0);
  });
}

bool IsImport(const Write& write) {
  const catalogpb::Origin& origin = write.origin();
  return IsKey(write.caller().import_source()) && origin.time() >= 0 &&
         origin.time() < int64_t{1} << 60 && origin.etag().size() <= kMaxNameBytes &&
         origin.version().size() <= kMaxNameBytes && !write.put().has_append_at() &&
         !write.put().has_record() && !write.complete().has_part_checksums();
}

bool IsRestoredPiece(const catalogpb::Restore::Piece& piece) {
  constexpr int64_t kMostNumber = int64_t{1} << 60;
  const catalogpb::ObjectRecord& record = piece.record();
  const catalogpb::Object& object = record.object();
  if (record.has_list() || record.newer() != 0 || record.older() != 0) return false;
  if (object.delete_marker() && (object.size() > 0 || piece.lost())) return false;
  if (piece.lost() && piece.length() > 0) return false;
  return IsKey(record.key()) && object.id() > 0 && object.id() < kMostNumber &&
         object.modified() >= 0 && object.modified() < kMostNumber &&
         object.size() <= kMaxObjectBytes &&
         record.data().size() <= std::min<uint64_t>(object.size(), kMaxInlineBytes) &&
         object.parts() == static_cast<uint32_t>(record.part_sizes_size()) &&
         object.parts() <= kMaxParts && HasShortHashes(object) && AreHeaders(record.headers()) &&
         AreHeaders(record.tags());
}

bool IsRestore(const catalogpb::Restore& step) {
  if (step.id() == 0) return false;
  if (step.has_create()) {
    const catalogpb::Bucket& bucket = step.create();
    return step.pieces().empty() && !step.ends() && IsName(bucket.account()) &&
           catalogpb::Versioning_IsValid(bucket.versioning()) &&
           bucket.restore().backup().size() <= kMaxKeyBytes &&
           std::ranges::all_of(step.settings(), IsSetting);
  }
  uint64_t given = 0, taken = 0;
  for (const pb::Slice& slice : step.body().slices()) given += slice.length();
  for (const catalogpb::Restore::Piece& piece : step.pieces()) taken += piece.length();
  return given == taken && SlicesOf(step.body()) <= kSlicesAtOnce &&
         step.pieces_size() <= kMaxRestoredPieces &&
         std::ranges::all_of(step.pieces(), IsRestoredPiece);
}

}  // namespace

std::string EncodeBatch(const catalogpb::Batch& batch) { return Encoded(kCatalogBatch, batch); }

bool IsBatch(std::string_view command) {
  return !command.empty() && static_cast<command::Kind>(command.front()) == kCatalogBatch;
}

// Of two values for one field, protobuf takes the later.
void SetBatchTime(int64_t time, int64_t reached, std::string* command) {
  catalogpb::Batch later;
  later.set_time(time);
  later.set_reached(reached);
  CHECK(later.AppendToString(command), "a message is below 2 GiB");
}

void SetStrictRights(std::string* command) {
  catalogpb::Batch later;
  later.set_strict_rights(true);
  CHECK(later.AppendToString(command), "a message is below 2 GiB");
}

bool HasExpiry(std::string_view command) {
  catalogpb::Batch batch;
  return ParseRecord(command.substr(1), &batch) &&
         std::ranges::any_of(batch.writes(), &Write::has_expire);
}

std::string EncodeSweep(int64_t time) {
  catalogpb::Sweep sweep;
  sweep.set_time(time);
  return Encoded(kCatalogSweep, sweep);
}

uint64_t SerialOfSecret(std::string_view secret) { return Checksum(secret) | uint64_t{1} << 63; }

const catalogpb::Body* BodyOf(const Write& write) {
  if (write.has_put()) return &write.put().body();
  if (write.has_put_part()) return &write.put_part().body();
  if (write.has_complete()) return &write.complete().body();
  return nullptr;
}

bool AddsData(const Write& write) {
  return BodyOf(write) != nullptr || write.has_create_upload() || write.has_stage() ||
         !write.set_tags().tags().empty() || write.restore().has_create() ||
         !write.restore().pieces().empty();
}

bool HasExtendedRules(const Write& write) {
  return IsExtendedSetting(write.set_setting()) ||
         std::ranges::any_of(write.set_policy().statements(),
                             &catalogpb::Policy::Statement::extended);
}

uint64_t SlicesOf(const catalogpb::Body& body) {
  auto slices = static_cast<uint64_t>(body.slices_size());
  for (const catalogpb::Range& range : body.shared()) slices += range.list().count();
  return slices;
}

size_t WeightOf(const Write& write) {
  if (write.has_stage()) return kSlicesAtOnce;
  if (write.events().has_trim()) return kTrimmedAtOnce;
  if (write.has_restore()) return kMaxBatchWeight;
  const catalogpb::Body* body = BodyOf(write);
  const uint64_t items = body != nullptr
                             ? SlicesOf(*body)
                             : static_cast<uint64_t>(write.delete_objects().targets_size() +
                                                     write.expire().targets_size());
  return std::min<uint64_t>(1 + items, kMaxBatchWeight);
}

bool IsWellFormed(const Write& write) {
  const bool imports = write.has_origin() || !write.caller().import_source().empty();
  if (!IsLock(write.lock()) || (imports && !IsImport(write))) return false;
  const bool names_object = IsName(write.bucket()) && IsKey(write.key());
  switch (write.op_case()) {
    case Write::kAddAccessKey:
      return IsAccessKey(write.add_access_key());
    case Write::kRemoveAccessKey:
      return IsName(write.remove_access_key());
    case Write::kExtended:
      return HasExtendedRules(write.extended());
    case Write::kSetAccessBlock:
    case Write::kRemoveAccessBlock:
    case Write::kSetOwnership:
    case Write::kSetQuota:
    case Write::kCreateBucket:
    case Write::kDeleteBucket:
      return IsName(write.bucket());
    case Write::kExpire:
      return IsName(write.bucket()) && IsExpire(write.expire());
    case Write::kSetVersioning:
      return IsName(write.bucket()) && (write.set_versioning() == catalogpb::ENABLED ||
                                        write.set_versioning() == catalogpb::SUSPENDED);
    case Write::kSetSetting:
      return IsName(write.bucket()) && IsSetting(write.set_setting());
    case Write::kSetPolicy:
      return IsName(write.bucket()) && write.set_policy().ByteSizeLong() <= kMaxSettingBytes;
    case Write::kSetLockRule:
      return IsName(write.bucket()) && IsLockRule(write.set_lock_rule());
    case Write::kSetLock:
      return names_object && write.lock().has_mode() != write.lock().has_legal_hold();
    case Write::kSetTags:
      return names_object && AreHeaders(write.set_tags().tags());
    case Write::kPut:
      return names_object && IsPut(write.put());
    case Write::kDeleteObjects:
      return IsName(write.bucket()) && write.delete_objects().targets_size() <= kMaxDeleteTargets;
    case Write::kCreateUpload:
      return names_object && write.create_upload().checksum().value().empty() &&
             AreHeaders(write.create_upload().headers()) &&
             AreHeaders(write.create_upload().tags());
    case Write::kPutPart:
      return names_object && write.put_part().number() >= 1 &&
             write.put_part().number() <= kMaxParts && IsBody(write.put_part().body(), 0) &&
             HasShortHashes(write.put_part());
    case Write::kComplete:
      return names_object && IsComplete(write.complete());
    case Write::kAbortUpload:
      return names_object;
    case Write::kEvents:
      return IsEventChange(write);
    case Write::kStage:
      return IsStage(write.stage());
    case Write::kRestore:
      return IsName(write.bucket()) && IsRestore(write.restore());
    case Write::OP_NOT_SET:
      break;
  }
  return false;
}

}  // namespace cairn::objects
