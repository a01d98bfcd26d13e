#include "src/services/s3/wiring/restore_command.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/restore.h"
#include "src/services/s3/wiring/saved_bucket.h"

namespace cairn::s3 {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

constexpr size_t kStepBytes = 1 << 20;
constexpr env::Duration kStepTimeout = env::seconds(30);
constexpr env::Duration kBetweenStepAttempts = env::milliseconds(250);
constexpr env::Duration kBetweenProgressLines = env::seconds(5);

// Sends the steps of one bucket.
class RestoreSteps {
 public:
  RestoreSteps(RootClient& cluster, env::posix::Loop& loop, std::string name)
      : cluster_(cluster), loop_(loop), name_(std::move(name)) {}

  // Reads the bucket, and goes on after its last step. Its id is 0 if it does not exist.
  Result<catalogpb::Bucket> Find() {
    catalogpb::Read read;
    read.set_list_buckets(true);
    const auto reply = cluster_.Ask(objects::calls::kRead, read);
    if (!reply.ok()) return reply.status();
    const auto found = std::ranges::find(reply->buckets(), name_, &catalogpb::Bucket::name);
    if (found == reply->buckets().end()) return catalogpb::Bucket();
    last_ = found->restore().step();
    return *found;
  }

  // Aborted: somebody else was first.
  Status Send(catalogpb::Restore step) {
    step.set_id(loop_.random().Next() | 1);
    step.set_after(std::exchange(last_, step.id()));
    catalogpb::Write write;
    *write.mutable_restore() = std::move(step);
    return Submit(objects::calls::kRestore, std::move(write));
  }

  // An Allow stays behind, because it may have been revoked since the backup.
  Status SendDenials(const SavedBucket& saved) {
    catalogpb::Read read;
    read.set_list_access_keys(true);
    const auto keys = cluster_.Ask(objects::calls::kRead, read);
    if (!keys.ok()) return keys.status();
    const Result<catalogpb::Policy> denials = saved.DenialsFor(name_, *keys);
    if (!denials.ok() || denials->statements().empty()) return denials.status();
    catalogpb::Write write;
    *write.mutable_set_policy() = *denials;
    return Submit(objects::calls::kWrite, std::move(write));
  }

 private:
  Status Submit(const frontend::Call<catalogpb::Write, catalogpb::WriteReply>& call,
                catalogpb::Write write) {
    write.set_bucket(name_);
    const env::Time until = loop_.NowExact() + timeout_;
    while (true) {
      const auto reply = cluster_.Ask(call, write);
      const Status status = reply.ok() ? StatusOf(reply->outcome()) : reply.status();
      if (status.ok()) timeout_ = kStepTimeout;
      if (status.code() != StatusCode::kUnavailable || loop_.NowExact() >= until) return status;
      loop_.RunTurn(kBetweenStepAttempts);
    }
  }

  static Status StatusOf(catalogpb::Outcome outcome) {
    switch (outcome) {
      case catalogpb::OK:
        return OkStatus();
      case catalogpb::ALREADY_EXISTS:
      case catalogpb::NO_SUCH_BUCKET:
      case catalogpb::CHANGED:
        return {StatusCode::kAborted, "another command has taken the bucket over"};
      case catalogpb::SESSION_ENDED:
        return {StatusCode::kUnavailable, "the member has lost touch with the cluster"};
      case catalogpb::NO_SPACE:
        return {StatusCode::kResourceExhausted, "the store `files` is full; see `cairn status`"};
      default:
        return {StatusCode::kFailedPrecondition,
                "it is refused: " + catalogpb::Outcome_Name(outcome)};
    }
  }

  RootClient& cluster_;
  env::posix::Loop& loop_;
  const std::string name_;
  uint64_t last_ = 0;
  // Short at first, when an error most likely means a wrong endpoint.
  env::Duration timeout_ = env::seconds(3);
};

// Small objects lie side by side, so one read serves many.
class SavedBytes {
 public:
  explicit SavedBytes(frontend::SavedCluster& backup) : backup_(backup) {}

  Result<std::string> Read(const objects::Slice& slice) {
    const uint32_t skipped = slice.offset % kWindowBytes, begin = slice.offset - skipped;
    if (slice.length > std::min(kWindowBytes / 4, kWindowBytes - skipped))
      return backup_.Read(slice);
    if (windows_.size() > kMostWindows) windows_.clear();
    const auto [window, is_new] = windows_.try_emplace({slice.extent, begin});
    if (is_new) {
      Result<std::string> all = backup_.Read({slice.extent, begin, kWindowBytes});
      if (all.ok()) window->second = *std::move(all);
    }
    if (window->second.empty()) return backup_.Read(slice);
    return window->second.substr(skipped, slice.length);
  }

 private:
  static constexpr uint32_t kWindowBytes = 32 * objects::kBlockDataBytes;
  static constexpr size_t kMostWindows = 512;

  frontend::SavedCluster& backup_;
  // Empty: some of its bytes cannot be read, most likely because they were freed.
  std::map<std::pair<objects::ExtentId, uint32_t>, std::string> windows_;
};

// The last step of a killed command may still be on its way.
Status TakeOver(absl::FunctionRef<Status()> attempt) {
  Status status = attempt();
  for (int left = 3; left > 0 && status.code() == StatusCode::kAborted; --left) status = attempt();
  return status;
}

Status BucketExists(const std::string& name) {
  return {StatusCode::kAlreadyExists,
          "the bucket " + Quoted(name) + " exists already; choose another name"};
}

class BucketRestore {
 public:
  BucketRestore(RestoreSteps& steps, env::Executor& clock, frontend::SavedCluster& backup,
                const SavedBucket& saved)
      : steps_(steps), clock_(clock), backup_(backup), saved_(saved) {}

  // Makes the bucket, or takes it over from an earlier run.
  Status Begin(const std::string& account) {
    return TakeOver([&] { return TryToBegin(account); });
  }

  Status Finish(bool may_open) {
    const auto add = [this](catalogpb::ObjectRecord record) { return Add(std::move(record)); };
    if (Status s = saved_.Versions(add); !s.ok()) return s;
    step_.set_ends(may_open && lost() == 0);  // a mirror would take the holes for deletions
    return Flush();
  }

  uint64_t lost() const { return begun_.lost() + lost_; }

 private:
  using Piece = catalogpb::Restore::Piece;

  Status TryToBegin(const std::string& account) {
    const Result<catalogpb::Bucket> found = steps_.Find();
    if (!found.ok()) return found.status();
    begun_ = found->restore();
    catalogpb::Restore step;
    if (found->id() == 0) {
      catalogpb::Bucket& bucket = *step.mutable_create() = saved_.bucket();
      bucket.set_account(account);
      bucket.mutable_restore()->set_source(saved_.hash());
      bucket.mutable_restore()->set_backup(backup_.name().substr(0, objects::kMaxKeyBytes));
      step.mutable_settings()->Add(saved_.settings().begin(), saved_.settings().end());
    } else if (!begun_.running()) {
      return BucketExists(found->name());
    } else if (begun_.source() != saved_.hash() || found->account() != account) {
      return {StatusCode::kFailedPrecondition,
              "the bucket " + Quoted(found->name()) +
                  " has a part of another restore, from the backup " + Quoted(begun_.backup()) +
                  "; finish that with the same backup and flags, or choose another name"};
    }
    return steps_.Send(std::move(step));
  }

  Status Add(catalogpb::ObjectRecord record) {
    const objects::pb::SliceList list = record.list();
    const auto order = record.key() == begun_.key() ? record.object().id() <=> begun_.id()
                                                    : record.key() <=> begun_.key();
    // Of the list's bytes, an earlier run has sent these.
    uint64_t sent =
        std::is_gt(order) ? 0 : list.bytes() - (std::is_eq(order) ? begun_.lacking() : 0);
    ++versions_;
    bytes_ += record.data().size() + sent;
    if (std::is_lteq(order) && sent == list.bytes()) return OkStatus();

    if (Status s = BeginPiece(std::move(record)); !s.ok()) return s;
    const Status copied = saved_.Slices(list, [&](objects::Slice slice) {
      const auto skipped = static_cast<uint32_t>(std::min<uint64_t>(sent, slice.length));
      sent -= skipped;
      return Copy({slice.extent, slice.offset + skipped, slice.length - skipped});
    });
    if (copied.code() != StatusCode::kDataLoss) return copied;
    data().resize(data().size() - piece().length());
    piece().clear_length();
    piece().set_lost(true);
    ++lost_;
    const catalogpb::Object& object = piece().record().object();
    frontend::Complain("left out " +
                           std::string(object.superseded() != 0 ? "an older version of " : "") +
                           Quoted(piece().record().key()) + ": " + copied.message(),
                       0);
    return OkStatus();
  }

  Status BeginPiece(catalogpb::ObjectRecord record) {
    Result<catalogpb::PartChecksums> checksums = saved_.PartChecksums(record.object());
    if (!checksums.ok()) return checksums.status();
    Piece first;
    if (!checksums->values().empty()) *first.mutable_part_checksums() = *std::move(checksums);
    record.clear_list();
    record.clear_newer();
    record.clear_older();
    *first.mutable_record() = std::move(record);
    const size_t bytes = first.ByteSizeLong();
    const bool full = step_.pieces_size() == objects::kMaxRestoredPieces || bytes > Room();
    if (Status s = full ? Flush() : OkStatus(); !s.ok()) return s;
    record_bytes_ += bytes;
    *step_.add_pieces() = std::move(first);
    return OkStatus();
  }

  Status Copy(objects::Slice rest) {
    while (rest.length > 0) {
      if (Room() == 0) {
        catalogpb::ObjectRecord same = piece().record();
        if (Status s = Flush(); !s.ok()) return s;
        *step_.add_pieces()->mutable_record() = std::move(same);
      }
      const auto length = static_cast<uint32_t>(std::min<size_t>(rest.length, Room()));
      const Result<std::string> bytes = source_.Read({rest.extent, rest.offset, length});
      if (!bytes.ok()) return bytes.status();
      data() += *bytes;
      piece().set_length(piece().length() + length);
      rest.offset += length;
      rest.length -= length;
      bytes_ += length;
    }
    return OkStatus();
  }

  Status Flush() {
    if (clock_.NowExact() >= next_line_) {
      next_line_ = clock_.NowExact() + kBetweenProgressLines;
      const catalogpb::Bucket& all = saved_.bucket();
      frontend::Complain(monitor::Grouped(versions_) + " of " +
                             monitor::Grouped(all.objects() + all.versions()) + " objects, " +
                             monitor::Size(bytes_) + " of " + monitor::Size(all.bytes()),
                         0);
    }
    record_bytes_ = 0;
    const Status sent = steps_.Send(std::exchange(step_, {}));
    // DataLoss is kept for the backup's bytes.
    return sent.ok() ? sent : Status(StatusCode::kAborted, sent.message());
  }

  Piece& piece() { return *step_.mutable_pieces()->rbegin(); }
  std::string& data() { return *step_.mutable_body()->mutable_data(); }
  size_t Room() { return kStepBytes - std::min(kStepBytes, record_bytes_ + data().size()); }

  RestoreSteps& steps_;
  env::Executor& clock_;
  frontend::SavedCluster& backup_;
  SavedBytes source_{backup_};
  const SavedBucket& saved_;
  catalogpb::RestoreState begun_;  // where this run has begun
  catalogpb::Restore step_;        // the next one
  size_t record_bytes_ = 0;        // in it
  uint64_t versions_ = 0, bytes_ = 0, lost_ = 0;
  env::Time next_line_ = clock_.NowExact() + kBetweenProgressLines;
};

Status CheckSavedBucket(const catalogpb::Bucket& bucket, const std::string& prefix) {
  if (bucket.restore().running()) {
    return {StatusCode::kFailedPrecondition,
            Quoted(bucket.name()) + " was being restored when this backup was made; take another"};
  }
  if (prefix.empty() || bucket.objects() + bucket.versions() > 0) return OkStatus();
  return {StatusCode::kNotFound,
          "in this backup, no key of " + Quoted(bucket.name()) + " begins with " + Quoted(prefix)};
}

std::string RestoreSummary(const SavedBucket& saved) {
  const catalogpb::Bucket& all = saved.bucket();
  std::string text = monitor::Counted(all.objects(), "object", "objects") + ", ";
  if (all.versions() > 0)
    text += monitor::Counted(all.versions(), "other version", "other versions") + ", ";
  return text + monitor::Size(all.bytes());
}

}  // namespace

Printed RestoreBucket(RootClient& cluster, const Invocation& call) {
  const std::string &name = call.operands[0], prefix = call.Get("prefix");
  env::posix::RealEnv real;
  RestoreSteps steps(cluster, real.loop(), name);
  // Reading the backup may take long.
  const Result<catalogpb::Bucket> present = steps.Find();
  if (!present.ok()) return present.status();
  if (present->id() != 0 && !present->restore().running()) return BucketExists(name);
  const auto backup = call.open_backup();
  if (!backup.ok()) return backup.status();
  const auto saved =
      SavedBucket::Load(**backup, call.Has("from-bucket") ? call.Get("from-bucket") : name, prefix,
                        real.env().files, call.Variable("TMPDIR"));
  if (!saved.ok()) return saved.status();
  if (Status s = CheckSavedBucket(saved->bucket(), prefix); !s.ok()) return s;

  const std::string account = call.Has("account") ? call.Get("account") : saved->bucket().account();
  BucketRestore restore(steps, real.loop(), **backup, *saved);
  if (Status s = restore.Begin(account); !s.ok()) return s;
  (*backup)->NoteBegun();
  const Status guarded = steps.SendDenials(*saved);
  if (Status s = restore.Finish(/*may_open=*/guarded.ok()); !s.ok()) {
    return Status(
        StatusCode::kAborted,
        s.message() + ". While `cairn bucket ls` says restoring, run this again to go on");
  }
  for (const catalogpb::Setting& setting : saved->settings()) {
    if (std::ranges::any_of(setting.lifecycle(), &catalogpb::LifecycleRule::enabled))
      frontend::Say(
          "The lifecycle rules are disabled, so that they delete nothing that came back.");
  }
  if (!guarded.ok()) {
    return Status(StatusCode::kFailedPrecondition,
                  "the bucket stays locked, because its policy's Deny statements cannot be set: " +
                      guarded.message() +
                      ". Finish any upgrade and run this again, or run `cairn bucket unlock " +
                      name + "` and set a policy");
  }
  if (saved->bucket().has_policy())
    frontend::Say(
        "The bucket keeps only its policy's Deny statements, because permissions may have "
        "changed.");
  const std::string made = "made the bucket " + name + " in the account " + Quoted(account);
  if (restore.lost() == 0) return made + ": " + RestoreSummary(*saved) + "\n";
  return Status(StatusCode::kDataLoss,
                made + ", but without " + monitor::Counted(restore.lost(), "object", "objects") +
                    " whose bytes are gone. To use it all the same, run `cairn bucket unlock " +
                    name + "`");
}

Printed UnlockBucket(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  const Status agreed = client::ConfirmAlways(
      call, "Give up the restore of " + name + ", and keep the objects restored so far?");
  if (!agreed.ok()) return agreed;
  env::posix::RealEnv real;
  RestoreSteps steps(cluster, real.loop(), name);
  catalogpb::RestoreState state;
  const Status ended = TakeOver([&]() -> Status {
    const Result<catalogpb::Bucket> bucket = steps.Find();
    if (!bucket.ok()) return bucket.status();
    state = bucket->restore();
    catalogpb::Restore last;
    last.set_ends(true);
    if (state.running()) return steps.Send(last);
    return {StatusCode::kNotFound,
            "no bucket " + Quoted(name) + " is being restored; see `cairn bucket ls`"};
  });
  if (!ended.ok()) return ended;
  return "unlocked " + name + ". The restore ended at the key " + Quoted(state.key()) +
         ", which may show an older version. Later keys are missing, and so are " +
         monitor::Grouped(state.lost()) + " lost objects.\n";
}

}  // namespace cairn::s3
