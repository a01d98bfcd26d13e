#include "src/program/admin/backup_readings.h"

#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/log.h"
#include "src/cluster/archive/state.h"
#include "src/env/lanes.h"
#include "src/services/sharding/state/conversion.h"

namespace cairn::admin {
namespace {

using cairnpb::BackupPiece;

constexpr env::Duration kReadingTick = env::milliseconds(250);
// A reading keeps files from being removed. But its client may be waiting for a slow pipe.
constexpr env::Duration kLongestSilence = env::seconds(300);
// After this time it makes room for a new reading, if that is needed.
constexpr env::Duration kLongestSilenceInTheWay = env::seconds(5);

class SavedState final : public etcd::backup::Content {
 public:
  SavedState(std::unique_ptr<mvcc::SortedFiles> files, archive::StateSaver::SaveRecord save)
      : files_(std::move(files)), saver_(*files_, std::move(save)) {}
  Result<std::string> Next() override { return saver_.Next(); }

 private:
  const std::unique_ptr<mvcc::SortedFiles> files_;
  archive::StateSaver saver_;
};

}  // namespace

BackupPiece BackupPieceOf(BackupPiece::Outcome outcome, std::string data) {
  BackupPiece piece;
  piece.set_outcome(outcome);
  piece.set_data(std::move(data));
  return piece;
}

BackupReadings::BackupReadings(env::Executor& executor, member::Host& host, Kinds kinds,
                               env::Duration patience)
    : executor_(executor),
      host_(host),
      kinds_(std::move(kinds)),
      patience_(patience),
      life_(executor.random().Next()) {
  host_.AddObserver(this);
}

BackupReadings::~BackupReadings() {
  executor_.Cancel(tick_);
  host_.RemoveObserver(this);
}

void BackupReadings::Read(const cairnpb::BackupReadRequest& request, Answer answer) {
  const uint64_t id = request.reading();
  if (request.number() == 0 && !readings_.contains(id)) {
    const Status begun = Begin(request);
    if (!begun.ok()) return answer(BackupPieceOf(BackupPiece::FAILED, begun.message()));
  }
  const auto found = readings_.find(id);
  if (found == readings_.end()) {
    return answer(BackupPieceOf(BackupPiece::FAILED,
                                "it has dropped this backup after a restart, a move or a pause"));
  }
  Reading& reading = found->second;
  reading.asked = executor_.Now();
  if (reading.given > 0 && request.number() == reading.given - 1) return answer(reading.latest);
  if (request.number() != reading.given)
    return answer(BackupPieceOf(BackupPiece::FAILED, "pieces must be read in order"));
  if (Answer before = std::exchange(reading.waiting, std::move(answer)))
    before(BackupPieceOf(BackupPiece::PENDING));
  Give(id);
}

Status BackupReadings::Begin(const cairnpb::BackupReadRequest& request) {
  const uint64_t id = request.reading();
  const GroupId group_id(request.group());
  member::GroupMember* const group = host_.Find(group_id);
  if (group == nullptr || group->replica().leader() == kNobody) host_.Hurry(group_id);
  if (group == nullptr) return {StatusCode::kUnavailable, "its copy is not open"};
  if (!group->serves())
    return {StatusCode::kUnavailable, "its replica is damaged, is moving or has not caught up"};
  auto backups = backups_.find(group_id);
  if (backups == backups_.end()) {
    backups =
        backups_.try_emplace(group_id, group->env().executor, group->store(), SourceOf(*group))
            .first;
  }
  auto backup = backups->second.Begin();
  if (!backup.ok()) {
    DropSilent(kLongestSilenceInTheWay, group_id);
    return backup.status();
  }
  if (readings_.empty()) {
    executor_.Cancel(tick_);
    tick_ = executor_.Schedule(executor_.Now() + kReadingTick, [this] { Tick(); });
  }
  readings_[id].group = group_id;
  readings_[id].backup = *backup;
  const auto on_fresh = [this, id, own = *backup, unless = request.unless()](
                            const Status& fresh, const member::AfterSave& after = {}) {
    // It may have been dropped, and even begun again.
    const auto found = readings_.find(id);
    if (found == readings_.end() || found->second.backup.lock() != own.lock())
      return ProposeAfterSave(after);
    found->second.after = after;
    if (fresh.ok()) return OnFresh(id, unless);
    OnReady(id, BackupPieceOf(BackupPiece::FAILED,
                              "no leader confirms that its replica is recent: " + fresh.message()));
  };
  const env::Time deadline = executor_.Now() + patience_;
  if (const auto& before_save = kinds_.at(group->kind()).before_save;
      before_save && !request.held()) {
    before_save(*group, deadline, env::OnMain(lifetime_.Guard(on_fresh)));
  } else {
    group->replica().ReadIndex(deadline, lifetime_.Guard(on_fresh));
  }
  return OkStatus();
}

// The saved state may be later than its stamp. Then the store has passed that stamp for good.
void BackupReadings::OnFresh(uint64_t id, const std::string& unless) {
  Reading& reading = readings_.at(id);
  member::GroupMember& group = *host_.Find(reading.group);
  if (group.kind() != placement::kShardedKind)  // its data is in other groups
    reading.stamp = codec::Encode(life_, reading.group, group.store().applied().index);
  if (unless.empty() || unless != reading.stamp) return Prepare(id);
  OnReady(id, BackupPieceOf(BackupPiece::UNCHANGED));
}

etcd::backup::Source BackupReadings::SourceOf(member::GroupMember& group) const {
  auto content = [save = kinds_.at(group.kind()).save](std::unique_ptr<mvcc::SortedFiles> files) {
    return std::make_unique<SavedState>(std::move(files), save);
  };
  return {.files = &group.env().files,
          .folder = group.ScratchFolder("archive"),
          .open = group.files_kind().open_to_read,
          .content = content,
          .gather = &group.gather()};
}

void BackupReadings::Prepare(uint64_t id) {
  const Reading& reading = readings_.at(id);
  const auto on_piece = [this, id, group = reading.group](Result<etcd::backup::Piece> piece) {
    if (piece.ok()) {
      const auto outcome = piece->bytes.empty() ? BackupPiece::END : BackupPiece::PIECE;
      return OnReady(id, BackupPieceOf(outcome, std::move(piece->bytes)));
    }
    member::GroupMember& copy = *host_.Find(group);
    log::Error("a backup has failed", {{"store", copy.name()}, {"error", piece.status()}});
    if (piece.status().code() == StatusCode::kDataLoss) copy.CheckStore();
    OnReady(id, BackupPieceOf(BackupPiece::FAILED, piece.status().message()));
  };
  reading.backup.lock()->Next(env::OnMain(on_piece));
}

void BackupReadings::ProposeAfterSave(const member::AfterSave& after) {
  member::GroupMember* const group = after.command.empty() ? nullptr : host_.Find(after.group);
  if (group == nullptr) return;
  group->replica().Propose(after.command, executor_.Now() + patience_,
                           [](const Result<std::string>&) {});
}

void BackupReadings::OnReady(uint64_t id, BackupPiece piece) {
  ProposeAfterSave(std::exchange(readings_.at(id).after, {}));
  // The state is fixed by now. That of a shard would not be the plain store that was asked for.
  member::GroupMember* const group = host_.Find(readings_.at(id).group);
  if (readings_.at(id).given == 0 && group != nullptr &&
      group->store().System(sharding::kShardRecord))
    piece = BackupPieceOf(BackupPiece::FAILED, "the store has just become sharded; try again");
  piece.set_stamp(readings_.at(id).stamp);
  readings_.at(id).ready = std::move(piece);
  Give(id);
}

void BackupReadings::Give(uint64_t id) {
  Reading& reading = readings_.at(id);
  if (!reading.ready || !reading.waiting) return;
  reading.latest = *std::exchange(reading.ready, std::nullopt);
  ++reading.given;
  std::exchange(reading.waiting, nullptr)(reading.latest);
  reading.latest.outcome() == BackupPiece::PIECE ? Prepare(id) : Drop(id);
}

// The answers tell clients that this member lives.
void BackupReadings::Tick() {
  for (auto& [id, reading] : readings_) {
    if (!reading.waiting) continue;
    const std::string progress = std::to_string(reading.backup.lock()->gathered_bytes());
    std::exchange(reading.waiting, nullptr)(BackupPieceOf(BackupPiece::PENDING, progress));
  }
  DropSilent(kLongestSilence, std::nullopt);
  if (!readings_.empty())
    tick_ = executor_.Schedule(executor_.Now() + kReadingTick, [this] { Tick(); });
}

void BackupReadings::DropSilent(env::Duration silence, std::optional<GroupId> only) {
  std::vector<uint64_t> silent;
  for (const auto& [id, reading] : readings_) {
    if (reading.group == only.value_or(reading.group) && executor_.Now() - reading.asked > silence)
      silent.push_back(id);
  }
  for (const uint64_t id : silent) Drop(id);
}

void BackupReadings::Drop(uint64_t id) {
  auto dropped = readings_.extract(id);
  Reading& reading = dropped.mapped();
  reading.backup.lock()->End();
  if (reading.waiting) reading.waiting(BackupPieceOf(BackupPiece::PENDING));
}

// The group removes the folders of its readings when it opens again.
void BackupReadings::OnClosing(member::GroupMember& group) {
  for (auto& [id, reading] : readings_) {
    if (reading.group == group.id() && reading.waiting)
      reading.waiting(BackupPieceOf(BackupPiece::FAILED, "its copy has closed"));
  }
  std::erase_if(readings_, [&](const auto& each) { return each.second.group == group.id(); });
  if (backups_.erase(group.id()) > 0) ++life_;  // a repair may give it another state
}

}  // namespace cairn::admin
