// The import of a snapshot file (docs/zookeeper-backup.md).
#include <algorithm>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/zookeeper/backup/snapshot_reader.h"
#include "src/zookeeper/import/import.h"
#include "src/zookeeper/import/target.h"
#include "src/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace importing {
namespace {

class NodeLoader {
 public:
  NodeLoader(const env::Env& env, const RunTurn& turn, const Client::Options& target, int64_t zxid)
      : zxid_(zxid),
        target_("the target", env, turn, target, [this] { return BeginImport(target_, zxid_); }) {}

  Status Add(const SnapshotNode& node) {
    if (node.path == kConfigPath) return OkStatus();
    if (std::ranges::count(kFirstPaths, node.path) == 0) ++nodes_;
    batch_.push_back(call::ImportNode(node.path, node.data, node.acl, node.stat));
    batch_bytes_ += batch_.back().body.size();
    return batch_.size() < kBatchNodes && batch_bytes_ < kBatchBytes ? OkStatus() : WriteBatch();
  }

  Status Finish() {
    if (Status s = WriteBatch(); !s.ok()) return s;
    const auto answers = target_.Ask(std::vector{call::CountDescendants(kRootPath)});
    if (!answers.ok()) return answers.status();
    const Answer& count = answers->front();
    if (count.error != Error::kOk) return target_.Refusal(count.error, "to count its nodes");
    if (JuteReader(count.body).Int() == nodes_ - 1) return EndImport(target_, zxid_);
    return {StatusCode::kFailedPrecondition,
            "the target also has nodes from another import; empty it with `cairn store rm "
            "zookeeper`, and run this again"};
  }

  int64_t nodes() const { return nodes_; }

 private:
  Status WriteBatch() {
    const auto answers = target_.Ask(batch_);
    if (!answers.ok()) return answers.status();
    for (size_t i = 0; i < batch_.size(); ++i) {
      if (const Error error = (*answers)[i].error; error != Error::kOk)
        return target_.Refusal(error, "to change " + Quoted(JuteReader(batch_[i].body).String()));
    }
    batch_.clear();
    batch_bytes_ = 0;
    return OkStatus();
  }

  const int64_t zxid_;
  Side target_;
  std::vector<Call> batch_;
  size_t batch_bytes_ = 0;
  int64_t nodes_ = std::ssize(kFirstPaths);
};

}  // namespace
}  // namespace importing

Status ImportSnapshot(const env::Env& env, const importing::RunTurn& turn, const std::string& path,
                      const ImportOptions& options) {
  const auto file = env.files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  const Result<int64_t> zxid = ReadSnapshot(**file, [](const SnapshotNode&) { return OkStatus(); });
  if (!zxid.ok()) return {zxid.status().code(), Quoted(path) + ": " + zxid.status().message()};
  options.say("the file is sound; it has no change after zxid 0x" + log::Hex(*zxid));
  turn(env::Duration(0));  // the loop's clock has stood still meanwhile
  importing::NodeLoader loader(env, turn, options.target, *zxid);
  const auto add = [&loader](const SnapshotNode& node) { return loader.Add(node); };
  if (const Result<int64_t> read = ReadSnapshot(**file, add); !read.ok()) return read.status();
  if (Status s = loader.Finish(); !s.ok()) return s;
  options.say("restored " + std::to_string(loader.nodes()) + " nodes. Clients can write now");
  return OkStatus();
}

}  // namespace cairn::zookeeper
