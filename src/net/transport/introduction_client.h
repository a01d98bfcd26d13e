// IntroductionClient: a process that is not a member yet asks members, at their peer ports, who is
// in the cluster. Format: docs/reference/formats/wire.md, "Introduction". The caller interprets the
// answer.
//
// Use it on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/rotation.h"
#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/net/transport/send_queue.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {

// A process that also asks for a place in the cluster. Older members ignore that.
struct Applicant {
  uint64_t nonce = 0;  // random for each process, and not 0
  uint64_t token = 0;  // tells which cluster it means
  std::string name;
  std::vector<std::string> urls;
};

// CreateWithGate for a member that answers applicants with `answer`, not with Options::introduction.
Result<std::unique_ptr<Transport>> CreateForApplicants(
    env::Env env, Options options, Receiver* receiver, Gate* gate,
    std::function<std::string(const Applicant&)> answer);

class IntroductionClient final : private env::StreamHandler {
 public:
  // An answer arrived. This call may destroy the object.
  using Done = absl::AnyInvocable<void(std::string_view introduction)>;
  // An address gave no answer. This call must not destroy the object.
  using Missed = absl::AnyInvocable<void(const Status& why)>;

  // Starts immediately and tries one address after another. It continues after each answer, until
  // `done` destroys the object. Without `missed`, it logs failures itself.
  IntroductionClient(env::Env env, std::vector<env::Address> addresses, Done done,
                     Missed missed = nullptr, Applicant applicant = {});

 private:
  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override { hello_.WriteTo(*stream_); }
  void OnClosed(const Status& why) override;

  void Dial();
  void Failed(const Status& why);

  env::Env env_;
  const std::vector<env::Address> addresses_;
  Done done_;
  Missed missed_;
  const Applicant applicant_;
  Rotation<env::Address> rotation_{addresses_};
  env::Timer timer_{env_.executor};
  std::unique_ptr<env::Stream> stream_;
  SendQueue hello_;
  HandshakeReader answer_{HandshakeReader::Kind::kAnswer};
  bool answered_ = false;
  std::unique_ptr<FrameReader> frame_;
  env::LogLimit log_limit_;
};

}  // namespace cairn::transport
