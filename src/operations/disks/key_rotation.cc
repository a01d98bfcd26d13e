#include "src/operations/disks/key_rotation.h"

#include <absl/algorithm/container.h>

#include <functional>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/client/keyring.h"
#include "src/objects/ledger/key_table.h"
#include "src/operations/disks/calls.h"
#include "src/services/frontend/call_table.h"

namespace cairn::objects {
namespace {

// The file ends with the key in use. That is a success only if the call repeats a rotation. If a new
// key is on an earlier line, a script would go on to remove the key in use.
Result<std::string> AnswerWithoutRotation(const pb::WrappedKeys& present,
                                          const MasterKeys& masters) {
  const std::string id = log::Hex(present.master());
  for (const MasterKey& master : masters) {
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
  const auto file = files.Open(path, env::OpenMode::kRead);
  const Status contents = file.ok() ? (*file)->Sync() : file.status();
  const Status name = env::SyncFoldersAbove(files, path);
  if (contents.ok() && name.ok()) return;
  log::Warn("the file of the master key could not be synced; keep a copy of the new key elsewhere",
            {{"error", contents.ok() ? name : contents}});
}

// On the data loop.
DataKeys KeysInMemory(Session* session) {
  return session->keyring() != nullptr ? session->keyring()->keys() : DataKeys();
}

// If the operator has overwritten the file, `in_memory` has the only usable copies of the data keys.
// It is one command, so after a crash either key is in use. `unchanged`: the key is in use already.
env::Routine<Result<std::string>> TryRotation(Node& node, const std::string& file,
                                              const DataKeys& in_memory, env::Time deadline,
                                              bool* unchanged) {
  const Status away(StatusCode::kUnavailable,
                    "its copy of the store `files` does not serve; see `cairn status`");
  if (node.store() == nullptr) co_return away;
  const Status fresh = co_await background::ReadIndex(node.store()->replica(), deadline);
  if (!fresh.ok() || node.store() == nullptr) co_return away;
  member::StoreCopy& files = *node.store();
  const env::Env env = node.host().env();
  const pb::WrappedKeys present = ReadWrappedKeys(files.store());
  if (present.keys().empty())
    co_return Status(StatusCode::kNotFound,
                     "the cluster is not encrypted; start its members with --master-key-file");
  const Result<MasterKeys> masters = ReadMasterKeys(env.files, file);
  Result<pb::WrappedKeys> next = AddDataKey(present, masters, env.executor);
  const bool rescues = !next.ok() && masters.ok();
  if (rescues) {
    auto rewrapped = in_memory.Rewrap(present, masters->back(), env.executor);
    if (rewrapped.ok()) next = std::move(rewrapped);
  }
  // Another member may have the key.
  if (!next.ok()) co_return Status(StatusCode::kUnavailable, next.status().message());
  // This comes first. Only this member may lack the new key, and then the rotation is not done.
  const auto others = WritersLacking(files.store(), next->master(), /*as_last=*/true);
  if (!others.empty()) {
    co_return Status(
        StatusCode::kFailedPrecondition,
        "--master-key-file must end with the same key on all members, but differs on " +
            monitor::Printable(monitor::Listed(others)));
  }
  *unchanged = next->master() == present.master();
  if (*unchanged) co_return AnswerWithoutRotation(present, *masters);
  SyncKeyFile(env.files, file);
  next->clear_seen_masters();
  for (const MasterKey& master : *masters) next->add_seen_masters(master.id);
  pb::LedgerCommand command;
  *command.mutable_add_key() = *next;
  const env::Future<Status> proposed =
      background::Propose(files.replica(), EncodeCommand(command), deadline);
  const Status applied = co_await proposed;
  if (!applied.ok()) co_return applied;
  co_return "the master key is now " + log::Hex(next->master()) + "; earlier backups still need " +
      log::Hex(present.master()) +
      (rescues ? ", which the file has lost, so make a new backup now\n" : "\n");
}

env::Routine<Result<std::string>> RotateKeys(Node& node, const std::string& file, bool has_keyring,
                                             env::Time deadline) {
  env::Executor& executor = node.host().executor();
  DataKeys in_memory;
  if (has_keyring) {
    const Writer writer = node.writer();
    const env::Future<DataKeys> fetched = env::Ask<DataKeys>(
        executor, writer.env.executor, std::bind_front(KeysInMemory, &writer.session));
    in_memory = co_await fetched;
  }
  bool unchanged = false;
  Result<std::string> line = co_await TryRotation(node, file, in_memory, deadline, &unchanged);
  if (!line.ok() || !unchanged) co_return line;
  // The others read their files every two seconds, and may not have told of a new key yet.
  constexpr env::Duration kNewsTime = env::milliseconds(2500);
  co_await env::Sleep(executor, kNewsTime);
  co_return co_await TryRotation(node, file, in_memory, deadline + kNewsTime, &unchanged);
}

}  // namespace

void AddKeyRotation(Node& node, const std::string& file, bool has_disks,
                    frontend::CallTable& table) {
  table.Add(calls::kRotateKey, [&node, file, has_disks](const frontend::OpenCall& call) {
    return RotateKeys(node, file, has_disks && !file.empty(), call.deadline);
  });
}

}  // namespace cairn::objects
