// BatchingClient: what all Clients share. It limits the open requests, and makes one command of the
// writes of a turn.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/client/client.h"

namespace cairn::objects {

class LongWrite;

class BatchingClient : public Client {
 public:
  void SetSession(Session* session) final { session_ = session; }
  void Write(catalogpb::Write write, Done<catalogpb::WriteReply> done) final;

 protected:
  BatchingClient(env::Executor& executor, const ClientOptions& options);

  // False: too many requests are open, and `done` has been taken to say so. True: `done` now
  // makes one page of a list of versions, so that this loop sorts them and not the store's.
  bool BeginRead(const catalogpb::Read& read, Done<catalogpb::ReadReply>& done);
  void EndRead() { --open_; }
  // Flush runs at the end of this turn, after its writes have been proposed.
  void RequestFlush() { end_turn_.Request(); }
  virtual void Flush() {}

 private:
  using WriteDone = Done<catalogpb::WriteReply>;

  template <class Callback, class Answer>
  void Later(Callback done, Answer answer);
  void Continue(std::unique_ptr<LongWrite> write, WriteDone done);
  void AddToBatch(catalogpb::Write write, WriteDone done);
  void EndBatch();

  env::Executor& executor_;
  const ClientOptions options_;
  Session* session_ = nullptr;
  size_t open_ = 0;  // reads and writes
  size_t open_bytes_ = 0;

  // The writes of this turn.
  catalogpb::Batch batch_;
  std::vector<WriteDone> batch_dones_;
  size_t batch_weight_ = 0;
  size_t batch_bytes_ = 0;

  std::vector<env::Task> refused_;  // answered in the next turn
  env::TurnTask end_turn_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
