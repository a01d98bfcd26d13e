// Cluster: what a backup or a refill sees of the running cluster, and of its own process. That is a
// command, or a member. All calls block, and any number of threads may make them.
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <vector>

#include "proto/cairn/blocks.pb.h"
#include "src/base/status.h"
#include "src/env/time.h"
#include "src/objects/extent.h"
#include "src/operations/backups/calls.h"

namespace cairn::backup {

inline constexpr uint32_t kCallBlocks = 256;  // the most that one call carries

inline constexpr size_t kTransferThreads = 4;  // of a backup or a refill, for each member

// The members that may share the bytes of a backup or a refill.
struct Team {
  // Those that should move the extent's bytes: the ones next to its disks, or else all.
  std::vector<std::string> Near(const blockspb::Blocks& extent) const;

  std::string self;
  std::vector<std::string> members;  // in order; empty: this process is no member
};

class Cluster {
 public:
  virtual ~Cluster() = default;

  // It goes on trying for a while, unless the error IsFinal. Cancelled: the process stops.
  virtual Result<std::string> Call(const std::string& path, const std::string& request) = 0;
  static bool IsFinal(const Status& error);
  // Of one attempt.
  virtual env::Duration timeout() const = 0;
  // A line for people.
  virtual void Report(const std::string& /*line*/) {}
  virtual void CountBytes(uint64_t /*bytes*/) {}
  virtual bool stops() const { return false; }

  // Like Call. The calls of one `line` go to one member, while that answers. It is below
  // kTransferThreads, and has one thread at a time.
  virtual Status Refill(size_t line, const std::shared_ptr<const blockspb::RefillRequest>& request);
  virtual Team team() const { return {}; }
  // Asks another member of the team, once.
  virtual Result<blockspb::SaveReply> SaveAt(const std::string& member,
                                             const blockspb::SaveRequest& request);

  virtual env::Time Now() const;
  virtual void Pause(env::Duration time);
  // For work beside the calling thread. The simulator has no threads, so it defers that.
  virtual std::launch launch() const;

  template <class Request, class Answer>
  Result<Answer> Ask(const frontend::Call<Request, Answer>& call,
                     const std::type_identity_t<Request>& request = {}) {
    return frontend::ParseAnswer<Answer>(Call(call.path, frontend::Serialize(request)));
  }
  // Its data fits its blocks.
  Result<blockspb::ReadReply> ReadBlocks(const blockspb::Blocks& blocks);
};

// Counts the bytes of several threads, and limits their rate.
class Meter {
 public:
  // 0: no limit.
  Meter(Cluster& cluster, uint64_t bytes_a_second)
      : cluster_(cluster), rate_(bytes_a_second), due_(cluster.Now()), last_line_(due_) {}

  void Pass(uint64_t bytes);
  uint64_t bytes();
  bool is_limited() const { return rate_ != 0; }
  // True every two seconds. For one thread.
  bool IsTimeToReport();

 private:
  Cluster& cluster_;
  const uint64_t rate_;
  std::mutex mutex_;
  uint64_t bytes_ = 0;
  env::Time due_, last_line_;
};

blockspb::Blocks NoBlocksOf(objects::ExtentId extent);
// It lies behind the others.
void AddBlock(uint32_t block, blockspb::Blocks* to);
std::vector<uint32_t> NumbersOf(const blockspb::Blocks& blocks);

}  // namespace cairn::backup
