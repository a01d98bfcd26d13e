// OwnCluster: a Cluster for threads inside a member. Its calls go to the main loop, and need no login.
// That loop only passes their bytes on, without reading or copying them.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "src/base/lifetime.h"
#include "src/services/backup/transfer/cluster.h"
#include "src/services/common/service.h"

namespace cairn::backup {

// Both have a tag, and then a blockspb::SaveRequest or its reply.
inline constexpr uint8_t kSaveRequestNotice = 150, kSaveReplyNotice = 151;

class OwnCluster final : public Cluster {
 public:
  explicit OwnCluster(const frontend::Process& process)
      : executor_(process.env.executor),
        host_(process.host),
        objects_(process.objects),
        call_(process.call_as_root) {}
  ~OwnCluster() override;

  // Open calls end soon, also if the main loop no longer runs.
  void Stop() { stops_ = true; }
  // Call it on the main loop, and only while no other thread uses this. It looks up the team.
  void Resume();
  // Since the last time.
  uint64_t TakeBytes() { return bytes_.exchange(0); }

  Result<std::string> Call(const std::string& path, const std::string& request) override;
  Status Refill(size_t line,
                const std::shared_ptr<const blockspb::RefillRequest>& request) override;
  Team team() const override { return team_; }
  // The replies go to the OwnCluster that has asked last.
  Result<blockspb::SaveReply> SaveAt(const std::string& member,
                                     const blockspb::SaveRequest& request) override;
  env::Duration timeout() const override { return env::seconds(7); }
  void CountBytes(uint64_t bytes) override { bytes_ += bytes; }
  bool stops() const override { return stops_; }

 private:
  using Answer = frontend::RootCall::Answer;
  // Makes a call on the main loop.
  using Begin = std::function<void(Answer)>;

  Result<std::string> Retry(const Begin& begin);
  Result<std::string> Await(const Begin& begin, env::Duration patience);
  void SendSave(NodeId to, const std::string& request, Answer answer);
  void AnswerSave(uint64_t tag, Result<std::string> reply);

  env::Executor& executor_;
  member::HostView& host_;
  const frontend::ObjectStore& objects_;
  const decltype(frontend::Process::call_as_root) call_;
  Team team_;
  std::map<std::string, NodeId> ids_;  // of the team
  std::atomic<bool> stops_ = false;
  std::atomic<uint64_t> bytes_ = 0;
  // These are the main loop's.
  std::map<uint64_t, Answer> saves_;  // by tag
  bool takes_replies_ = false;
  Lifetime lifetime_;
};

}  // namespace cairn::backup
