#include "src/net/transport/introduction_client.h"

#include <utility>

#include "src/base/check.h"
#include "src/base/fixed_words.h"
#include "src/base/log.h"

namespace cairn::transport {
namespace {

constexpr env::Duration kTimeout = env::seconds(5);
constexpr env::Duration kBetweenTries = env::milliseconds(200);
constexpr size_t kMaxIntroductionBytes = 1 << 20;

}  // namespace

IntroductionClient::IntroductionClient(env::Env env, std::vector<env::Address> addresses, Done done,
                                       Missed missed, Applicant applicant)
    : env_(env),
      addresses_(std::move(addresses)),
      done_(std::move(done)),
      missed_(std::move(missed)),
      applicant_(std::move(applicant)) {
  CHECK(!addresses_.empty());
  timer_.Soon([this] { Dial(); });
}

void IntroductionClient::Dial() {
  answer_ = HandshakeReader(HandshakeReader::Kind::kAnswer);
  answered_ = false;
  frame_ = std::make_unique<FrameReader>(kMaxIntroductionBytes);
  hello_.Clear();
  timer_.After(kTimeout,
               [this] { Failed(Status(StatusCode::kDeadlineExceeded, "no answer in time")); });
  stream_ = env_.network.Connect(rotation_.current());
  stream_->Start(this);
}

void IntroductionClient::Failed(const Status& why) {
  if (missed_) {
    missed_(why);
  } else if (const auto left_out = log_limit_.Allow(env_.executor.Now())) {
    log::Warn("cannot get the list of members, trying the next address",
              {{"address", rotation_.current().text}, {"error", why}, {"left-out", *left_out}});
  }
  stream_.reset();
  rotation_.Advance();
  timer_.After(kBetweenTries, [this] { Dial(); });
}

void IntroductionClient::OnConnected() {
  Hello hello;
  hello.channel = kIntroductionChannel;
  hello.cluster = ClusterId(applicant_.token);
  hello.from = NodeId(applicant_.nonce);
  hello.name = applicant_.name;
  hello.urls = applicant_.urls;
  hello_.PushRaw(EncodeHello(hello));
  hello_.WriteTo(*stream_);
}

void IntroductionClient::OnData(std::string_view bytes) {
  if (!answered_) {
    const auto whole = answer_.Take(&bytes);
    if (!whole.ok()) return Failed(whole.status());
    if (!*whole) return;
    Answer answer;
    if (!answer_.DecodeAnswer(&answer)) {
      return Failed(Status(StatusCode::kDataLoss, "the answer is malformed"));
    }
    if (answer.verdict != Verdict::kAccepted) {
      return Failed(WithReason({StatusCode::kFailedPrecondition, "refused: " + answer.reason}));
    }
    answered_ = true;
  }
  ReceivedFrame frame;
  const auto whole = frame_->Take(&bytes, &frame);
  if (!whole.ok()) return Failed(whole.status());
  if (!*whole) return;
  const std::string introduction(frame.payload.view());
  // Asks the next member, unless `done` ends the search.
  timer_.After(kBetweenTries, [this] {
    stream_.reset();
    rotation_.Advance();
    Dial();
  });
  done_(introduction);
}

void IntroductionClient::OnClosed(const Status& why) {
  Failed(why.ok() ? Status(StatusCode::kUnavailable, "closed by the other side") : why);
}

}  // namespace cairn::transport
