#include "src/services/etcd/api/locks/inner_call.h"

#include <utility>

namespace cairn::etcd {

void InnerCall::Start(const CallOrigin& origin, std::string_view path, std::string_view message,
                      Done done) {
  CHECK(done_ == nullptr, "the call before has not ended");
  done_ = std::move(done);
  answer_.clear();
  auto call = server_.StartLocal(origin.InfoFor(path), this);
  if (!call.ok()) return OnDone(call.status());
  call_ = *std::move(call);
  call_->Send(message);
}

void InnerCall::Finish() {
  call_.reset();
  Done done = std::exchange(done_, nullptr);
  if (status_.ok()) {
    done(std::move(answer_));
  } else {
    done(status_);
  }
}

namespace {

class RelayedCall final : public http::AnswerMaker {
 public:
  RelayedCall(InnerCalls calls, http::UnaryCall call, Convert convert)
      : call_(call), convert_(std::move(convert)), inner_(calls) {}
  void Start(const CallOrigin& origin, std::string_view path, std::string_view message) {
    inner_.Start(origin, path, message, [this](const Result<std::string>& answer) {
      Result<std::string> converted = answer.ok() ? convert_(*answer) : answer;
      if (converted.ok()) {
        call_.ReplyToWrite(*std::move(converted));
      } else {
        call_.Fail(converted.status());
      }
    });
  }

 private:
  http::UnaryCall call_;
  Convert convert_;
  InnerCall inner_;
};

}  // namespace

void Relay(InnerCalls calls, const http::CallInfo& info, std::string_view path,
           std::string_view message, http::UnaryCall call, Convert convert) {
  if (call.cancelled()) return;
  auto made = std::make_unique<RelayedCall>(calls, call, std::move(convert));
  RelayedCall& relayed = *made;
  call.Attach(std::move(made));
  relayed.Start(CallOrigin(info), path, message);
}

}  // namespace cairn::etcd
