// For tests: a place in memory that can crash, and a cluster with the stores `default` and `files`.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>

#include "src/base/random.h"
#include "src/base/wire.h"
#include "src/cluster/archive/state.h"
#include "src/operations/backups/repository/place.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/store/mvcc/codec.h"

namespace cairn::backup {

using MemoryFiles = std::map<std::string, std::string>;

class MemoryPlace final : public Place {
 public:
  // Runs before each call, except for lists of empty folders. False: the call fails.
  using Hook = std::function<bool()>;
  MemoryPlace(MemoryFiles& files, Hook hook) : files_(files), hook_(std::move(hook)) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    return Do([&] { files_[name] = bytes; });
  }
  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    return Do([&] { files_.emplace(name, bytes); });
  }
  Status Remove(const std::string& name) override {
    return Do([&] { files_.erase(name); });
  }
  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    Result<std::string> bytes = Status(StatusCode::kNotFound, name);
    const Status done = Do([&] {
      if (files_.contains(name))
        bytes = files_[name].substr(std::min(offset, files_[name].size()), length);
    });
    return done.ok() ? bytes : done;
  }
  Result<std::vector<std::string>> List(const std::string& folder) override {
    std::vector<std::string> names;
    const auto first = [&] { return files_.lower_bound(folder + "/"); };
    const auto end = [&] { return files_.lower_bound(folder + "0"); };
    if (first() == end()) return names;
    const Status done = Do([&] {
      for (auto file = first(); file != end(); ++file)
        names.push_back(file->first.substr(folder.size() + 1));
    });
    if (!done.ok()) return done;
    return names;
  }

 private:
  Status Do(const std::function<void()>& work) {
    const std::lock_guard lock(mutex_);
    if (hook_ && !hook_()) return {StatusCode::kUnavailable, "killed"};
    work();
    return OkStatus();
  }

  MemoryFiles& files_;
  const Hook hook_;
  std::mutex mutex_;
};

inline std::string Noise(uint64_t seed, size_t bytes) {
  Random random(seed);
  std::string noise;
  while (noise.size() < bytes) WireWriter(&noise).U64(random.Next());
  noise.resize(bytes);
  return noise;
}

inline std::string BlockOf(uint64_t extent, uint32_t block) {
  return Noise(extent << 20 | block, objects::kBlockDataBytes);
}

struct ClusterData {
  std::map<std::string, std::string> keys;  // of both stores
  std::map<uint64_t, std::set<uint32_t>> blocks;
};

class FakeCluster final : public Cluster {
 public:
  Result<std::string> Call(const std::string& path, const std::string& request) override {
    const std::lock_guard lock(mutex_);
    Pause(call_time);
    if (path.ends_with("Backup/Plan")) return Plan();
    if (path.ends_with("Backup/Read")) return ReadStore(As<cairnpb::BackupReadRequest>(request));
    if (path.ends_with("Blocks/List")) return List(As<blockspb::ListRequest>(request));
    if (path.ends_with("Blocks/Read")) return Read(As<blockspb::Blocks>(request));
    if (path.ends_with("Blocks/Refill")) return TakeRefill(As<blockspb::RefillRequest>(request));
    if (path.ends_with("Hold") && As<blockspb::HoldRequest>(request).renews() && drops_holds)
      return Status(StatusCode::kFailedPrecondition, "released");
    blockspb::HoldReply held;
    held.mutable_old_trash()->set_end(1);
    return path.ends_with("Hold") ? held.SerializeAsString() : std::string();
  }
  env::Duration timeout() const override { return env::seconds(1); }
  bool stops() const override { return stopping; }
  env::Time Now() const override { return {env::Duration(nanos_.load())}; }
  void Pause(env::Duration time) override { nanos_ += std::max<int64_t>(time.count(), 0); }

  ClusterData data;
  std::map<uint64_t, std::set<uint32_t>> lost;
  uint64_t id = 7, identity = 70, applied_index = 100;
  uint32_t format = 7;
  env::Duration call_time{0};
  bool files_are_down = false, drops_holds = false, upgraded = false, stopping = false;
  bool listed_without_trash = false;           // the last time
  env::Time old_disks_read_at;                 // until then, nothing seems to be lacking
  std::map<std::string, std::string> records;  // of both stores
  std::string stamp;
  std::atomic<uint64_t> blocks_read = 0;

 private:
  template <class Message>
  static Message As(const std::string& bytes) {
    Message message;
    CHECK(message.ParseFromString(bytes));
    return message;
  }

  std::string Plan() const {
    cairnpb::BackupPlan plan;
    plan.set_cluster(id);
    plan.set_applied_index(applied_index);
    plan.mutable_head()->set_format_version(format);
    plan.mutable_head()->set_last_group(2);
    plan.mutable_head()->set_identity(identity);
    plan.mutable_head()->set_upgraded(upgraded);
    plan.mutable_head()->set_unix_seconds(1'800'000'000 + Now().since_start / env::seconds(1));
    for (const uint64_t group : {1, 2}) {
      cairnpb::BackupPlan::Source& source = *plan.add_sources();
      source.mutable_store()->set_group(group);
      source.mutable_store()->set_name(group == 1 ? "default" : "files");
      source.mutable_store()->set_kind(group == 1 ? "etcd" : "files");
      source.add_holders()->set_name("m1");
    }
    return plan.SerializeAsString();
  }

  std::string ReadStore(const cairnpb::BackupReadRequest& request) const {
    using cairnpb::BackupPiece;
    std::vector<std::string> pieces;
    for (const auto& [key, value] : data.keys) archive::AppendEntry("\1" + key, value, &pieces);
    for (const auto& [key, value] : records)
      archive::AppendEntry(std::string{3, mvcc::kSystemRecordPrefix} + key, value, &pieces);
    archive::AppendEntry("\4", "point", &pieces);
    BackupPiece piece;
    piece.set_outcome(request.number() < pieces.size() ? BackupPiece::PIECE : BackupPiece::END);
    if (request.number() < pieces.size()) piece.set_data(pieces[request.number()]);
    piece.set_stamp(stamp);
    if (!stamp.empty() && request.unless() == stamp) piece.set_outcome(BackupPiece::UNCHANGED);
    if (request.group() == 2 && files_are_down) piece.set_outcome(BackupPiece::FAILED);
    return piece.SerializeAsString();
  }

  std::string List(const blockspb::ListRequest& request) {
    listed_without_trash = request.without().end() > 0;
    blockspb::ListReply reply;
    reply.set_last_extent(1000);
    if (request.old_disks() != blockspb::ListRequest::IGNORE && Now() < old_disks_read_at)
      reply.set_unread_disks(1);
    if (request.lacking() && Now() < old_disks_read_at) return reply.SerializeAsString();
    for (const auto& [number, blocks] : data.blocks)
      reply.set_named_bytes(reply.named_bytes() + blocks.size() * objects::kBlockDataBytes);
    const auto extent = data.blocks.lower_bound(request.from());
    if (extent == data.blocks.end()) return reply.SerializeAsString();
    reply.set_next(extent->first + 1);
    if (request.lacking() && lost[extent->first].empty()) return reply.SerializeAsString();
    *reply.add_extents() = NoBlocksOf({extent->first, 1});
    for (const uint32_t block : extent->second) AddBlock(block, reply.mutable_extents(0));
    return reply.SerializeAsString();
  }

  std::string Read(const blockspb::Blocks& blocks) {
    blockspb::ReadReply reply;
    for (const uint32_t block : NumbersOf(blocks)) {
      if (lost[blocks.extent()].contains(block)) {
        reply.set_lost(reply.lost() + 1);
        continue;
      }
      AddBlock(block, reply.mutable_found());
      reply.mutable_data()->append(BlockOf(blocks.extent(), block));
      ++blocks_read;
    }
    return reply.SerializeAsString();
  }

  Result<std::string> TakeRefill(const blockspb::RefillRequest& request) {
    const uint64_t extent = request.blocks().extent();
    std::string right;
    for (const uint32_t block : NumbersOf(request.blocks())) {
      right += BlockOf(extent, block);
      lost[extent].erase(block);
    }
    CHECK(right == request.data());
    if (request.last() && !lost[extent].empty()) return Status(StatusCode::kDataLoss, "lacks");
    return std::string();
  }

  std::mutex mutex_;
  std::atomic<int64_t> nanos_ = 0;
};

}  // namespace cairn::backup
