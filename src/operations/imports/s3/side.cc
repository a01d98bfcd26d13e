#include "src/operations/imports/s3/side.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <tuple>

#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3_import {
namespace {

Status NotLikeS3(std::string_view what) {
  return {StatusCode::kFailedPrecondition, "its " + std::string(what) + " is not like S3's"};
}

std::string NameIn(const s3::XmlElement& parent, std::string_view element, bool encoded) {
  const std::string text(parent.TextOf(element).value_or(""));
  return encoded ? s3::PercentDecoded(text, s3::UrlPart::kQuery).value_or("") : text;
}

Result<ListedVersion> ParseListed(const s3::XmlElement& entry, bool encoded) {
  ListedVersion version;
  version.key = NameIn(entry, "Key", encoded);
  version.id = entry.TextOf("VersionId").value_or("");
  if (version.id == "null") version.id.clear();
  version.marker = entry.name == "DeleteMarker";
  version.latest = entry.TextOf("IsLatest") != "false";
  const std::string_view storage = entry.TextOf("StorageClass").value_or("");
  version.has_class = !storage.empty() && storage != "STANDARD";
  const auto time = s3::ParseXmlMillis(entry.TextOf("LastModified").value_or(""));
  const auto size = s3::ParseNumber(version.marker ? "0" : entry.TextOf("Size").value_or(""));
  if (version.key.empty() || !time || !size) return NotLikeS3("list");
  version.time = *time;
  version.size = *size;
  if (!version.marker) version.etag = entry.TextOf("ETag").value_or("");
  std::erase_if(version.etag, [](char c) { return c == '"' || c < ' '; });
  return version;
}

}  // namespace

std::optional<Status> JudgeImportAnswer(const s3::ClientAnswer& answer) {
  const int status = answer.status;
  // So older MinIOs say that a bucket has no quota.
  if (status == 404 && answer.body.find("\"XMinioAdminNoSuchQuota") != std::string::npos)
    return OkStatus();
  if (status == 404 || status == 412 || status == 416)
    return Status(StatusCode::kNotFound, "it is not there, or has changed");
  if (status == 405) return Status(StatusCode::kAlreadyExists, "the method is not allowed");
  if (status == 429) return Status(StatusCode::kUnavailable, "it is busy");
  if (status == 507) return Status(StatusCode::kResourceExhausted, "the disks are full");
  if ((status != 400 && status != 403) || !answer.body.empty()) return std::nullopt;
  return Status(StatusCode::kFailedPrecondition,
                status == 403 ? "the access key has no permission for it"
                              : "status 400; is it encrypted with a key of its client?");
}

Result<s3::XmlElement> XmlOf(const Result<s3::ClientAnswer>& answer, std::string_view root) {
  if (!answer.ok()) return answer.status();
  s3::XmlElement element;
  if (s3::ParseXml(answer->body, root, &element)) return NotLikeS3(root);
  return element;
}

std::string ListedVersion::IdAtTarget() const {
  if (id.empty() || s3::IsImportedVersion(id)) return id;
  return Hex(s3::Hash(s3::Algorithm::kMd5, id).view());
}

s3::ClientRequest Side::For(std::string method, const std::string& key,
                            s3::NamedValues query) const {
  return {std::move(method), "/" + bucket + (key.empty() ? "" : "/") + key, std::move(query),
          headers};
}

s3::ClientRequest Side::For(std::string method, const ListedVersion& version,
                            s3::NamedValues query) const {
  if (versioned) query.emplace_back("versionId", version.id.empty() ? "null" : version.id);
  return For(std::move(method), version.key, std::move(query));
}

Result<std::string> Side::Setting(const std::string& name) const {
  const auto answer = client.Call(For("GET", "", {{name, ""}}));
  if (answer.ok()) return answer->body;
  const Status why = answer.status();
  if (why.code() != StatusCode::kNotFound && why.reason() != Reason::kS3NotImplemented) return why;
  return std::string();
}

Result<s3::ClientAnswer> Side::Head(const ListedVersion& version, s3::NamedValues query) const {
  s3::ClientRequest request = For("HEAD", version, std::move(query));
  // For an encrypted folder, MinIO's HEAD has another ETag than its list.
  if (version.size > 0 && !version.etag.empty())
    request.headers.emplace_back("if-match", '"' + version.etag + '"');
  return client.Call(std::move(request));
}

Result<VersionDetails> Side::Describe(const ListedVersion& version) const {
  const auto head = Head(version);
  if (!head.ok()) return head.status();
  VersionDetails details;
  s3::Request stored{.link_headers = head->headers};
  if (head->Header("content-type").value_or("").empty())
    stored.link_headers.emplace_back("content-type", "binary/octet-stream");
  if (const auto error = s3::ReadStoredHeaders(stored, &details.headers))
    return Status(StatusCode::kFailedPrecondition, error->message);
  std::ranges::sort(details.headers);
  const auto word = [&](const char* name) {
    return absl::AsciiStrToUpper(std::string(head->Header(name).value_or("")));
  };
  details.encrypted = !word("x-amz-server-side-encryption").empty();
  details.legal_hold = word("x-amz-object-lock-legal-hold");
  details.locked = details.legal_hold == "ON";
  details.mode = word("x-amz-object-lock-mode");
  if (!details.mode.empty()) {
    const auto until = s3::ParseXmlMillis(word("x-amz-object-lock-retain-until-date"));
    if (!until) return NotLikeS3("retention");
    details.until = s3::XmlTime(*until);
    const int64_t now = s3::ParseHttpTime(head->Header("date").value_or("")).value_or(0);
    details.locked = details.locked || *until / 1000 > now;
  }
  // Other stores may count tags only for a GET.
  const bool counts_tags = word("server") == "MINIO" || word("server") == "CAIRN";
  if (counts_tags && !head->Header("x-amz-tagging-count")) return details;
  const auto tagging = XmlOf(client.Call(For("GET", version, {{"tagging", ""}})), "Tagging");
  if (tagging.status().reason() == Reason::kS3NotImplemented) return details;
  if (!tagging.ok()) return tagging.status();
  for (const s3::XmlElement& set : tagging->children) {
    for (const s3::XmlElement& tag : set.children)
      details.tags.emplace_back(tag.TextOf("Key").value_or(""), tag.TextOf("Value").value_or(""));
  }
  std::ranges::sort(details.tags);
  return details;
}

Result<std::string> Side::Read(const ListedVersion& version, uint64_t offset, uint64_t end) const {
  end = std::min(end, offset + kImportPieceBytes);
  if (offset == end) return std::string();
  s3::ClientRequest request = For("GET", version);
  if (!version.etag.empty()) request.headers.emplace_back("if-match", '"' + version.etag + '"');
  request.headers.emplace_back("range",
                               "bytes=" + std::to_string(offset) + "-" + std::to_string(end - 1));
  auto answer = client.Call(std::move(request));
  if (!answer.ok()) return answer.status();
  if (answer->body.size() != end - offset) return NotLikeS3("range");
  return std::move(answer->body);
}

Result<s3::Digest> Side::Md5(const ListedVersion& version) const {
  s3::Hasher md5(s3::Algorithm::kMd5);
  for (uint64_t offset = 0; offset < version.size; offset += kImportPieceBytes) {
    const Result<std::string> piece = Read(version, offset, version.size);
    if (!piece.ok()) return piece.status();
    md5.Update(*piece);
  }
  return md5.Finish();
}

Result<std::string> KeyLister::Peek() {
  while (page_.empty() && !ended_) {
    if (Status s = ReadPage(); !s.ok()) return s;
  }
  return page_.empty() ? std::string() : page_.front().key;
}

Result<std::vector<ListedVersion>> KeyLister::Take(const std::string& key) {
  std::vector<ListedVersion> versions;
  for (;; page_.pop_front()) {
    const Result<std::string> next = Peek();
    if (!next.ok()) return next.status();
    if (*next != key) break;
    versions.push_back(std::move(page_.front()));
  }
  std::ranges::reverse(versions);
  return versions;
}

Status KeyLister::ReadPage() {
  const bool versions = side_.versioned;
  s3::ClientRequest request = side_.For("GET", "", position_);
  request.query.emplace_back(versions ? "versions" : "list-type", versions ? "" : "2");
  request.query.emplace_back("encoding-type", "url");
  if (!prefix_.empty()) request.query.emplace_back("prefix", prefix_);
  const auto answer = side_.client.Call(std::move(request));
  const auto list = XmlOf(answer, versions ? "ListVersionsResult" : "ListBucketResult");
  if (!list.ok()) return list.status();
  const bool encoded = list->TextOf("EncodingType") == "url";
  for (const s3::XmlElement& entry : list->children) {
    if (entry.name != "Version" && entry.name != "DeleteMarker" && entry.name != "Contents")
      continue;
    Result<ListedVersion> version = ParseListed(entry, encoded);
    if (!version.ok()) return version.status();
    page_.push_back(*std::move(version));
  }
  // Older MinIOs list the delete markers apart from the versions.
  if (answer->Header("server") == "MinIO" ||
      !std::ranges::is_sorted(page_, {}, &ListedVersion::key)) {
    std::ranges::stable_sort(page_, [](const ListedVersion& a, const ListedVersion& b) {
      return std::tie(a.key, b.latest, b.time) < std::tie(b.key, a.latest, a.time);
    });
  }
  ended_ = list->TextOf("IsTruncated") != "true";
  s3::NamedValues next{{"continuation-token", NameIn(*list, "NextContinuationToken", false)},
                       {"key-marker", NameIn(*list, "NextKeyMarker", encoded)},
                       {"version-id-marker", NameIn(*list, "NextVersionIdMarker", false)}};
  std::erase_if(next, [](const auto& pair) { return pair.second.empty(); });
  if (!ended_ && (next.empty() || next == position_)) return NotLikeS3("list");
  position_ = std::move(next);
  return OkStatus();
}

}  // namespace cairn::s3_import
