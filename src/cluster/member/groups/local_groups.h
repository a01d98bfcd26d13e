// LocalGroups: the groups of one loop. It opens, closes and deletes them, so that the process
// has the copies that its catalog names.
//
//   stage      what happens                                          next
//   kOpening   a worker opens the files                              kOpen, kFailed
//   kOpen                                                            kClosing
//   kClosing   the replica has ended; its writes become durable      kOpening
//   kFailed    a pause                                               kOpening
//   kDeleting  the log forgets the group; a worker deletes the files
//
// A copy that the catalog no longer names goes to kDeleting at the end of its stage. The first
// group's files are opened on the loop, so that nobody finds it missing.
//
// If a disk has stopped a replica or the log, the member restarts once the disks work again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/cluster/member/group_member.h"
#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/groups/open_queue.h"
#include "src/cluster/member/host_loop.h"
#include "src/cluster/member/loops/loop_log.h"
#include "src/env/routine.h"

namespace cairn::member {

class LocalGroups {
 public:
  explicit LocalGroups(HostLoop& host);

  // `member` has been started.
  void Adopt(std::unique_ptr<GroupMember> member);
  // The catalog is loaded. `found`: the groups of all loops that have a folder, or are in the log.
  void Start(const std::set<GroupId>& found);
  // An earlier process prepared them. Call it on the first group's loop.
  void DeleteUnusedSeeds(const std::set<uint64_t>& seeds);
  void OnMapChanged();
  void Reopen(GroupId id);
  // Ends all replicas. No group opens or closes any more.
  void Halt(const Status& why);

  // As in HostView. A group that is closing is still found.
  GroupMember* Find(GroupId id) const;
  std::vector<GroupMember*> OpenGroups() const;
  CopyStatus StatusOf(GroupId id) const;
  std::map<GroupId, CopyStatus> Statuses() const;
  void Prioritize(GroupId id) { queue_.Prioritize(id, OpenQueue::Asker::kClient); }
  // A frame for a group that is not here is dropped.
  void Deliver(GroupId id, NodeId from, uint8_t kind, SharedBytes payload);

 private:
  enum class Stage : uint8_t { kOpening, kOpen, kClosing, kFailed, kDeleting };
  struct EarlyFrame {
    NodeId from;
    uint8_t kind = 0;
    std::string payload;
  };
  struct Copy {
    Stage stage = Stage::kOpening;
    bool unwanted = false;                // stays set even if a later map wants a copy here again
    std::unique_ptr<GroupMember> member;  // in kOpen and kClosing
    Status failure;                       // of the last attempt to open it
    std::vector<EarlyFrame> early;        // in kOpening
  };

  const placement::StoreRecord* Wanted(GroupId id) const;
  void Continue(GroupId id);
  void Open(GroupId id);
  void OpenFiles(GroupId id, LogOfGroup log);
  void OnFilesOpen(GroupId id, GroupOptions options, GroupFiles files, LogOfGroup log);
  bool LogHasRoom(const LogOfGroup& log) const;
  Status Begin(const placement::StoreRecord& record, GroupOptions options, GroupFiles files,
               LogOfGroup log);
  void Fail(GroupId id, const Status& why);
  void Close(GroupId id, const std::string& why);
  void OnLogClosed(GroupId id, LogOfGroup log);
  void OnLogFailed(const Status& why);
  Status DiskFailure() const;
  void AwaitDisks();
  // Ends with the failure once the disks work again, or with Ok if no group has one any more.
  env::Routine<Status> ProbeDisks();
  env::Routine<> DeleteSeedsUnlessUsed(std::set<uint64_t> seeds);
  void Delete(GroupId id);
  env::Worker& worker();
  // Runs `work` on the main loop, as env::Ask does. It gets the log first.
  template <class T, class Work, class Done>
  void AskLog(Work work, Done done);

  HostLoop& host_;
  const MemberOptions& options_;
  const std::string folder_;
  bool started_ = false, halted_ = false;
  Status log_failure_;  // if that has halted the groups
  // On the disk at the start, until the catalog can judge them. One loop deletes each.
  std::map<GroupId, env::Lane> found_;
  std::map<GroupId, Copy> copies_;
  OpenQueue queue_;
  std::unique_ptr<env::Worker> worker_;  // deletes and probes; made when it is first needed
  std::optional<env::Routine<Status>> probing_;
  std::optional<env::Routine<>> deleting_seeds_;
};

}  // namespace cairn::member
