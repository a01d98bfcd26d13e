// HostedFrontEnd: ZooKeeper's protocol on a member. It has the store `zookeeper` made if the
// cluster lacks it, and serves clients whenever this member's copy of it does.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/member/host_view.h"
#include "src/env/env.h"
#include "src/services/zookeeper/api/front_end.h"

namespace cairn::zookeeper {

// Every member needs this, also one without the front end.
void AddStoreKind(member::HostOptions& options);

struct HostedFrontEndOptions {
  NodeId self{};
  Options options{};
  std::vector<env::Address> listen{};
  // "host:port" for /zookeeper/config, or empty for none. Not set: where it listens, if that suits
  // all of its clients.
  std::optional<std::string> advertise{};
  FrontEnd::AnswerWord words{};
  int64_t quota_bytes = -1;  // unless the store has its own; negative: no limit
  std::function<std::shared_ptr<auth::Login>(member::StoreCopy&)> login_for{};
};

class HostedFrontEnd {
 public:
  // `env` and `host` are those of the store's loop (HostView::OfKind), and `env` has the network of
  // clients. `host` must outlive the front end, but no further turn.
  static Result<std::unique_ptr<HostedFrontEnd>> Make(const env::Env& env, member::HostView& host,
                                                      HostedFrontEndOptions options);
  virtual ~HostedFrontEnd() = default;

  virtual Facts& facts() = 0;
  // See FrontEnd.
  virtual FrontEnd::Load load() const = 0;
  virtual void Shutdown(env::Duration grace, env::Task done) = 0;
};

}  // namespace cairn::zookeeper
