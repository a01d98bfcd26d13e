// Keeper: keeps --pki-dir and the cluster's trust::Record in step. Each member has one, and none needs
// to lead, because every change may be repeated. Once a second it
//
//   - renews the member's certificates, if they are due or their settings have changed,
//   - makes the files follow the record,
//   - publishes the member's keys and confirms the phase of a replacement,
//   - ends a phase that waits for nobody, and
//   - if it leads, begins a replacement after a removal.
//
// Peers refuse a member whose keys are revoked or whose CAs are gone, so Raft can tell it nothing. It
// therefore asks each peer that it does not reach on that one's client port. Without a leader it asks
// them all, because it may itself refuse a leader that has joined while it was off.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "src/cluster/background/runner.h"
#include "src/cluster/monitor/risks.h"
#include "src/env/log_limit.h"
#include "src/operations/trust/endings.h"
#include "src/operations/trust/parts.h"
#include "src/operations/trust/recorded_keys.h"

namespace cairn::pki {

class Keeper {
 public:
  // `removed` is Process::removed.
  Keeper(Parts& parts, std::function<void()> removed);

  // Of the files. Nothing: they may be behind the record.
  std::optional<uint64_t> Edition() const;
  void Describe(cairnpb::Vitals* vitals) const;

 private:
  env::Routine<Status> KeepFiles(background::Job& job);
  env::Routine<Status> RenewIfDue();
  env::Routine<Status> WriteEndpoints();
  env::Routine<Status> FollowRecord();
  env::Routine<Status> Follow(const trust::Bulletin& bulletin,
                              const std::optional<Admitted>& admitted);

  env::Routine<Status> KeepRecord(background::Job& job);
  env::Routine<Status> Publish();
  env::Routine<Status> SubmitIfNew(const trust::Change& change);
  bool IsTimeToReplace();
  void NoteProblems();
  void NoteEndings();

  env::Routine<Status> AskSilentPeer(background::Job& job);
  env::Routine<std::optional<Standing>> Ask(const std::string& url);

  Parts& parts_;
  RecordedKeys keys_{parts_};
  std::function<void()> removed_;  // null once it has run
  Issuing issued_;
  int64_t renewed_ = 0;  // seconds since 1970
  std::string endpoints_;
  std::optional<FolderState> state_;  // once it is read
  env::Time written_;                 // when the files got their edition
  Status behind_;                     // why they do not follow the cluster
  std::optional<Holdings> holdings_;  // nothing: they must be read again
  env::Time next_inspection_;
  std::optional<env::Time> unhindered_since_;  // nothing has kept a replacement from beginning
  std::vector<cairnpb::Problem> problems_;
  Endings endings_;
  std::vector<monitor::Evidence> evidence_;  // of those
  env::Time endings_judged_;
  size_t questions_ = 0;
  env::LogLimit warnings_;
  background::Runner runner_;
  background::Job files_, record_, peers_;
};

// Setup::add_risks, from what the members describe.
void AddTrustRisks(const cairnpb::Report& report, monitor::Risks* risks);

}  // namespace cairn::pki
