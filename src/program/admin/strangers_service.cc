#include "src/program/admin/strangers_service.h"

#include <algorithm>
#include <list>
#include <utility>

#include "src/base/log.h"
#include "src/env/routine.h"
#include "src/services/common/strangers.h"
#include "src/services/etcd/wiring/etcd_front_end.h"

namespace cairn::admin {
namespace {

constexpr env::Duration kStrangersPatience = env::seconds(2), kStrangersLook = env::milliseconds(5);
// With this request, a member tells only its own.
constexpr std::string_view kOwnStrangers = "own";

struct AskedMember final : http::FollowingReceiver {
  size_t OnMessage(std::string message) override { return OnPiece(std::move(message)); }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string piece) override {
    answer += piece;
    return 0;
  }
  size_t unsent_bytes() const override { return 0; }
  void OnDone(const Status&) override { waits = false; }
  void OnSuspended(http::Suspended) override { waits = false; }

  std::string name, answer;
  bool waits = false;
  std::unique_ptr<http::LocalCall> call;
};

class StrangersService final : public frontend::Running {
 public:
  StrangersService(member::HostView& host, relay::Relay& members)
      : host_(host), members_(members), own_(host.executor()) {}

  void Describe(cairnpb::Vitals*) const override {}
  std::vector<frontend::RootCall> RootCalls() override {
    return {{frontend::kStrangersCall,
             [this](std::string_view request, env::Time, frontend::RootCall::Answer answer) {
               if (request == kOwnStrangers) return answer(codec::Encode(own_.List()));
               rounds_.Start(++last_round_, Gather(std::move(answer)));
             }}};
  }

 private:
  // Members trust each other's word on who calls.
  void Ask(const membership::Member& member, AskedMember& asked) {
    asked.name = member.name.empty() ? log::Hex(member.id.value) : member.name;
    auto call =
        members_.Start(member.id, kFirstGroup,
                       {.path = frontend::kStrangersCall, .peer = {}, .common_name = "root"},
                       /*streaming=*/false, &asked);
    if (!call.ok()) return;
    asked.waits = true;
    asked.call = *std::move(call);
    asked.call->Send(kOwnStrangers);
  }

  env::Routine<> Gather(frontend::RootCall::Answer answer) {
    std::list<AskedMember> others;
    for (const membership::Member& member : host_.group().cluster().Members()) {
      if (member.id != host_.self() && !member.is_witness) Ask(member, others.emplace_back());
    }
    const env::Time until = host_.executor().Now() + kStrangersPatience;
    while (host_.executor().Now() < until && std::ranges::any_of(others, &AskedMember::waits)) {
      co_await env::Sleep(host_.executor(), kStrangersLook);
    }
    frontend::StrangerList all{.seconds = UINT64_MAX};
    frontend::Merge(own_.List(), &all);
    for (const AskedMember& other : others) {
      const auto list = codec::Parse<frontend::StrangerList>(other.answer);
      list ? frontend::Merge(*list, &all) : all.silent.push_back(other.name);
    }
    answer(codec::Encode(all));
  }

  member::HostView& host_;
  relay::Relay& members_;
  frontend::Strangers own_;
  uint64_t last_round_ = 0;
  env::RoutineSet<uint64_t> rounds_;
};

}  // namespace

std::unique_ptr<frontend::Running> ServeStrangers(member::HostView& host,
                                                  etcd::EtcdFrontEnd& front_end) {
  return std::make_unique<StrangersService>(host, front_end.router().to_members());
}

}  // namespace cairn::admin
