// Replay: makes the answer to a transaction whose branches are known, from the history. It reads
// only the state before the transaction. Each range leaves out the keys that earlier operations have
// changed, and gets those that they have put from the request.
//
// So shards keep no answers, and it does not matter which shards have the keys by now.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "src/services/etcd/state/txn/late_txn.h"
#include "src/services/sharding/gateway/overlay.h"
#include "src/services/sharding/gateway/range_read.h"

namespace cairn::sharding {

class Replay final : public Work {
 public:
  struct Spec {
    const etcd::TxnRequest& txn;  // must outlive the replay
    etcd::Past past;
    bool bare = false;  // the answer is that of its only operation
    etcd::CallerPtr caller;
    bool judged = false;  // as in ReadHead
    env::Time deadline;
    // Like CallJob::Reserve. After a no, the replay pauses until Resume.
    std::function<bool(size_t bytes)> reserve;
    std::optional<Now> now = {};  // for the first try; not below past.after
  };
  using Done = absl::AnyInvocable<void(Result<std::unique_ptr<Gathered>>)>;

  // `done` runs once, never within this call.
  static std::shared_ptr<Replay> Start(Context& context, Spec spec, Done done);
  Replay(Context& context, Spec spec, Done done);
  ~Replay() override;

  void Resume();

 private:
  struct Step;

  void Flatten(const etcd::TxnRequest& txn, etcd::PathWalk& walk);
  void Try();
  void OnNow(const Result<Now>& now);
  Status CheckRevisions() const;
  void ReadSome();
  void ReadBeforePut(Step& step);
  void Run(Step& step);
  void Read(Step& step, etcd::RangeRequest request, std::vector<Segment> segments);
  void TryAgain(const Status& why);
  void Finish();
  void AppendTxn(const etcd::TxnRequest& txn, etcd::PathWalk& walk, Gathered* to);
  void AppendResponse(Step& step, Gathered* to);

  Spec spec_;
  Done done_;
  std::vector<Step> steps_;  // the operations on the branches taken
  // A try passes over the steps twice: for the versions before the puts, and then for the ranges.
  bool second_pass_ = false;
  size_t begun_ = 0;      // steps of this pass
  size_t awaited_ = 0;    // their open reads, and the segments of those
  bool resting_ = false;  // until the next turn
  Overlay overlay_;
  uint32_t tries_ = 0;
  bool queued_ = false;     // for its first reservation
  size_t found_bytes_ = 0;  // in this try
  // While the answer is written.
  size_t next_ = 0;
  bool changed_ = false;
};

}  // namespace cairn::sharding
