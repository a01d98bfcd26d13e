#include "src/services/s3/gateway/document.h"

#include <optional>
#include <string>
#include <utility>

#include "src/services/s3/gateway/pace.h"
#include "src/services/s3/protocol/body.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

class DocumentReader final : public Progress {
 public:
  DocumentReader(Call& call, const BodyPlan& plan,
                 absl::AnyInvocable<MaybeError(std::string_view)> parse, env::Task then)
      : call_(call),
        decoder_(plan),
        hasher_(plan),
        parse_(std::move(parse)),
        then_(std::move(then)) {}

  void Start(size_t bytes) {
    call_.Admit(bytes, [this, bytes] {
      if (bytes > kSmallBodyBytes) {
        pace_.emplace(call_.context().executor, call_.ticket(), [this] { return text_.size(); });
      }
      call_.exchange().ReadBody();
    });
  }

  void OnUpload(std::string_view piece, bool last) override {
    const size_t before = text_.size();
    const auto append = [this](std::string_view content) { text_ += content; };
    if (auto error = decoder_.Feed(piece, last, append)) return call_.Fail(*error);
    if (auto error = pace_ ? pace_->OnReceived(piece.size(), text_.size()) : std::nullopt) {
      return call_.Fail(*error);
    }
    hasher_.Announce(decoder_.TakeChunks());
    hasher_.Update(std::string_view(text_).substr(before));
    if (!last) return;
    // The operation keeps what it has parsed.
    if (pace_) call_.ticket().Resize(text_.size());
    pace_.reset();
    BodyDigests digests;
    if (auto error = hasher_.Finish(decoder_, &digests)) return call_.Fail(*error);
    if (auto error = parse_(std::exchange(text_, {}))) return call_.Fail(*error);
    then_();
  }

 private:
  Call& call_;
  BodyDecoder decoder_;
  BodyHasher hasher_;
  std::string text_;
  std::optional<Pace> pace_;
  absl::AnyInvocable<MaybeError(std::string_view)> parse_;
  env::Task then_;
};

}  // namespace

env::Future<> ReadDocument(Call& call, absl::AnyInvocable<MaybeError(std::string_view)> parse) {
  const bool completes = call.operation() == OperationNamed("CompleteMultipartUpload");
  const BodyKind kind = completes ? BodyKind::kCompletion : BodyKind::kXml;
  env::Future<> parsed;
  BodyPlan plan;
  if (auto error = PlanBody(call.request(), call.TakePayload(), kind, &plan)) {
    call.Fail(*error);
  } else if (call.operation() == OperationNamed("DeleteObjects") && plan.md5.empty() &&
             !plan.checksum_given()) {
    call.Fail(ErrorCode::kInvalidRequest,
              "DeleteObjects needs Content-MD5 or an x-amz-checksum header");
  } else {
    call.Keep<DocumentReader>(plan, std::move(parse), parsed.Setter())
        .Start(plan.size.value_or(kMaxXmlBytes));
  }
  return parsed;
}

env::Future<> ReadXml(Call& call, std::string_view root,
                      absl::AnyInvocable<MaybeError(const XmlElement&)> parse) {
  return ReadDocument(call, [root, parse = std::move(parse)](std::string_view document) mutable {
    XmlElement element;
    const MaybeError error = ParseXml(document, root, &element);
    return error ? error : parse(element);
  });
}

}  // namespace cairn::s3
