#include "src/services/etcd/backup/database.h"

#include <optional>
#include <utility>

#include "src/services/etcd/backup/records.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/records.h"
#include "src/store/auth/signed_on.h"

namespace cairn::etcd::backup {
namespace {

using mvcc::SortedFiles;

// For the versions that are not sorted yet.
constexpr size_t kSortBytes = 32 << 20;
// Laying out one record takes about as long as reading this many bytes.
constexpr size_t kRecordCost = 128;

// The few records that the store keeps in memory, as the files have them.
struct Settings {
  auth::State auth;
  std::vector<Record> users, roles, alarms;
};

Result<Settings> ReadSettings(SortedFiles& files) {
  Settings settings;
  const auto cursor = files.NewCursor(mvcc::Family::kSystem);
  for (cursor->Seek({&mvcc::kSystemRecordPrefix, 1}); cursor->Valid(); cursor->Next()) {
    std::string_view key = cursor->key();
    if (key[0] != mvcc::kSystemRecordPrefix) break;
    key.remove_prefix(1);
    const std::string_view record = cursor->value();
    if (key == auth::kStateKey) {
      settings.auth = auth::DecodeState(record);
    } else if (key.starts_with(auth::kUserPrefix)) {
      auth::User user = auth::DecodeUser(record);
      // etcd's format has no place for its end, so it would stay for good.
      if (!auth::SignOnSecret(&user).empty()) continue;
      settings.users.push_back(
          Encode(User{std::string(key.substr(auth::kUserPrefix.size())),
                      std::move(user.password_hash), user.no_password, std::move(user.roles)}));
    } else if (key.starts_with(auth::kRolePrefix)) {
      settings.roles.push_back(Encode(Role{std::string(key.substr(auth::kRolePrefix.size())),
                                           auth::DecodeRole(record).permissions}));
    } else if (key.starts_with(alarm::kRecordPrefix)) {
      settings.alarms.push_back(Encode(alarm::DecodeRecord(key, record)));
    }
  }
  if (Status s = cursor->status(); !s.ok()) return s;
  return settings;
}

// etcd has no record of a compaction before the first one.
std::vector<Record> Compactions(int64_t compacted) {
  if (compacted == 0) return {};
  const std::string revision = EncodeRevision({compacted, 0});
  return {{std::string(kScheduledCompaction), revision},
          {std::string(kFinishedCompaction), revision}};
}

}  // namespace

Database::Pass::Pass(std::vector<Bucket> buckets, bolt::Writer writer)
    : buckets_(std::move(buckets)), writer_(std::move(writer)) {
  writer_.BeginBucket(buckets_.front().name);
}

Result<bool> Database::Pass::Step() {
  if (current_ == buckets_.size()) return false;
  BucketRecords& records = *buckets_[current_].records;
  const Result<bool> more = records.Next();
  if (!more.ok()) return more.status();
  if (*more) {
    writer_.Add(records.key(), records.value());
  } else if (++current_ < buckets_.size()) {
    writer_.BeginBucket(buckets_[current_].name);
  }
  return true;
}

Database::Database(std::unique_ptr<SortedFiles> state, env::FileSystem& files, std::string folder,
                   const std::atomic<bool>& stop)
    : state_(std::move(state)), stop_(stop), versions_(files, std::move(folder), kSortBytes) {}

Result<std::unique_ptr<Database>> Database::Open(std::unique_ptr<SortedFiles> state,
                                                 env::FileSystem& files, std::string folder,
                                                 const std::atomic<bool>& stop) {
  std::unique_ptr<Database> database(
      new Database(std::move(state), files, std::move(folder), stop));
  const auto point = mvcc::ReadDurablePoint(*database->state_);
  if (!point.ok()) return point.status();
  database->point_ = point->value_or(mvcc::DurablePoint());
  database->lister_ =
      std::make_unique<VersionLister>(*database->state_, database->point_.compacted_revision);
  return database;
}

Result<bool> Database::Plan(size_t bytes) {
  if (Status s = lister_ != nullptr ? List(bytes) : LayOut(bytes); !s.ok()) return s;
  return pass_ == nullptr;
}

Status Database::List(size_t bytes) {
  const Result<bool> more = lister_->Step(bytes, &versions_);
  if (!more.ok() || *more) return more.status();
  lister_.reset();
  if (Status s = versions_.Finish(); !s.ok()) return s;
  auto sizes = Buckets(VersionSizes(versions_));
  if (!sizes.ok()) return sizes.status();
  layout_ = std::make_unique<Pass>(*std::move(sizes), bolt::Writer());
  return OkStatus();
}

Status Database::LayOut(size_t bytes) {
  for (size_t done = 0;; done += kRecordCost) {
    if (done >= bytes) return OkStatus();
    const Result<bool> more = layout_->Step();
    if (!more.ok()) return more.status();
    if (!*more) break;
  }
  extent_ = layout_->writer().Finish();
  layout_.reset();
  auto buckets = Buckets(VersionRecords(versions_, *state_, stop_));
  if (!buckets.ok()) return buckets.status();
  pass_ = std::make_unique<Pass>(*std::move(buckets), bolt::Writer(extent_));
  return OkStatus();
}

Result<std::vector<Database::Bucket>> Database::Buckets(std::unique_ptr<BucketRecords> versions) {
  Result<Settings> settings = ReadSettings(*state_);
  if (!settings.ok()) return settings.status();
  std::vector<Bucket> buckets;
  buckets.push_back({kAlarmBucket, ListedRecords(std::move(settings->alarms))});
  buckets.push_back(
      {kAuthBucket,
       ListedRecords({{std::string(kAuthEnabled), EncodeFlag(settings->auth.enabled)},
                      {std::string(kAuthRevision), EncodeNumber(settings->auth.revision)}})});
  buckets.push_back({kRolesBucket, ListedRecords(std::move(settings->roles))});
  buckets.push_back({kUsersBucket, ListedRecords(std::move(settings->users))});
  buckets.push_back({kMetaBucket, ListedRecords(Compactions(point_.compacted_revision))});
  for (const std::string_view name : {kClusterBucket, kMembersBucket, kRemovedMembersBucket}) {
    buckets.push_back({name, ListedRecords({})});
  }
  buckets.push_back({kLeaseBucket, LeaseRecords(*state_)});
  buckets.push_back({kKeyBucket, std::move(versions)});
  return buckets;
}

Result<std::string> Database::Read(size_t least) {
  if (pass_ == nullptr) return std::string();
  bolt::Writer& writer = pass_->writer();
  while (writer.pending_bytes() < least) {
    const Result<bool> more = pass_->Step();
    if (!more.ok()) return more.status();
    if (*more) continue;
    const bool as_planned = writer.Finish() == extent_;
    std::string last = writer.TakePages();
    pass_.reset();
    if (!as_planned) return Status(StatusCode::kInternal, "the backup did not end as planned");
    return last;
  }
  return writer.TakePages();
}

}  // namespace cairn::etcd::backup
