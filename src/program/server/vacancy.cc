#include "src/program/server/vacancy.h"

#include <algorithm>
#include <utility>

#include "src/base/fixed_words.h"
#include "src/cluster/membership/introduction.h"

namespace cairn::server {
namespace {

constexpr size_t kMostCallers = 64;

}  // namespace

Vacancy::Vacancy(env::Env env, Hooks hooks)
    : env_(env),
      hooks_(std::move(hooks)),
      options_(),
      bury_(env.executor, [this] { dropped_.clear(); }) {}

Status Vacancy::Listen(const std::vector<membership::Url>& urls) {
  for (const membership::Url& url : urls) {
    auto listener = env_.network.Listen(
        url.ToAddress(),
        [this](std::unique_ptr<env::Stream> stream) { OnAccept(std::move(stream)); });
    if (!listener.ok()) return listener.status();
    listeners_.push_back(*std::move(listener));
  }
  return OkStatus();
}

void Vacancy::OnAccept(std::unique_ptr<env::Stream> stream) {
  if (callers_.size() == kMostCallers) Drop(*callers_.front());
  transport::Incoming::Owner* const owner = this;
  callers_.push_back(
      std::make_unique<transport::Incoming>(env_.executor, options_, std::move(stream), owner));
  callers_.back()->Start();
}

bool Vacancy::OnHello(transport::Incoming& from, const transport::Hello& hello) {
  transport::Answer answer;
  if (hello.channel < transport::kIntroductionChannel) hooks_.sought(hello);
  if (hello.channel == transport::kIntroductionChannel) {
    if (std::optional<std::string> introduction = hooks_.introduction()) {
      answer.version = std::min(hello.versions.highest, transport::kMaxVersion);
      from.Introduce(answer, {0, *std::move(introduction), {}});
      return false;
    }
  }
  answer.verdict = transport::Verdict::kNoClusterYet;
  answer.reason = FixedWords(Reason::kPeerHasNoData);
  from.Refuse(answer);
  Drop(from);
  return false;
}

void Vacancy::Drop(transport::Incoming& caller) {
  caller.Close();
  const auto at = std::ranges::find_if(callers_, [&](const auto& c) { return c.get() == &caller; });
  dropped_.push_back(std::move(*at));
  callers_.erase(at);
  bury_.Request();
}

}  // namespace cairn::server
