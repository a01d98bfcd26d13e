// Machine: the state machine of a volume. It takes its own commands, refuses etcd's for keys, and
// leaves users and alarms to etcd's machine. docs/internals/volumes.md explains it.
// invariants.cc says what holds after each entry.
//
// Besides the errors of rights and alarms, a request's are:
//
//   Aborted          it can never apply
//   Unavailable      an earlier part is missing
//   InvalidArgument  it breaks a rule of the protocol
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/member/store_kind.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/volumes/state/commands.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes {

// Part of the format. Only tests choose another size, and the same for all members.
inline constexpr size_t kMostPatchBytes = 768;
inline constexpr uint64_t kDefaultKeepMs = 3'600'000;

class Machine final : public etcd::Machine {
 public:
  // An entry's result for a program.
  struct Progress {
    Ticket by;
    bool finished = false;  // its commit is made or aborted; otherwise a part is in
  };
  // Runs after each entry with a command, when readers see it.
  using Observer = std::function<void(const std::optional<Progress>&)>;

  // Runs when a Write has entered this member's log. It must not call the replica's requests.
  using AppendObserver = std::function<void(Ticket by, const Write& write)>;

  static Result<std::unique_ptr<apply::KindApplier>> Make(const member::MachineParts& parts,
                                                          size_t most_patch_bytes);

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;
  void Expect(command::Kind kind, std::string_view body) override;
  // Writers wait for the indexes of commands.
  bool MayBatch(command::Kind, std::string_view) const override { return false; }
  void Committed() override;

  void SetObserver(Observer observer) { observer_ = std::move(observer); }
  void SetAppendObserver(AppendObserver observer) { append_observer_ = std::move(observer); }

  // These never show a half-applied entry.
  const Snapshot& head() const { return head_; }
  const std::optional<Upload>& upload() const { return upload_; }
  uint64_t keep_ms() const { return keep_ms_; }
  // For each pinned revision, the time of the pin's end.
  const std::map<int64_t, uint64_t>& pins() const { return pins_; }
  // The body of the last kAgesCommand.
  const std::string& ages() const { return ages_; }
  // Nothing until a leader has listed any.
  const std::optional<WriterList>& writers() const { return writers_; }
  // No entry with a command is applied beyond this one.
  LogIndex last_command() const { return last_command_; }

 private:
  class Writing;
  class Undoing;

  Machine(const member::MachineParts& parts, size_t most_patch_bytes);
  Status Load();

  Result<std::string> ApplyRequest(apply::Context& context, std::string_view body, bool in_place);
  Result<std::string> ApplyWrite(apply::Context& context, Write write, Ticket by, uint64_t time_ms,
                                 bool in_place);
  Result<std::string> ApplyAbort(apply::Context& context, const Abort& abort, Ticket by,
                                 uint64_t time_ms);
  Result<std::string> ApplyDuty(apply::Context& context, command::Kind kind, std::string_view body);
  Result<std::string> ApplyWriters(apply::Context& context, std::string_view body);
  Status Trim(apply::Context& context, int64_t revision);
  // Drops those that have ended by `time_ms`.
  void SavePins(apply::Context& context, uint64_t time_ms);

  // The errors of these are the store's. They set what readers see, so the entry must end in the
  // same turn.
  Status SetHead(apply::Context& context, uint64_t id, uint64_t size, uint64_t time_ms);
  Status SetEmptyCommit(apply::Context& context, uint64_t aborted, uint64_t time_ms);
  Status SetUpload(apply::Context& context, Upload upload);

  Status WriteBlock(apply::Context& context, const Block& block);
  Status RestoreKey(apply::Context& context, const BlockKey& key);

  mvcc::Store& store_;
  const alarm::Alarms& alarms_;
  const auth::Directory& directory_;
  const size_t most_patch_bytes_;
  Snapshot head_;
  std::optional<Upload> upload_;
  uint64_t keep_ms_ = kDefaultKeepMs;
  std::map<int64_t, uint64_t> pins_;
  std::string ages_;
  std::optional<WriterList> writers_;
  LogIndex last_command_;
  std::optional<Progress> progress_;  // of the current entry
  Observer observer_;
  AppendObserver append_observer_;
  std::string old_, joined_, value_;  // members only to avoid allocations
};

}  // namespace cairn::volumes
