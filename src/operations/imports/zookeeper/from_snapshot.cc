// The import of a snapshot file, or of a copy of ZooKeeper's data folder
// (docs/operating/zookeeper-backup.md).
#include <absl/functional/function_ref.h>

#include <algorithm>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/operations/imports/zookeeper/import.h"
#include "src/services/zookeeper/import/snapshot_calls.h"
#include "src/services/zookeeper/import/target.h"

namespace cairn::zookeeper {
namespace importing {
namespace {

Status ForEachBatch(SnapshotCalls& calls, absl::FunctionRef<Status(std::span<const Call>)> take) {
  while (true) {
    const auto batch = calls.Next(kBatchBytes);
    if (!batch.ok() || batch->empty()) return batch.status();
    if (Status s = take(*batch); !s.ok()) return s;
  }
}

Status WriteNodes(Side& target, std::span<const Call> batch) {
  const auto answers = target.Ask(batch);
  if (!answers.ok()) return answers.status();
  for (size_t i = 0; i < batch.size(); ++i) {
    if (const Error error = (*answers)[i].error; error != Error::kOk)
      return target.Refusal(error, "to change " + Quoted(JuteReader(batch[i].body).String()));
  }
  return OkStatus();
}

// A member tells its limit only by closing the connection. So it gets a read of the same size as
// `largest`, while a failure still changes nothing. A read ignores what follows its arguments.
Status CheckTakes(Side& target, const Call& largest) {
  if (const Result<Error> reached = target.Ask(call::Sync()); !reached.ok())
    return reached.status();
  Call read = call::Exists(kRootPath);
  read.body.resize(std::max(read.body.size(), largest.body.size()));
  const Result<Error> answer = target.Ask(read);
  if (answer.ok()) return OkStatus();
  return {answer.status().code(), answer.status().message() + ". The node " +
                                      Quoted(JuteReader(largest.body).String()) +
                                      " needs a --zookeeper-max-frame-bytes of " +
                                      std::to_string(kRequestHeaderBytes + largest.body.size()) +
                                      " at least; nothing was changed"};
}

Status LoadNodes(Side& target, SnapshotCalls& calls) {
  const auto write = [&target](std::span<const Call> batch) { return WriteNodes(target, batch); };
  if (Status s = ForEachBatch(calls, write); !s.ok()) return s;
  const auto answers = target.Ask(std::vector{call::CountDescendants(kRootPath)});
  if (!answers.ok()) return answers.status();
  const Answer& count = answers->front();
  if (count.error != Error::kOk) return target.Refusal(count.error, "to count its nodes");
  if (Status s = calls.CheckNodes(int64_t{JuteReader(count.body).Int()} + 1); !s.ok()) return s;
  return EndImport(target, calls.zxid());
}

}  // namespace
}  // namespace importing

Status ImportSnapshot(const env::Env& env, const importing::RunTurn& turn, const SavedPlace& place,
                      const ImportOptions& options) {
  const auto tree = SavedTree::Open(env.files, place, options.say);
  if (!tree.ok()) return tree.status();
  importing::SnapshotCalls check((*tree)->NewPass());
  Call largest;
  const Status sound = importing::ForEachBatch(check, [&largest](std::span<const Call> batch) {
    for (const Call& each : batch) {
      if (each.body.size() > largest.body.size()) largest = each;
    }
    return OkStatus();
  });
  if (!sound.ok()) return {sound.code(), Quoted(place.path) + ": " + sound.message()};
  options.say("the backup is sound; it has no change after zxid 0x" + log::Hex(check.zxid()));
  turn(env::Duration(0));  // the loop's clock has stood still meanwhile
  const int64_t skipped = importing::ZxidsSkippedAt(env.executor.UnixNanos());
  bool fits = false;
  importing::Side target("the target", env, turn, options.target, [&] {
    return fits ? importing::BeginImport(target, check.zxid(), skipped) : OkStatus();
  });
  if (Status s = importing::CheckTakes(target, largest); !s.ok()) return s;
  fits = true;
  if (Status s = importing::BeginImport(target, check.zxid(), skipped); !s.ok()) return s;
  importing::SnapshotCalls calls((*tree)->NewPass());
  if (Status s = importing::LoadNodes(target, calls); !s.ok()) return s;
  options.say("restored " + std::to_string(calls.nodes()) + " nodes. Clients can write now" +
              ((*tree)->warned() ? ". Read the WARNING above first" : ""));
  return OkStatus();
}

}  // namespace cairn::zookeeper
