// OwnCluster: a Cluster for threads inside a member. Its calls go to the first group's loop, and need no login.
// That loop only passes their bytes on, without reading or copying them.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/net/transport/endpoint.h"
#include "src/operations/backups/transfer/cluster.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"

namespace cairn::backup {

inline constexpr transport::Method<blockspb::SaveRequest, blockspb::SaveReply> kSaveWindow{
    150, 151, transport::Channel::kControl};
using SaveEndpoint = transport::Endpoint<blockspb::SaveRequest, blockspb::SaveReply>;

class OwnCluster final : public Cluster {
 public:
  explicit OwnCluster(const frontend::Process& process)
      : executor_(process.env.executor),
        host_(process.host),
        objects_(process.objects),
        calls_(process.calls) {}
  ~OwnCluster() override;

  // Open calls end soon, also if that loop no longer runs.
  void Stop() { stops_ = true; }
  // Call it on that loop, and only while no other thread uses this. It looks up the team.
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
  template <class T>
  using Answer = std::function<void(Result<T>)>;
  // Makes a call on the loop.
  template <class T>
  using Begin = std::function<void(Answer<T>)>;

  Result<std::string> Retry(const Begin<std::string>& begin);
  template <class T>
  Result<T> Await(const Begin<T>& begin, env::Duration wait);
  void SendSave(NodeId to, const blockspb::SaveRequest& request,
                Answer<blockspb::SaveReply> answer);

  env::Executor& executor_;
  member::HostView& host_;
  const frontend::ObjectStore& objects_;
  const frontend::CallTable& calls_;
  Team team_;
  std::map<std::string, NodeId> ids_;  // of the team
  std::atomic<bool> stops_ = false;
  std::atomic<uint64_t> bytes_ = 0;
  std::optional<SaveEndpoint> saves_;  // the loop's; from its first use on
  Lifetime lifetime_;
};

}  // namespace cairn::backup
