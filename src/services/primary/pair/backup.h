// Backup: replays the log, compares the answers, and takes over when there is no primary.
//
// The test-and-set creates the key `primary` with this copy's lease, if the log ends where the
// replay does. Its answer decides nothing, because the request may be carried out late or twice.
// The copy has won when it reads that key with its own lease. So a lease serves for one reign only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "src/services/primary/pair/log_reader.h"
#include "src/services/primary/pair/log_writer.h"
#include "src/services/primary/pair/machine.h"

namespace cairn::primary {

class Backup {
 public:
  // None may destroy the backup. The last two are each the last event.
  struct Events {
    std::function<void(const Holder&)> holder_changed;
    std::function<void(Reign)> won;
    std::function<void(const Status&)> failed;
  };

  // `machine` has no program yet. The references outlive this object.
  Backup(Store& store, const PairOptions& options, Machine& machine, Events events);

  // 0: this copy has none at present.
  void SetLease(int64_t lease);
  // It has replayed all that it knows of.
  bool ready() const { return has_state_ && log_.caught_up() && !machine_.busy(); }

 private:
  void OnLogChanged();
  void Step();
  void Open(LogReader::Item item);
  void AddPiece(const Piece& piece);
  void Replay(const Record& record);
  void OnCaughtUp();
  bool TakeOver();
  void BeginLog();
  void Attempt(const etcdserverpb::TxnRequest& txn);
  void Fail(const std::string& why);

  Store& store_;
  const PairOptions& options_;
  const Keys keys_;
  Machine& machine_;
  const Events events_;
  int64_t lease_ = 0;
  int64_t told_revision_ = -1;  // of the holder
  uint64_t told_cluster_ = 0;
  bool over_ = false;
  Pending attempt_;  // it stays until the reader shows its effect

  LogReader::Item batch_;
  std::vector<Record> records_;  // of batch_
  size_t next_record_ = 0;
  bool has_state_ = false;  // a checkpoint was loaded, and no batch since is missing
  std::string checkpoint_;  // its pieces so far
  uint64_t next_piece_ = 0;
  LogReader log_;
};

}  // namespace cairn::primary
