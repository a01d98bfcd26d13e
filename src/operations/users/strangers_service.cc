#include "src/operations/users/strangers_service.h"

#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/env/routine.h"
#include "src/operations/common/call_as_root.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/strangers.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::users {
namespace {

constexpr env::Duration kStrangersTimeout = env::seconds(2);
// With this request, a member tells only its own.
constexpr char kOwnStrangers[] = "own";

class StrangersService final : public frontend::Running {
 public:
  StrangersService(member::HostView& host, router::StoreRouter& router, frontend::CallTable& calls)
      : host_(host), router_(router), own_(host.executor()) {
    calls.Add(frontend::kStrangersCall, this, &StrangersService::Gather);
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  env::Routine<Result<frontend::StrangerList>> Gather(
      const frontend::Incoming<frontend::kStrangersCall>& call) {
    if (call.request == kOwnStrangers) co_return own_.List();
    const env::Time until = host_.executor().Now() + kStrangersTimeout;
    std::vector<std::pair<std::string, env::Routine<Result<std::string>>>> asked;  // with its name
    for (const membership::Member& member : host_.group().cluster().Members()) {
      if (member.id == host_.self() || member.is_witness) continue;
      asked.emplace_back(member.name.empty() ? log::Hex(member.id.value) : member.name,
                         operations::CallAsRoot(host_.executor(), router_, member.id,
                                                frontend::kStrangersCall, kOwnStrangers, until));
      asked.back().second.Start();
    }
    frontend::StrangerList all{.seconds = UINT64_MAX};
    frontend::Merge(own_.List(), &all);
    for (const auto& other : asked) {
      const Result<std::string> bytes = co_await other.second;
      const auto list = codec::Parse<frontend::StrangerList>(bytes.ok() ? *bytes : "");
      list ? frontend::Merge(*list, &all) : all.silent.push_back(other.first);
    }
    co_return all;
  }

  member::HostView& host_;
  router::StoreRouter& router_;
  frontend::Strangers own_;
};

}  // namespace

std::unique_ptr<frontend::Running> ServeStrangers(member::HostView& host,
                                                  router::EtcdFrontEnd& front_end,
                                                  frontend::CallTable& calls) {
  return std::make_unique<StrangersService>(host, front_end.router(), calls);
}

}  // namespace cairn::users
