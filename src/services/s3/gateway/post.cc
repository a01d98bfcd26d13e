// PostObject: an upload from a browser's form. Its fields come first, and carry the signature. The
// file then takes the way of a PUT.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/settings.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/form.h"
#include "src/services/s3/protocol/forwarding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/names.h"

namespace cairn::s3 {
namespace {

MaybeError DescribeForm(const Request& request, catalogpb::Put* put) {
  if (auto error = CheckCannedAcl(request.Header("acl").value_or("private"))) return error;
  if (const std::string_view tagging = request.Header("tagging").value_or(""); !tagging.empty()) {
    XmlElement root;
    if (auto error = ParseXml(tagging, "Tagging", &root)) return error;
    if (auto error = ReadTagging(root, kMaxObjectTags, put->mutable_tags())) return error;
  }
  return StoreHeaders(request, put->mutable_headers());
}

class FormReceiver final : public Progress {
 public:
  FormReceiver(Call& call, std::string_view boundary)
      : call_(call), decoder_(boundary), location_(UrlOfClient(call.request())) {
    if (!location_.ends_with('/')) location_ += '/';
  }

  void OnUpload(std::string_view piece, bool last) override {
    at_end_ = last;
    if (ready_) return PassOn(piece);
    const bool had_fields = decoder_.at_file();
    if (auto error = decoder_.FeedFields(piece)) return call_.Fail(*error);
    if (had_fields) return;
    if (decoder_.at_file()) return OnFields();
    if (last) call_.Fail(CutOff());
  }

 private:
  static Error CutOff() { return {ErrorCode::kMalformedPOSTRequest, "the form ends too early"}; }

  void OnFields() {
    call_.exchange().PauseBody();
    NamedValues fields = decoder_.TakeFields();
    if (auto error = InsertFileName(decoder_.file_name(), &fields)) return call_.Fail(*error);
    const std::string& bucket = call_.request().bucket;
    if (FindValue(fields, "bucket").value_or(bucket) != bucket) {
      return call_.Fail(ErrorCode::kAccessDenied, "the form is for another bucket");
    }
    if (!FindValue(fields, "bucket")) fields.emplace_back("bucket", bucket);
    const auto field = std::ranges::find(fields, "key", &NamedValues::value_type::first);
    if (field == fields.end()) {
      return call_.Fail(ErrorCode::kInvalidArgument, "the form needs a field key before its file");
    }
    std::string key = field->second;
    if (auto error = CheckKey(key)) return call_.Fail(*error);
    call_.AcceptForm(std::move(key), std::move(fields), [this] { OnSigned(); });
  }

  void OnSigned() {
    const Request& request = call_.request();
    const int64_t now = call_.context().executor.UnixNanos() / 1'000'000'000;
    catalogpb::Write write = call_.NewWrite();
    write.mutable_put()->set_from_form(true);
    BodyPlan plan;
    if (auto error = CheckFormPolicy(request.link_headers, now, &sizes_)) return call_.Fail(*error);
    if (auto error = DescribeForm(request, write.mutable_put())) return call_.Fail(*error);
    if (auto error = PlanBody(request, {}, BodyKind::kObject, &plan)) return call_.Fail(*error);
    const auto begin = [this] {
      ready_ = true;
      call_.exchange().ReadBody();
      PassOn({});
    };
    receiver_ = StoreContent(call_, std::move(write), std::move(plan), begin,
                             [this](const auto& object, auto& fields) { Answer(object, fields); });
  }

  // Nothing is stored unless the receiver hears of the end.
  void PassOn(std::string_view piece) {
    if (has_file_) return;
    has_file_ = decoder_.FeedFile(piece, [this](std::string_view content) {
      size_ += content.size();
      if (size_ <= sizes_.most && !content.empty()) receiver_->OnUpload(content, false);
    });
    if (call_.ended()) return;
    if (size_ > sizes_.most || (has_file_ && size_ < sizes_.least)) {
      return call_.Fail(
          size_ > sizes_.most ? ErrorCode::kEntityTooLarge : ErrorCode::kEntityTooSmall,
          "the form's policy allows " + std::to_string(sizes_.least) + " to " +
              std::to_string(sizes_.most) + " bytes");
    }
    if (has_file_) return receiver_->OnUpload({}, true);
    if (at_end_) call_.Fail(CutOff());
  }

  void Answer(const catalogpb::Object& object, http::AnswerFields& fields) {
    const Request& request = call_.request();
    const std::string etag = QuotedEtag(object.etag());
    std::string redirect(request.Header("success_action_redirect")
                             .value_or(request.Header("redirect").value_or("")));
    if (redirect.starts_with("http://") || redirect.starts_with("https://")) {
      const std::string fragment = redirect.substr(std::min(redirect.find('#'), redirect.size()));
      redirect.resize(redirect.size() - fragment.size());
      redirect.append(redirect.find('?') == std::string::npos ? "?" : "&");
      redirect.append("bucket=").append(request.bucket);
      redirect.append("&key=").append(PercentEncoded(request.key, UrlPart::kQuery));
      redirect.append("&etag=").append(PercentEncoded(etag, UrlPart::kQuery));
      return call_.Reply(303, fields.Add("Location", redirect + fragment));
    }
    location_ += PercentEncoded(request.key, UrlPart::kPath);
    fields.Add("Location", location_);
    const auto status = request.Header("success_action_status");
    if (status != "201") return call_.Reply(status == "200" ? 200 : 204, fields);
    XmlWriter xml("PostResponse");
    xml.Text("Location", location_).Text("Bucket", request.bucket).Text("Key", request.key);
    call_.Reply(201, fields.Add("Content-Type", "application/xml"),
                xml.Text("ETag", etag).Finish());
  }

  Call& call_;
  FormDecoder decoder_;
  std::string location_;
  SizeRange sizes_;
  uint64_t size_ = 0;
  std::unique_ptr<Progress> receiver_;
  bool ready_ = false;     // the receiver
  bool has_file_ = false;  // all of it
  bool at_end_ = false;    // of the body
};

}  // namespace

bool IsForm(const Request& request) {
  return request.raw.method == "POST" && !request.bucket.empty() && request.key.empty() &&
         request.query.empty();
}

void PostObject(Call& call) {
  const auto boundary = BoundaryOf(call.request().Header("content-type").value_or(""));
  if (!boundary || !call.request().query.empty()) {
    return call.Fail(ErrorCode::kMalformedPOSTRequest,
                     "a POST to a bucket must be a form in multipart/form-data, without a query");
  }
  call.Keep<FormReceiver>(*boundary);
  call.exchange().ReadBody();
}

}  // namespace cairn::s3
