#include "src/services/s3/wiring/master_key.h"

#include <absl/algorithm/container.h>

#include <tuple>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/client/keyring.h"
#include "src/objects/ledger/key_table.h"

namespace cairn::s3 {
namespace {

// WrappedKeys.seen_masters.
constexpr version::Version kSeenMasters = version::kSixth;

// The file ends with the key in use. That is a success only if the call repeats a rotation. If a new
// key is on an earlier line, a script would go on to remove the key in use.
Result<std::string> AnswerWithoutRotation(const objects::pb::WrappedKeys& present,
                                          const objects::MasterKeys& masters) {
  const std::string id = log::Hex(present.master());
  for (const objects::MasterKey& master : masters) {
    if (master.id == present.master() || absl::c_linear_search(present.seen_masters(), master.id))
      continue;
    return Status(StatusCode::kFailedPrecondition,
                  "nothing was changed, because --master-key-file ends with the key in use, " + id +
                      "; keep that line. If " + log::Hex(master.id) +
                      " is the new key, move it to the end. If it is a retired one, move it out of "
                      "the file, and keep it for earlier backups");
  }
  return "the master key is " + id + " already; for another, add a line to --master-key-file\n";
}

// All bytes will depend on a line that the operator may have written a second ago, so it must outlast
// a power cut. This blocks, once for each rotation. Read-only file systems may refuse it.
void SyncKeyFile(env::FileSystem& files, const std::string& path) {
  if (const auto file = files.Open(path, env::OpenMode::kRead); file.ok())
    std::ignore = (*file)->Sync();
  std::ignore = env::SyncFoldersAbove(files, path);
}

}  // namespace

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
            FetchKeys({deadline, answer});
          }};
}

// If the operator has overwritten the file, the keyrings have the only usable copies of the data keys.
void KeyRotation::FetchKeys(Request request) {
  if (!has_keyring_) return Begin(request);
  const objects::Writer writer = node_.writer();
  // The answer belongs to the main loop, so the request stays here.
  fetching_.push_back(std::move(request));
  auto on_keys = lifetime_.Guard([this](const objects::DataKeys& keys) {
    for (Request& each : std::exchange(fetching_, {})) {
      each.in_memory = keys;
      Begin(each);
    }
  });
  // The data loop outlives this object, so its task must not use `this`.
  writer.env.executor.Post([on_keys, &main_loop = env_.executor,
                            &session = writer.session]() mutable {
    const objects::Keyring* const keyring = session.keyring();
    main_loop.Post([on_keys = std::move(on_keys),
                    keys = keyring != nullptr ? keyring->keys() : objects::DataKeys()]() mutable {
      on_keys(keys);
    });
  });
}

void KeyRotation::Begin(const Request& request) {
  const Status away(StatusCode::kUnavailable,
                    "its copy of the store `files` does not serve; see `cairn status`");
  if (node_.store() == nullptr) return request.answer(away);
  const auto on_fresh = [=, this](const Status& fresh) {
    if (!fresh.ok() || node_.store() == nullptr) return request.answer(away);
    Rotate(*node_.store(), request);
  };
  node_.store()->replica().ReadIndex(request.deadline, lifetime_.Guard(on_fresh));
}

// It is one command, so after a crash either key is in use.
void KeyRotation::Rotate(member::GroupMember& files, Request request) {
  const Answer answer = request.answer;
  const objects::pb::WrappedKeys present = objects::ReadWrappedKeys(files.store());
  if (present.keys().empty())
    return answer(Status(StatusCode::kNotFound,
                         "the cluster is not encrypted; start its members with --master-key-file"));
  const Result<objects::MasterKeys> masters = objects::ReadMasterKeys(env_.files, file_);
  Result<objects::pb::WrappedKeys> next = objects::AddDataKey(present, masters, env_.executor);
  const bool rescues = !next.ok() && masters.ok();
  if (rescues) {
    auto rewrapped = request.in_memory.Rewrap(present, masters->back(), env_.executor);
    if (rewrapped.ok()) next = std::move(rewrapped);
  }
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
    const Result<std::string> unchanged = AnswerWithoutRotation(present, *masters);
    if (request.has_waited || !unchanged.ok()) return answer(unchanged);
    // The others read their files every two seconds, and may not have told of a new key yet.
    constexpr env::Duration kNewsTime = env::milliseconds(2500);
    request.deadline = request.deadline + kNewsTime;
    request.has_waited = true;
    const auto again = [this, request] { Begin(request); };
    env_.executor.Schedule(env_.executor.Now() + kNewsTime, lifetime_.Guard(again));
    return;
  }
  SyncKeyFile(env_.files, file_);
  if (files.versions().Allows(kSeenMasters)) {
    next->clear_seen_masters();
    for (const objects::MasterKey& master : *masters) next->add_seen_masters(master.id);
  }
  objects::pb::LedgerCommand command;
  *command.mutable_add_key() = *next;
  const std::string line =
      "the master key is now " + id + "; earlier backups still need " + log::Hex(present.master()) +
      (rescues ? ", which the file has lost, so make a new backup now\n" : "\n");
  files.replica().Propose(objects::EncodeCommand(command), request.deadline,
                          lifetime_.Guard([answer, line](const Result<std::string>& applied) {
                            answer(applied.ok() ? Result<std::string>(line) : applied);
                          }));
}

}  // namespace cairn::s3
