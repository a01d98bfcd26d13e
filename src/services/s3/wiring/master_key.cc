#include "src/services/s3/wiring/master_key.h"

#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/ledger/key_table.h"

namespace cairn::s3 {

Status CheckMasterKeyFile(const frontend::Process& process, const objects::NodeOptions& node) {
  const std::string& file = node.session.master_key_file;
  if (file.empty()) return OkStatus();
  std::vector<std::string> folders = node.disks;
  folders.push_back(process.config.data_dir);
  for (const std::string& folder : folders) {
    if (!process.config.real_path(file).starts_with(process.config.real_path(folder) + "/"))
      continue;
    return Invalid("--master-key-file is in " + Quoted(folder) +
                   ", so it would be stolen or lost with the data; move it elsewhere");
  }
  return objects::ReadMasterKeys(process.env.files, file).status();
}

frontend::RootCall KeyRotation::AsRootCall() {
  return {kRotateKeyCall, [this](std::string_view, env::Time deadline, const Answer& answer) {
            Begin(deadline, answer, /*has_waited=*/false);
          }};
}

void KeyRotation::Begin(env::Time deadline, const Answer& answer, bool has_waited) {
  const Status away(StatusCode::kUnavailable,
                    "its copy of the store `files` does not serve; see `cairn status`");
  if (node_.store() == nullptr) return answer(away);
  const auto on_fresh = [=, this](const Status& fresh) {
    if (!fresh.ok() || node_.store() == nullptr) return answer(away);
    Rotate(*node_.store(), deadline, answer, has_waited);
  };
  node_.store()->replica().ReadIndex(deadline, lifetime_.Guard(on_fresh));
}

// It is one command, so after a crash either key is in use, and all files have both.
void KeyRotation::Rotate(member::GroupMember& files, env::Time deadline, const Answer& answer,
                         bool has_waited) {
  const objects::pb::WrappedKeys present = objects::ReadWrappedKeys(files.store());
  if (present.keys().empty())
    return answer(Status(StatusCode::kNotFound,
                         "the cluster is not encrypted; start its members with --master-key-file"));
  const Result<objects::pb::WrappedKeys> next =
      objects::AddDataKey(present, objects::ReadMasterKeys(env_.files, file_), env_.executor);
  // Another member may have the key.
  if (!next.ok()) return answer(Status(StatusCode::kUnavailable, next.status().message()));
  const std::string id = log::Hex(next->master());
  // This comes first. Only this member may lack the new key, and then the rotation is not done.
  const auto others = objects::WritersLacking(files.store(), next->master(), /*as_last=*/true);
  if (!others.empty()) {
    return answer(
        Status(StatusCode::kFailedPrecondition,
               "--master-key-file must end with the same key on all members, but differs on " +
                   monitor::Printable(monitor::Listed(others))));
  }
  if (next->master() == present.master()) {
    if (has_waited)
      return answer("the master key is " + id +
                    " already; for another, add a line to --master-key-file\n");
    // The others read their files every two seconds, and may not have told of a new key yet.
    constexpr env::Duration kNewsTime = env::milliseconds(2500);
    const auto again = [=, this] { Begin(deadline + kNewsTime, answer, /*has_waited=*/true); };
    env_.executor.Schedule(env_.executor.Now() + kNewsTime, lifetime_.Guard(again));
    return;
  }
  objects::pb::LedgerCommand command;
  *command.mutable_add_key() = *next;
  const std::string line = "the master key is now " + id + "; earlier backups still need " +
                           log::Hex(present.master()) + "\n";
  files.replica().Propose(objects::EncodeCommand(command), deadline,
                          lifetime_.Guard([answer, line](const Result<std::string>& applied) {
                            answer(applied.ok() ? Result<std::string>(line) : applied);
                          }));
}

}  // namespace cairn::s3
