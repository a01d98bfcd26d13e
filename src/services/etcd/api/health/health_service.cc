#include "src/services/etcd/api/health/health_service.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/grpc/health.pb.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

std::string Answer(HealthCheckResponse::ServingStatus status) {
  HealthCheckResponse response;
  response.set_status(status);
  return response.SerializeAsString();
}

HealthCheckResponse::ServingStatus StatusOf(bool serving) {
  return serving ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

}  // namespace

// One client's Watch. While a slow client has unread updates, no more are queued. It gets the
// latest status when it has caught up.
class HealthService::WatchStream final : public http::StreamHandler {
 public:
  WatchStream(std::shared_ptr<Streams> streams, http::StreamCall call)
      : streams_(std::move(streams)), number_(++streams_->last), call_(std::move(call)) {
    streams_->open.emplace(number_, this);
  }
  ~WatchStream() override { streams_->open.erase(number_); }

  void OnMessage(std::string_view message) override {
    if (watching_) return;  // the method accepts one request
    HealthCheckRequest request;
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return call_.Finish(MalformedRequest());
    }
    watching_ = true;
    known_ = request.service().empty();
    Update();
  }
  void OnHalfClose() override {
    if (!watching_) call_.Finish(MalformedRequest());
  }
  void OnCancelled() override { watching_ = false; }
  void OnDrained() override { Update(); }
  std::optional<http::Suspended> Suspend() override {
    if (!watching_) return http::Suspended();
    HealthCheckRequest request;
    if (!known_) request.set_service("unknown");
    return http::Suspended{.messages = {request.SerializeAsString()}};
  }

  void Update() {
    if (!watching_ || streams_->service == nullptr || call_.unsent_bytes() > 0) return;
    const auto now =
        known_ ? StatusOf(streams_->service->Serving()) : HealthCheckResponse::SERVICE_UNKNOWN;
    if (sent_ == now) return;
    sent_ = now;
    call_.Send(Answer(now));
  }

 private:
  std::shared_ptr<Streams> streams_;
  const uint64_t number_;
  http::StreamCall call_;
  bool watching_ = false;
  bool known_ = false;
  std::optional<HealthCheckResponse::ServingStatus> sent_;
};

HealthService::HealthService(Methods& methods, const ThisMember& member,
                             const alarm::Alarms& alarms)
    : member_(member), alarms_(alarms), streams_(std::make_shared<Streams>(Streams{this})) {
  constexpr auto kNothing = Methods::Needs::kNothing;
  methods.HandleUnary("/grpc.health.v1.Health/Check", this, &HealthService::Check, kNothing);
  methods.HandleStream("/grpc.health.v1.Health/Watch", this, &HealthService::Watch, kNothing);
}

HealthService::~HealthService() { streams_->service = nullptr; }

void HealthService::Check(const http::CallInfo&, std::string_view message, http::UnaryCall call) {
  HealthCheckRequest request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size())))
    return call.Fail(MalformedRequest());
  if (request.service().empty()) return call.Reply(Answer(StatusOf(Serving())));
  for (const auto type : {alarm::Type::kNoSpace, alarm::Type::kCorrupt, alarm::Type::kFenced}) {
    if (request.service() == HealthNameOf(type))
      return call.Reply(Answer(StatusOf(!alarms_.IsRaised(type))));
  }
  call.Fail({StatusCode::kNotFound, "unknown service"});
}

std::unique_ptr<http::StreamHandler> HealthService::Watch(const http::CallInfo&,
                                                          http::StreamCall call) {
  return std::make_unique<WatchStream>(streams_, std::move(call));
}

void HealthService::OnReplicaChanged() {
  streams_->ForEach([](WatchStream& stream) { stream.Update(); });
}

}  // namespace cairn::etcd
