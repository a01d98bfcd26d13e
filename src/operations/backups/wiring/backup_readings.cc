#include "src/operations/backups/wiring/backup_readings.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/log.h"
#include "src/cluster/archive/state.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/chained_gathering.h"
#include "src/cluster/member/store_handle.h"
#include "src/services/sharding/state/conversion.h"

namespace cairn::backup {
namespace {

using cairnpb::BackupPiece;

constexpr env::Duration kReadingTick = env::milliseconds(250);
// A reading keeps files from being removed. But its client may be waiting for a slow pipe.
constexpr env::Duration kLongestSilence = env::seconds(300);
// After this time it makes room for a new reading, if that is needed.
constexpr env::Duration kLongestSilenceInTheWay = env::seconds(5);

}  // namespace

struct BackupReadings::Saving {
  std::optional<mvcc::Moment> since;  // no value: the whole store
  BackupPiece::Scope scope = BackupPiece::WHOLE;
  archive::SavedPoint point;  // set with the first piece
  member::Gather gather;
  uint64_t leases = 0;  // as in member::ChainedGathering; it travels behind the stamp

  void GatherWith(const member::Gather& plain, bool chained) {
    gather = plain;
    if (!plain || !chained) return;
    gather = [this, plain](const std::string& folder, int64_t revision,
                           std::function<void(const Status&)> done) {
      std::unique_ptr<member::Gathering> gathering = plain(folder, revision, std::move(done));
      dynamic_cast<member::ChainedGathering&>(*gathering).Chain(&leases);
      return gathering;
    };
  }
};

class BackupReadings::SavedState final : public etcd::backup::Content {
 public:
  SavedState(std::unique_ptr<mvcc::SortedFiles> files, archive::StateSaver::SaveRecord save,
             std::shared_ptr<Saving> saving)
      : files_(std::move(files)), saver_(*files_, std::move(save)), saving_(std::move(saving)) {}

  Result<std::string> Next() override {
    if (std::exchange(begun_, true)) return saver_.Next();
    if (saving_->scope == BackupPiece::CHANGES_AND_RECORDS) saver_.KeepTombstones();
    if (const std::optional<mvcc::Moment> since = saving_->since) {
      const Result<bool> covered = mvcc::JournalCovers(*files_, *since);
      if (!covered.ok()) return covered.status();
      if (*covered) saver_.SaveOnlyChanges(*since);
      if (*covered) saving_->scope = BackupPiece::CHANGES;
    }
    Result<std::string> piece = saver_.Next();
    saving_->point = saver_.point();
    return piece;
  }

 private:
  const std::unique_ptr<mvcc::SortedFiles> files_;
  archive::StateSaver saver_;
  const std::shared_ptr<Saving> saving_;
  bool begun_ = false;
};

BackupPiece BackupPieceOf(BackupPiece::Outcome outcome, std::string data) {
  BackupPiece piece;
  piece.set_outcome(outcome);
  piece.set_data(std::move(data));
  return piece;
}

BackupReadings::BackupReadings(member::HostView& host, Kinds kinds, env::Duration timeout,
                               SendMark send_mark)
    : executor_(host.executor()),
      host_(host),
      kinds_(std::move(kinds)),
      timeout_(timeout),
      send_mark_(std::move(send_mark)),
      life_(executor_.random().Next()) {
  host_.AddObserver(this);
}

BackupReadings::~BackupReadings() { host_.RemoveObserver(this); }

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
  member::StoreCopy* const group = host_.Find(group_id);
  if (group == nullptr || group->replica().leader() == kNobody) host_.Prioritize(group_id);
  if (group == nullptr) return {StatusCode::kUnavailable, "its copy is not open"};
  if (!group->serves())
    return {StatusCode::kUnavailable, "its replica is damaged, is moving or has not caught up"};
  const auto saving = std::make_shared<Saving>();
  const auto backups =
      backups_.try_emplace(group_id, group->env().executor, group->store(), etcd::backup::Source())
          .first;
  auto backup = backups->second.Begin(SourceOf(member::GroupMember::Of(*group), saving));
  if (!backup.ok()) {
    DropSilent(kLongestSilenceInTheWay, group_id);
    return backup.status();
  }
  if (readings_.empty()) tick_.Every(kReadingTick, [this] { Tick(); });
  readings_[id].group = group_id;
  readings_[id].backup = *backup;
  readings_[id].saving = saving;
  const auto on_fresh = [this, id, own = *backup, request](const Status& fresh,
                                                           const member::AfterSave& after = {}) {
    // It may have been dropped, and even begun again.
    const auto found = readings_.find(id);
    if (found == readings_.end() || found->second.backup.lock() != own.lock())
      return ProposeAfterSave(after);
    found->second.after = after;
    if (fresh.ok()) return OnFresh(request);
    OnReady(id, BackupPieceOf(BackupPiece::FAILED,
                              "no leader confirms that its replica is recent: " + fresh.message()));
  };
  const env::Time deadline = executor_.Now() + timeout_;
  if (const auto& before_save = kinds_.at(group->kind()).before_save;
      before_save && !request.held()) {
    before_save(host_, *group, deadline, lifetime_.Guard(on_fresh));
  } else {
    group->replica().ReadIndex(deadline, lifetime_.Guard(on_fresh));
  }
  return OkStatus();
}

void BackupReadings::OnFresh(const cairnpb::BackupReadRequest& request) {
  const uint64_t id = request.reading();
  Reading& reading = readings_.at(id);
  member::StoreCopy& group = *host_.Find(reading.group);
  mvcc::Store& store = group.store();
  const bool sharded = group.kind() == placement::kShardedKind;  // its data is in other groups
  archive::Stamp& stamp = reading.stamp;
  if (!codec::Decode(request.unless(), stamp, reading.saving->leases) ||
      stamp.group != reading.group.value)
    stamp = {};
  const bool same_cluster = stamp.identity != 0 && stamp.identity == host_.identity();
  const bool marked = same_cluster && store.HasMark(stamp.mark);
  if (!sharded && (marked || stamp.life == life_) &&
      stamp.moment.index == store.applied().index.value)
    return OnReady(id, BackupPieceOf(BackupPiece::UNCHANGED));

  const uint64_t files_bytes = sharded ? 0 : store.stats().files_bytes;
  if (request.changes() && same_cluster && stamp.mark != 0 && !stamp.WantsNewBase(files_bytes)) {
    if (!marked) {  // it was away during the last backup, so the client should ask another replica
      reading.saving->scope = BackupPiece::CHANGES;
      return OnReady(id, BackupPieceOf(BackupPiece::FAILED, "it lacks the last backup's mark"));
    }
    if (sharded) reading.backup.lock()->SetGatherSince(stamp.moment.revision);
    if (!sharded) reading.saving->since = stamp.moment;
  }
  reading.before = stamp;
  stamp.identity = host_.identity();
  stamp.group = reading.group.value;
  stamp.life = life_;
  stamp.mark = request.changes() ? executor_.random().Next() | 1 : 0;
  if (stamp.line == 0) stamp.line = stamp.mark;
  ++stamp.number;
  reading.files_bytes = files_bytes;
  reading.saving->GatherWith(member::GroupMember::Of(group).gather(), stamp.mark != 0);
  // The flush for this reading makes the mark durable, so the journal misses nothing after it.
  if (stamp.mark != 0 && !sharded) {
    store.AddMark({stamp.mark, stamp.line, stamp.number,
                   mvcc::Moment{store.applied().index.value, store.revision()}});
  }
  Prepare(id);
}

etcd::backup::Source BackupReadings::SourceOf(member::GroupMember& group,
                                              const std::shared_ptr<Saving>& saving) const {
  auto content = [save = kinds_.at(group.kind()).save,
                  saving](std::unique_ptr<mvcc::SortedFiles> files) {
    return std::make_unique<SavedState>(std::move(files), save, saving);
  };
  auto gathered = [saving](bool partial) {
    if (partial) saving->scope = BackupPiece::CHANGES_AND_RECORDS;
  };
  return {.files = &group.env().files,
          .folder = group.ScratchFolder("archive"),
          .open = group.files_kind().open_to_read,
          .content = content,
          .gather = &saving->gather,
          .gathered = gathered};
}

void BackupReadings::Prepare(uint64_t id) {
  const Reading& reading = readings_.at(id);
  const auto on_piece = [this, id, group = reading.group](Result<etcd::backup::Piece> piece) {
    if (piece.ok()) {
      const auto outcome = piece->bytes.empty() ? BackupPiece::END : BackupPiece::PIECE;
      return OnReady(id, BackupPieceOf(outcome, std::move(piece->bytes)));
    }
    member::GroupMember& copy = member::GroupMember::Of(*host_.Find(group));
    log::Error("a backup has failed", {{"store", copy.name()}, {"error", piece.status()}});
    if (piece.status().code() == StatusCode::kDataLoss) copy.CheckStore();
    OnReady(id, BackupPieceOf(BackupPiece::FAILED, piece.status().message()));
  };
  reading.backup.lock()->Next(on_piece);
}

void BackupReadings::ProposeAfterSave(const member::AfterSave& after) {
  if (after.command.empty()) return;
  member::StoreHandle(host_, after.group)
      .Propose(after.command, executor_.Now() + timeout_,
               background::LogFailure("end a backup's hold"));
}

void BackupReadings::OnReady(uint64_t id, BackupPiece piece) {
  Reading& reading = readings_.at(id);
  ProposeAfterSave(std::exchange(reading.after, {}));
  // The state is fixed by now. That of a shard would not be the plain store that was asked for.
  member::StoreCopy* const group = host_.Find(reading.group);
  if (reading.given == 0 && group != nullptr && group->store().System(sharding::kShardRecord))
    piece = BackupPieceOf(BackupPiece::FAILED, "the store has just become sharded; try again");
  if (piece.outcome() == BackupPiece::PIECE) {
    if (reading.given == 0) OnFixed(reading);
    const bool whole = reading.saving->scope == BackupPiece::WHOLE;
    (whole ? reading.stamp.base_bytes : reading.stamp.link_bytes) += piece.data().size();
  }
  if (piece.outcome() == BackupPiece::END)
    piece.set_stamp(codec::Encode(reading.stamp, reading.saving->leases));
  piece.set_scope(reading.saving->scope);
  reading.ready = std::move(piece);
  Give(id);
}

void BackupReadings::OnFixed(Reading& reading) {
  archive::Stamp& stamp = reading.stamp;
  // The shards of an idle store need not flush for a new mark.
  if (reading.saving->scope == BackupPiece::CHANGES_AND_RECORDS &&
      reading.saving->point.revision == reading.before.moment.revision) {
    stamp = reading.before;
    return;
  }
  if (reading.saving->scope == BackupPiece::WHOLE)
    stamp.base_bytes = stamp.link_bytes = stamp.most_files_bytes = 0;
  stamp.most_files_bytes = std::max(stamp.most_files_bytes, reading.files_bytes);
  stamp.moment = {reading.saving->point.index, reading.saving->point.revision};
  if (stamp.mark == 0) return;
  mvcc::ChangeMark mark{stamp.mark, stamp.line, stamp.number, stamp.moment};
  // The root's mark proves the history, and those of its shards keep their journals.
  const placement::StoreRecord* const store = host_.stores().Find(reading.group);
  if (store != nullptr && store->kind == placement::kShardedKind) {
    mark.since = mvcc::Moment{0, stamp.moment.revision};
    for (const auto& [group, each] : host_.stores().all()) {
      if (each.owner == reading.group) SendMarks(group, mark);
    }
    mark.since.reset();
  }
  SendMarks(reading.group, mark);
}

void BackupReadings::SendMarks(GroupId group, const mvcc::ChangeMark& mark) {
  cairnpb::BackupReadRequest request;
  request.set_group(group.value);
  request.set_mark(codec::Encode(mark));
  if (const placement::StoreRecord* const store = host_.stores().Find(group)) {
    for (const NodeId holder : store->holders) send_mark_(holder, request);
  } else if (group == kFirstGroup) {
    for (const membership::Member& member : host_.cluster().members) send_mark_(member.id, request);
  }
}

// A mark says that the replica has been in that state, so it must catch up first.
void BackupReadings::OnMark(const cairnpb::BackupReadRequest& request) {
  const GroupId id(request.group());
  const auto mark = codec::Parse<mvcc::ChangeMark>(request.mark());
  member::StoreCopy* const group = host_.Find(id);
  if (!mark || group == nullptr || !group->serves() || group->store().HasMark(mark->id)) return;
  const auto add = [this, id, added = *mark](const Status& fresh) {
    member::StoreCopy* const open = host_.Find(id);
    if (!fresh.ok() || open == nullptr || !open->serves()) return;
    open->store().AddMark(added);
    open->store().Flush();
  };
  group->replica().ReadIndex(executor_.Now() + timeout_, lifetime_.Guard(add));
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
  if (readings_.empty()) tick_.Cancel();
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
void BackupReadings::OnClosing(member::StoreCopy& group) {
  for (auto& [id, reading] : readings_) {
    if (reading.group == group.id() && reading.waiting)
      reading.waiting(BackupPieceOf(BackupPiece::FAILED, "its copy has closed"));
  }
  std::erase_if(readings_, [&](const auto& each) { return each.second.group == group.id(); });
  if (backups_.erase(group.id()) > 0) ++life_;  // a repair may give it another state
}

}  // namespace cairn::backup
