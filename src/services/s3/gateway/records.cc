#include "src/services/s3/gateway/records.h"

#include <charconv>
#include <utility>

#include "src/base/hex.h"
#include "src/objects/catalog/versions.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3 {

// A record holds the algorithm's number plus one, so these numbers are part of the format.
static_assert(Algorithm::kCrc32 == Algorithm{0} && Algorithm::kCrc32c == Algorithm{1} &&
              Algorithm::kCrc64nvme == Algorithm{2} && Algorithm::kSha1 == Algorithm{3} &&
              Algorithm::kSha256 == Algorithm{4});

std::string UploadIdText(uint64_t id) { return "u" + PaddedHex(id); }

uint64_t UploadIdOfText(std::string_view text) {
  uint64_t id = 0;
  if (!text.empty()) std::from_chars(text.data() + 1, text.data() + text.size(), id, 16);
  return id != 0 && UploadIdText(id) == text ? id : UINT64_MAX;
}

std::string VersionText(uint64_t version) {
  return version == 0 ? "null" : "v" + PaddedHex(version);
}

std::string VersionText(const catalogpb::Object& object) {
  if (!object.imported_version().empty()) return object.imported_version();
  return VersionText(objects::VersionOf(object));
}

std::optional<uint64_t> VersionOfText(std::string_view text) {
  if (IsImportedVersion(text)) return objects::ImportedVersionOf(text);
  uint64_t id = 0;
  if (!text.empty()) std::from_chars(text.data() + 1, text.data() + text.size(), id, 16);
  return VersionText(id) == text ? std::optional(id) : std::nullopt;
}

void AddVersionFields(const catalogpb::Object& object, bool versioned, http::AnswerFields& fields) {
  if (versioned || object.has_version()) fields.Add("x-amz-version-id", VersionText(object));
  if (object.delete_marker()) fields.Add("x-amz-delete-marker", "true");
}

void AddExpiryField(const catalogpb::Expiry& expiry, http::AnswerFields& fields) {
  if (expiry.time() == 0) return;
  fields.Add("x-amz-expiration", "expiry-date=\"" + HttpTime(expiry.time() / 1000) +
                                     "\", rule-id=\"" +
                                     PercentEncoded(expiry.rule(), UrlPart::kPath) + "\"");
}

std::string QuotedEtag(std::string_view etag) {
  std::string text(etag.size() + 2, '"');
  etag.copy(text.data() + 1, etag.size());
  return text;
}

std::string_view BareEtag(std::string_view text) {
  const bool quoted = text.size() >= 2 && text.starts_with('"') && text.ends_with('"');
  return quoted ? text.substr(1, text.size() - 2) : text;
}

MaybeError StoreHeaders(const Request& request, StoredHeaders* headers) {
  NamedValues read;
  if (auto error = ReadStoredHeaders(request, &read)) return error;
  for (auto& [name, value] : read) {
    catalogpb::Header* header = headers->Add();
    header->set_name(std::move(name));
    header->set_value(std::move(value));
  }
  return std::nullopt;
}

MaybeError ReadImportHeaders(const Request& request, catalogpb::Write* write) {
  const auto header = [&](const char* name) {
    return std::string(request.Header(name).value_or(""));
  };
  const std::string source = header(kImportSource), time = header(kImportTime),
                    version = header(kImportVersion), etag = header(kImportEtag);
  const bool ends = header(kImportFinished) == "true";
  write->mutable_caller()->set_import_source(source);
  if (time.empty() && version.empty() && etag.empty() && !ends) return std::nullopt;
  const auto millis = ParseXmlMillis(time);
  if (source.empty() || (!millis && !ends) || (!version.empty() && !IsImportedVersion(version))) {
    return Error{ErrorCode::kInvalidArgument, "these headers are only for `cairn import-s3`"};
  }
  catalogpb::Origin& origin = *write->mutable_origin();
  origin.set_time(millis.value_or(0));
  origin.set_etag(etag);
  origin.set_version(version);
  origin.set_ends(ends);
  return std::nullopt;
}

void SetChecksum(Algorithm algorithm, const Digest& value, catalogpb::Checksum* checksum) {
  checksum->set_algorithm(static_cast<uint32_t>(algorithm) + 1);
  checksum->set_value(std::string(value.view()));
}

std::optional<Algorithm> AlgorithmOf(const catalogpb::Checksum& checksum) {
  if (checksum.algorithm() == 0 || checksum.algorithm() > kChecksumKinds.size())
    return std::nullopt;
  return static_cast<Algorithm>(checksum.algorithm() - 1);
}

std::string_view ChecksumType(const catalogpb::Checksum& checksum) {
  return checksum.composite() ? "COMPOSITE" : "FULL_OBJECT";
}

std::string ChecksumText(const catalogpb::Checksum& checksum, std::string_view etag) {
  std::string text = Base64(checksum.value());
  const size_t dash = etag.find('-');
  if (checksum.composite() && dash != std::string_view::npos) text += etag.substr(dash);
  return text;
}

void AddChecksumFields(const catalogpb::Object& object, http::AnswerFields& fields) {
  if (const auto algorithm = AlgorithmOf(object.checksum())) {
    fields.Add(KindOf(*algorithm).header, ChecksumText(object.checksum(), object.etag()))
        .Add("x-amz-checksum-type", ChecksumType(object.checksum()));
  }
}

void AddChecksumValue(const catalogpb::Checksum& checksum, std::string_view etag, XmlWriter& xml) {
  if (const auto algorithm = AlgorithmOf(checksum)) {
    xml.Text(KindOf(*algorithm).element, ChecksumText(checksum, etag));
  }
}

void AddChecksumValueAndType(const catalogpb::Object& object, XmlWriter& xml) {
  if (!AlgorithmOf(object.checksum())) return;
  AddChecksumValue(object.checksum(), object.etag(), xml);
  xml.Text("ChecksumType", ChecksumType(object.checksum()));
}

void AddChecksumKind(const catalogpb::Checksum& checksum, XmlWriter& xml) {
  if (const auto algorithm = AlgorithmOf(checksum)) {
    xml.Text("ChecksumAlgorithm", KindOf(*algorithm).name)
        .Text("ChecksumType", ChecksumType(checksum));
  }
}

void AddAccount(std::string_view element, std::string_view account, XmlWriter& xml) {
  xml.Open(element).Text("ID", account).Text("DisplayName", account).Close();
}

}  // namespace cairn::s3
