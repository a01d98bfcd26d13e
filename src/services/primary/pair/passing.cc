#include "src/services/primary/pair/passing.h"

#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/membership/url.h"

namespace cairn::primary {
namespace {

constexpr env::Duration kBetweenProbes = env::milliseconds(50);
constexpr env::Duration kBetweenCancels = env::milliseconds(50);

}  // namespace

Passer::Passer(const env::Env& env, const PairOptions& options, Requests& requests, Holder holder)
    : env_(env), options_(options), requests_(requests), holder_(std::move(holder)) {
  requests_.SetObstacle("the primary at " + Quoted(holder_.url) + " does not answer");
}

void Passer::Serve() {
  if (!confirmed_ || !client_->open()) {
    if (!probing_ && requests_.open() > sent_.size()) Probe();
    return;
  }
  while (RequestPtr request = requests_.Take()) {
    const std::string passed = codec::Encode(
        Passed{options_.name, holder_.revision, request->key, request->input, request->login});
    const http::ClientCallId call = client_->Unary(pass_, passed, this, ++last_tag_,
                                                   options_.lease_time + options_.answer_timeout);
    sent_.emplace(last_tag_, Sent{std::move(request), call});
  }
  CancelAbandonedLater();
}

// The requests wait at the primary, which cannot see the connections of their clients.
void Passer::CancelAbandonedLater() {
  if (sent_.empty() || cancel_timer_.waiting()) return;
  cancel_timer_.After(kBetweenCancels, [this] {
    for (auto next = sent_.begin(); next != sent_.end();) {
      const auto place = next++;
      if (!requests_.IsAbandoned(*place->second.request)) continue;
      const Sent sent = std::move(sent_.extract(place).mapped());
      client_->Cancel(sent.call);
      requests_.Return(sent.request, /*in_doubt=*/true);
    }
    CancelAbandonedLater();
  });
}

void Passer::Abandon() {
  client_.reset();
  for (const auto& [tag, sent] : std::exchange(sent_, {}))
    requests_.Return(sent.request, /*in_doubt=*/true);
}

void Passer::Probe() {
  confirmed_ = false;
  probing_ = true;
  // A primary that stops in order still answers the calls on its old connection.
  if (client_ != nullptr && !client_->open() && !sent_.empty()) return ProbeLater("it is stopping");
  if (client_ == nullptr || !client_->open() || silent_) {
    const Result<membership::Url> url = membership::ParseUrl(holder_.url);
    if (!url.ok()) return ProbeLater(url.status().message());
    Abandon();
    silent_ = false;
    http::ClientOptions named;
    named.metadata.emplace_back(kClusterField, std::to_string(holder_.cluster));
    client_ = std::make_unique<http::GrpcClient>(env_, env_.network.Connect(url->ToAddress()),
                                                 std::move(named), nullptr);
    probe_ = client_->AddMethod(kProbePath);
    pass_ = client_->AddMethod(kPassPath);
  }
  client_->Unary(probe_, codec::Encode(Passed{options_.name, holder_.revision}), this, 0,
                 options_.lease_time);
}

void Passer::OnReply(uint64_t tag, const Status& status, std::string_view message) {
  std::optional<Reply> reply = status.ok() ? codec::Parse<Reply>(message) : std::nullopt;
  const Outcome outcome = reply ? reply->outcome : Outcome::kUnknown;
  if (status.code() == StatusCode::kDeadlineExceeded) silent_ = true;
  if (tag == 0) {
    if (outcome != Outcome::kAnswered)
      return ProbeLater(status.ok() ? "what answers there is not the primary" : status.message());
    if (!client_->open()) return ProbeLater("it is stopping");
    probing_ = false;
    confirmed_ = true;
    return Serve();
  }
  const RequestPtr request = std::move(sent_.extract(tag).mapped().request);
  if (outcome != Outcome::kUnknown && outcome != Outcome::kNotPrimary)
    return requests_.Finish(*request, *std::move(reply));
  confirmed_ = false;
  if (!probing_) ProbeLater(status.ok() ? "it is stepping down" : status.message());
  requests_.Return(request, /*in_doubt=*/outcome == Outcome::kUnknown);
}

void Passer::ProbeLater(const std::string& why) {
  requests_.SetObstacle("cannot reach the primary at " + Quoted(holder_.url) + ": " + why);
  probing_ = true;
  timer_.After(kBetweenProbes, [this] {
    probing_ = false;
    if (requests_.open() > sent_.size()) Probe();
  });
}

}  // namespace cairn::primary
