#include "src/operations/declare/chains.h"

#include <deque>
#include <memory>
#include <span>
#include <utility>

#include "src/services/frontend/client/blocking_client.h"

namespace cairn::declare {
namespace {

// The calls that are under way keep it alive.
class ChainRunner : public std::enable_shared_from_this<ChainRunner> {
 public:
  ChainRunner(const std::vector<Chain>& chains, SendLink send,
              std::function<void(const Status&)> done)
      : send_(std::move(send)), done_(std::move(done)) {
    for (const Chain& chain : chains) LineOf(chain).ready.emplace_back(chain);
  }

  void SendMore() {
    for (Line* line : {&hashing_, &plain_}) {
      while (failure_.ok() && !line->ready.empty() && line->under_way < line->most) {
        const Rest rest = line->ready.front();
        line->ready.pop_front();
        ++line->under_way;
        send_(rest.front(), std::bind_front(&ChainRunner::OnAnswer, shared_from_this(), rest));
      }
    }
    if (hashing_.under_way + plain_.under_way == 0) done_(failure_);
  }

 private:
  using Rest = std::span<const Link>;  // of a chain
  struct Line {
    size_t most;
    size_t under_way = 0;
    std::deque<Rest> ready = {};
  };

  Line& LineOf(Rest rest) { return rest.front().hashes ? hashing_ : plain_; }

  void OnAnswer(Rest rest, const Result<std::string>& answer) {
    --LineOf(rest).under_way;
    const Status taken = rest.front().take(answer);
    if (failure_.ok()) failure_ = taken;
    // Chains that have begun come first, so that an outage leaves few of them half done.
    rest = rest.subspan(1);
    if (!rest.empty()) LineOf(rest).ready.push_front(rest);
    SendMore();
  }

  const SendLink send_;
  const std::function<void(const Status&)> done_;
  Line hashing_{kMostHashesAtOnce}, plain_{kMostCallsAtOnce};
  Status failure_;
};

}  // namespace

void StartChains(const std::vector<Chain>& chains, SendLink send,
                 std::function<void(const Status&)> done) {
  std::make_shared<ChainRunner>(chains, std::move(send), std::move(done))->SendMore();
}

Status RunChains(std::vector<Chain> chains, client::BlockingClient& cluster) {
  std::erase_if(chains, [](const Chain& chain) { return chain.empty(); });
  if (chains.empty()) return OkStatus();
  const auto attempt = [&chains](client::Client& member, client::Client::OnReply done) {
    const auto reply = std::make_shared<client::Client::OnReply>(std::move(done));
    StartChains(
        chains,
        [&member](const Link& link, std::function<void(const Result<std::string>&)> answered) {
          member.Call(link.path, link.request, std::move(answered));
        },
        [reply](const Status& s) { (*reply)(s.ok() ? Result<std::string>(std::string()) : s); });
  };
  return cluster.TryOnce(attempt).status();
}

}  // namespace cairn::declare
