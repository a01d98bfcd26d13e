#include "src/services/primary/pair/backup.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/services/primary/operations.h"

namespace cairn::primary {
namespace {

std::string SaveFlag(const std::string& line) {
  return line.empty() ? "no --save-line" : "--save-line " + Quoted(line);
}

std::string Shortened(std::string_view line) { return Quoted(line.substr(0, 80)); }

}  // namespace

Backup::Backup(Store& store, const PairOptions& options, Machine& machine, Events events)
    : store_(store),
      options_(options),
      keys_(options.name),
      machine_(machine),
      events_(std::move(events)),
      log_(
          store, options, [this] { OnLogChanged(); },
          [this](const Status& why) { Fail("cannot read the log: " + why.message()); }) {
  machine_.SetLongTimeout(true);
}

void Backup::SetLease(int64_t lease) {
  lease_ = lease;
  attempt_ = nullptr;
  // A lease also ends when a cluster is restored, and then revisions go back.
  if (lease == 0) log_.Refresh();
  Step();
}

void Backup::OnLogChanged() {
  if (over_) return;
  const Holder& holder = log_.holder();
  if (holder.revision != 0 && holder.save_line != options_.save_line) {
    return Fail("the primary at " + Quoted(holder.url) + " has " + SaveFlag(holder.save_line) +
                ", and this copy has " + SaveFlag(options_.save_line) + ". They must be the same");
  }
  attempt_ = nullptr;
  const bool restored = std::exchange(told_cluster_, holder.cluster) != holder.cluster;
  if (std::exchange(told_revision_, holder.revision) != holder.revision || restored)
    events_.holder_changed(holder);
  Step();
}

void Backup::Step() {
  while (!over_ && !machine_.busy()) {
    if (MUTATION("pair-takeover-before-replay") && has_state_ && log_.caught_up() && TakeOver())
      return;
    if (next_record_ < records_.size()) {
      Replay(records_[next_record_++]);
    } else if (std::optional<LogReader::Item> item = log_.Take()) {
      Open(*std::move(item));
    } else {
      if (log_.caught_up()) OnCaughtUp();
      return;
    }
  }
}

void Backup::Open(LogReader::Item item) {
  batch_ = std::move(item);
  records_.clear();
  next_record_ = 0;
  std::optional<Batch> batch = DecodeBatch(batch_.bytes);
  if (!batch) {
    return Fail("cannot read the key " + keys_.Batch(batch_.number) +
                "; a newer cairn may have written it");
  }
  const Piece* const piece = std::get_if<Piece>(&*batch);
  if (batch_.after_gap) has_state_ = false;
  // Its primary has ended before the checkpoint was complete.
  if (batch_.after_gap || piece == nullptr || piece->index != next_piece_) {
    std::string().swap(checkpoint_);
    next_piece_ = 0;
  }
  if (piece != nullptr) return AddPiece(*piece);
  if (has_state_) records_ = std::get<std::vector<Record>>(*std::move(batch));
}

void Backup::AddPiece(const Piece& piece) {
  if (piece.index != next_piece_) return;  // the first pieces are cut
  checkpoint_ += piece.bytes;
  ++next_piece_;
  if (!piece.last) return;
  const std::string bytes = std::exchange(checkpoint_, {});
  next_piece_ = 0;
  const std::optional<Checkpoint> checkpoint = machine_.memory().Load(bytes);
  if (!checkpoint) return Fail("the checkpoint in " + keys_.Batch(batch_.number) + " is malformed");
  if (options_.save_line.empty() && batch_.number > 1)
    return Fail("the log has a checkpoint, so this copy needs the --save-line of the others");
  has_state_ = true;
  machine_.Restart(*checkpoint, [this](const Result<std::string>& loaded) {
    if (!loaded.ok())
      return Fail("the program was given its state and " + loaded.status().message());
    if (!options_.save_line.empty()) Step();  // otherwise this runs within Step
  });
}

void Backup::Replay(const Record& record) {
  Memory& memory = machine_.memory();
  memory.ForgetOldKeys(store_.executor().Now(), options_);
  if (!record.failure.empty()) {
    if (!options_.save_line.empty() && record.input == options_.save_line)
      return memory.PutOffCheckpoint();
    return memory.Note(record, "");
  }
  memory.AdvanceTo(record.time);
  machine_.Ask(record.input, [this, &memory, &record](const Result<std::string>& answer) {
    if (answer.ok() && Checksum(*answer) == record.answer_hash) {
      memory.Note(record, *answer);
      return Step();
    }
    Fail("this copy differs from the primary at request " + std::to_string(memory.requests() + 1) +
         ", " + Shortened(record.input) + ": here the program " +
         (answer.ok() ? "answered " + Shortened(*answer) : answer.status().message()) +
         ". All copies need the same program, libraries and settings. It must not use threads, "
         "files or the network. " +
         std::string(kAdviceToSkip));
  });
}

void Backup::OnCaughtUp() {
  if (log_.last_number() == 0) return BeginLog();
  if (!has_state_) {
    return Fail("the log in " + keys_.log_folder() +
                " has lost its beginning. Restore a backup, or delete all keys in " +
                keys_.folder() + " to start with an empty state");
  }
  TakeOver();
}

// Returns whether this copy has won.
bool Backup::TakeOver() {
  if (lease_ == 0) return false;
  if (log_.holder().lease == lease_) {
    over_ = true;
    events_.won({log_.holder().revision, log_.last_number()});
    return true;
  }
  if (log_.holder().revision != 0 || attempt_ != nullptr) return false;
  pb::TxnRequest txn;
  IfAbsent(txn, keys_.primary());
  IfCreatedAt(txn, keys_.Batch(log_.last_number()), log_.last_revision());
  IfAbsent(txn, keys_.Batch(log_.last_number() + 1));
  SetPut(txn.add_success(), keys_.primary(), HolderValue(options_), lease_);
  Attempt(txn);
  return false;
}

// The first batch is a checkpoint with an empty state. Any copy may write it.
void Backup::BeginLog() {
  if (attempt_ != nullptr) return;
  Checkpoint checkpoint;
  store_.executor().FillSecret(checkpoint.seed);
  Memory memory;
  memory.AdvanceTo(store_.executor().UnixNanos());
  pb::TxnRequest txn;
  IfAbsent(txn, keys_.Batch(1)).set_range_end(keys_.Batch(UINT64_MAX));
  SetPut(txn.add_success(), keys_.Batch(1), EncodePiece({0, true, memory.Save(checkpoint)}));
  Attempt(txn);
}

void Backup::Attempt(const pb::TxnRequest& txn) {
  attempt_ = store_.Txn(txn, [this](const Result<pb::TxnResponse>& answer) {
    // The lease has ended, and SetLease follows.
    if (answer.status().code() == StatusCode::kNotFound) return;
    if (!answer.ok()) return Fail("cannot write to the store: " + answer.status().message());
    if (!answer->succeeded()) log_.Refresh();
  });
}

void Backup::Fail(const std::string& why) {
  if (!std::exchange(over_, true)) events_.failed({StatusCode::kFailedPrecondition, why});
}

}  // namespace cairn::primary
