// NodeTable: the data nodes and their disks. They are few, so all are in memory.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects {

// What an operator is told of a disk that has the id of `holder`.
std::string TwinAdvice(FoundDisk holder);

class NodeTable {
 public:
  NodeTable(LedgerTxn& txn, NodeRecords nodes);

  const NodeRecords& all() const { return nodes_; }
  // It follows all changes, and ends with this table.
  std::weak_ptr<const NodeRecords> Share() const { return shared_; }
  // Null: there is no such disk.
  pb::DiskRecord* Change(uint64_t disk);

  // AlreadyExists: another machine has its name. FailedPrecondition: another has one of its disks.
  // That refusal is noted in the disk's `twins`.
  Status Register(const pb::NodeRecord& started);
  void EndSurvey(uint64_t id);
  void Update(const pb::LedgerCommand::UpdateDisks& update);
  void Drain(const pb::LedgerCommand::Drain& drain);
  void AddFault(uint64_t disk);
  void ShareMachines();
  void HalveFaults();
  // Makes all disks that have copies unread (see ReadOldDisks).
  void MarkOldDisks(uint64_t cluster);
  void NoteOldDiskRead(const pb::LedgerCommand::OldDiskRead& read);
  // At the end of an entry. Forgets the removed disks that no extent names.
  void Save();

 private:
  void SetState(pb::DiskRecord::State state, pb::DiskRecord* disk);
  // For a disk that is not up, when more of its extents' records must say so.
  void SurveyAgain(pb::DiskRecord* disk);
  Status RefuseTwins(const pb::NodeRecord& started);
  void NoteTwin(const pb::NodeRecord& started, const pb::DiskRecord& claimed);
  // Takes the disk away from its node. The record is new if there was none.
  pb::DiskRecord Take(uint64_t disk, std::vector<pb::NodeRecord>* nodes);
  // For the rare changes that are not of one disk. It copies all records.
  std::vector<pb::NodeRecord> Unshare() const { return {nodes_.begin(), nodes_.end()}; }

  LedgerTxn& txn_;
  const std::shared_ptr<NodeRecords> shared_;
  NodeRecords& nodes_ = *shared_;
  std::set<std::string> changed_;  // names
  bool one_machine_left_;          // as of the last entry
};

}  // namespace cairn::objects
