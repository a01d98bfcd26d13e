#include "src/services/s3/gateway/event_json.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>

#include "src/base/hex.h"
#include "src/base/quoted.h"
#include "src/cluster/membership/ip_address.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {
namespace {

// In the order of the kinds.
constexpr std::array<std::string_view, catalogpb::Event::Kind_ARRAYSIZE> kEventNames = {
    "s3:ObjectCreated:Put",
    "s3:ObjectCreated:Post",
    "s3:ObjectCreated:Copy",
    "s3:ObjectCreated:CompleteMultipartUpload",
    "s3:ObjectCreated:PutTagging",
    "s3:ObjectCreated:DeleteTagging",
    "s3:ObjectCreated:PutRetention",
    "s3:ObjectCreated:PutLegalHold",
    "s3:ObjectRemoved:Delete",
    "s3:ObjectRemoved:DeleteMarkerCreated",
    "s3:BucketCreated:*",
    "s3:BucketRemoved:*"};

// The beginnings of MinIO's other names.
constexpr auto kAbsentEvents = std::to_array<std::string_view>(
    {"s3:ObjectAccessed:", "s3:ObjectRemoved:NoOP", "s3:ObjectRemoved:DeleteAllVersions",
     "s3:ObjectRestore:", "s3:ObjectTransition:", "s3:Replication:", "s3:Scanner:",
     "s3:LifecycleDelMarkerExpiration:"});

// MinIO spells a user's header X-Amz-Meta-Like-This, and the others in lower case.
std::string NameInEvent(std::string name) {
  if (!name.starts_with(kMetadataPrefix)) return name;
  for (size_t i = 0; i < name.size(); ++i) {
    if (i == 0 || name[i - 1] == '-') name[i] = absl::ascii_toupper(name[i]);
  }
  return name;
}

void AppendEventMetadata(const catalogpb::Event& event, std::string* out) {
  std::string type = "binary/octet-stream";
  *out += R"(,"userMetadata":{)";
  const auto add = [out](std::string_view name, std::string_view value) {
    absl::StrAppend(out, Quoted(name), ":", Quoted(value), ",");
  };
  for (const catalogpb::Header& header : event.headers()) {
    if (header.name() == "content-type") {
      type = header.value();
    } else {
      add(NameInEvent(header.name()), header.value());
    }
  }
  const catalogpb::Lock& lock = event.object().lock();
  if (lock.has_legal_hold()) add("x-amz-object-lock-legal-hold", lock.legal_hold() ? "ON" : "OFF");
  if (lock.mode() != catalogpb::Lock::NONE) {
    add("x-amz-object-lock-mode", catalogpb::Lock::Mode_Name(lock.mode()));
    add("x-amz-object-lock-retain-until-date", XmlTime(lock.until()));
  }
  absl::StrAppend(out, R"("content-type":)", Quoted(type), R"(},"contentType":)", Quoted(type));
}

void AppendEventObject(const catalogpb::Event& event, std::string_view key, std::string* out) {
  const catalogpb::Object& object = event.object();
  absl::StrAppend(out, R"({"key":)", Quoted(key));
  if (event.kind() < catalogpb::Event::DELETE) {
    if (object.size() > 0) absl::StrAppend(out, R"(,"size":)", object.size());
    absl::StrAppend(out, R"(,"eTag":)", Quoted(object.etag()));
    if (!event.screened()) AppendEventMetadata(event, out);
  }
  if (object.has_version()) absl::StrAppend(out, R"(,"versionId":)", Quoted(VersionText(object)));
  absl::StrAppend(out, R"(,"sequencer":")", absl::AsciiStrToUpper(PaddedHex(event.sequencer())),
                  "\"}");
}

std::string EventRecord(const catalogpb::Event& event, std::string_view key,
                        std::string_view region) {
  const std::string principal = R"("principalId":)" + Quoted(event.access_key());
  const std::string host = Quoted(membership::IpAddressText(event.address()));
  const std::string& bucket = event.bucket().name();
  std::string out;
  out.reserve(1024);
  absl::StrAppend(&out, R"({"eventVersion":"2.0","eventSource":"minio:s3","awsRegion":)",
                  Quoted(region), R"(,"eventTime":")", XmlTime(event.time()), R"(","eventName":)",
                  Quoted(kEventNames.at(event.kind())), R"(,"userIdentity":{)", principal, "}");
  absl::StrAppend(&out, R"(,"requestParameters":{)", principal, R"(,"region":)", Quoted(region),
                  R"(,"sourceIPAddress":)", host, R"(},"responseElements":{})");
  absl::StrAppend(&out, R"(,"s3":{"s3SchemaVersion":"1.0","configurationId":"Config")",
                  R"(,"bucket":{"name":)", Quoted(bucket), R"(,"ownerIdentity":{)", principal,
                  R"(},"arn":)", Quoted("arn:aws:s3:::" + bucket), R"(},"object":)");
  AppendEventObject(event, key, &out);
  absl::StrAppend(&out, R"(},"source":{"host":)", host, R"(,"port":"","userAgent":""}})");
  return out;
}

}  // namespace

std::optional<uint32_t> KindsOfEventName(std::string_view name) {
  uint32_t kinds = 0;
  for (size_t kind = 0; kind < kEventNames.size(); ++kind) {
    const std::string_view own = kEventNames[kind];
    if (name == own || name == std::string(own.substr(0, own.rfind(':'))) + ":*")
      kinds |= 1u << kind;
  }
  const auto begins = [name](std::string_view absent) { return name.starts_with(absent); };
  if (kinds == 0 && std::ranges::none_of(kAbsentEvents, begins)) return std::nullopt;
  return kinds;
}

// Only this record has its key encoded, like a value of a form.
std::string WebhookBodyOf(const catalogpb::Event& event, std::string_view region) {
  const std::string key =
      absl::StrReplaceAll(PercentEncoded(event.key(), UrlPart::kQuery), {{"%20", "+"}});
  return absl::StrCat(R"({"EventName":)", Quoted(kEventNames.at(event.kind())), R"(,"Key":)",
                      Quoted(event.bucket().name() + "/" + event.key()), R"(,"Records":[)",
                      EventRecord(event, key, region), "]}");
}

std::string StreamLineOf(const catalogpb::Event& event, std::string_view region) {
  return absl::StrCat(R"({"Records":[)", EventRecord(event, event.key(), region), "]}\n");
}

}  // namespace cairn::s3
