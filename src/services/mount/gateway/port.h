// MountPort: the gateway's side on the first data loop. It has the connections, and pairs them to links.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/network.h"
#include "src/env/timer.h"
#include "src/services/mount/gateway/intake.h"
#include "src/services/mount/gateway/reads.h"
#include "src/services/mount/gateway/sides.h"

namespace cairn::mount {

class MountPort final : public PortSide {
 public:
  // `coordinator`, and what `loops` refer to, outlive it. Links begin on the loop `first`.
  MountPort(const std::vector<DataLoops::Loop>& loops, const GatewayOptions& options,
            Bridges<CoordinatorSide>& coordinator, env::Lane first);
  ~MountPort();

  Result<env::Address> Listen(const env::Address& address) { return loops_.Listen(address); }
  // Takes no more connections, and sends all mounts to other members.
  void Shut();
  // Reads the sources, and stores their bytes as new segments.
  void Copy(std::vector<Source> sources, Tenant tenant, SegmentWrite::Done done);

  void Admit(LinkId link, wire::Welcome welcome, Tenant tenant, env::Lane lane) override;
  void Identify(LinkId link, std::string user, std::string file_system) override;
  void SetUrgent(LinkId link, bool urgent) override;
  void Send(LinkId link, wire::Frame frame) override;
  void SetInlining(LinkId link, Inlining inlining) override;
  void Fetch(LinkId link, uint64_t call, Result<std::vector<Source>> sources) override;
  void End(LinkId link, wire::Farewell farewell) override;

 private:
  class Connection;
  // It has the id of its control connection.
  struct Link {
    std::optional<LinkTraffic> traffic;  // from the Welcome on
    std::deque<wire::Frame> lists;       // that wait while it is paused
    std::unique_ptr<Connection> control;
    std::vector<std::unique_ptr<Connection>> data;  // in the order of their Joins
    uint32_t extra_connections = 0;                 // that it may have
    std::string ticket;                             // these two from the Welcome on
    std::unique_ptr<Intake> intake;
    bool may_write = false;
    env::Lane lane = env::kMainLoop;  // of its coordinator
  };
  struct Copying {
    SegmentWrite::Done done;
    DataLoops::Transfer transfer;
  };

  // Those that links have, or may open.
  size_t linked_connections() const { return 2 * links_.size() + extra_connections_; }
  void Accept(const DataLoops::Accepted& accepted);
  void OnGreeting(LinkId id, wire::Frame frame);
  void Join(std::unique_ptr<Connection> connection, const std::string& ticket);
  // These three return false if the frame does not belong there.
  bool OnControl(LinkId id, Link& link, wire::Frame frame);
  static bool OnData(Link& link, Connection& from, wire::Frame frame, SharedBytes data);
  // `due`: the first change does not wait for the end of a pause.
  static bool TakeChanges(Link& link, bool due = false);
  static void FollowRoom(Link& link);
  void PassOn(LinkId id, Link& link, wire::Frame request);
  void Resume(LinkId id);
  void Drop(LinkId id);
  Link* Find(LinkId id);
  void Tick();

  DataLoops loops_;
  PortContext context_;
  Bridges<CoordinatorSide>& coordinator_;
  const env::Lane first_;
  std::map<LinkId, std::unique_ptr<Connection>> greeting_;  // their first frame has not come
  std::map<LinkId, Link> links_;
  std::map<uint64_t, Copying> copies_;
  size_t extra_connections_ = 0;  // of all links
  uint64_t last_id_ = 0;
  bool ticking_ = false;
  env::Timer tick_;
};

// The ticket of a link, with a secret that nobody can guess.
std::string MakeTicket(LinkId link, env::Executor& executor);

}  // namespace cairn::mount
