#include "src/operations/imports/s3/version_copy.h"

#include <algorithm>
#include <numeric>

#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3_import {
namespace {

class VersionCopy {
 public:
  VersionCopy(const Side& source, const Side& target, const ListedVersion& version,
              const std::function<void(uint64_t)>& on_read)
      : source_(source), target_(target), version_(version), on_read_(on_read) {}

  Status Run(const VersionDetails& details) {
    if (version_.marker) return target_.client.Call(WithOrigin(Request("DELETE"))).status();
    if (Status s = FindParts(); !s.ok()) return s;
    if (sizes_.empty() && version_.size <= kImportPieceBytes) return Put(details);
    if (sizes_.empty()) {
      const uint64_t most = std::max(8 * kImportPieceBytes, version_.size / s3::kMaxParts + 1);
      for (uint64_t at = 0; at < version_.size; at += most)
        sizes_.push_back(std::min(most, version_.size - at));
    }
    const auto begun =
        XmlOf(target_.client.Call(WithDetails(Request("POST", {{"uploads", ""}}), details)),
              "InitiateMultipartUploadResult");
    if (!begun.ok()) return begun.status();
    return Upload(std::string(begun->TextOf("UploadId").value_or("")));
  }

 private:
  s3::ClientRequest Request(std::string method, s3::NamedValues query = {}) const {
    return target_.For(std::move(method), version_.key, std::move(query));
  }

  s3::ClientRequest WithOrigin(s3::ClientRequest request) const {
    request.headers.emplace_back(s3::kImportTime, s3::XmlTime(version_.time));
    request.headers.emplace_back(s3::kImportEtag, version_.etag);
    request.headers.emplace_back(s3::kImportVersion, version_.IdAtTarget());
    return request;
  }

  static s3::ClientRequest WithDetails(s3::ClientRequest request, const VersionDetails& details) {
    std::string tags;
    for (const auto& [name, value] : details.tags) {
      tags += (tags.empty() ? "" : "&") + s3::PercentEncoded(name, s3::UrlPart::kQuery) + "=" +
              s3::PercentEncoded(value, s3::UrlPart::kQuery);
    }
    s3::NamedValues& headers = request.headers;
    headers.insert(headers.end(), details.headers.begin(), details.headers.end());
    headers.emplace_back("x-amz-tagging", tags);
    headers.emplace_back("x-amz-object-lock-mode", details.mode);
    headers.emplace_back("x-amz-object-lock-retain-until-date", details.until);
    headers.emplace_back("x-amz-object-lock-legal-hold", details.legal_hold);
    // So a target that would store plain bytes refuses them.
    if (details.encrypted) headers.emplace_back("x-amz-server-side-encryption", "AES256");
    return request;
  }

  // It finds none if the source does not tell them, or if they could not be uploaded so.
  Status FindParts() {
    std::string_view suffix = version_.etag;
    s3::TakeUntil('-', suffix);
    const uint64_t count = std::min<uint64_t>(s3::ParseNumber(suffix).value_or(0), s3::kMaxParts);
    std::vector<uint64_t> sizes;
    for (uint64_t number = 1; number <= count; ++number) {
      const auto head = source_.Head(version_, {{"partNumber", std::to_string(number)}});
      if (head.status().code() == StatusCode::kUnavailable) return head.status();
      if (!head.ok()) return OkStatus();
      const uint64_t size =
          s3::ParseNumber(head->Header("content-length").value_or("")).value_or(0);
      if (size > s3::kMaxBodyBytes || (size < s3::kMinPartBytes && number < count))
        return OkStatus();
      sizes.push_back(size);
    }
    if (std::accumulate(sizes.begin(), sizes.end(), uint64_t{0}) == version_.size) sizes_ = sizes;
    return OkStatus();
  }

  // Not every ETag is an MD5. Then a second reading must give the same bytes.
  Status Check(const s3::Digest& md5) const {
    if (Hex(md5.view()) == version_.etag) return OkStatus();
    const Result<s3::Digest> again = source_.Md5(version_);
    if (!again.ok() || *again == md5) return again.status();
    return {StatusCode::kDataLoss, "two readings of the source gave different bytes"};
  }

  Status Put(const VersionDetails& details) {
    const Result<std::string> bytes = source_.Read(version_, 0, version_.size);
    if (!bytes.ok()) return bytes.status();
    on_read_(bytes->size());
    if (Status s = Check(s3::Hash(s3::Algorithm::kMd5, *bytes)); !s.ok()) return s;
    return target_.client.Call(WithOrigin(WithDetails(Request("PUT"), details)), *bytes).status();
  }

  Status Upload(const std::string& upload) {
    s3::XmlWriter list("CompleteMultipartUpload");
    s3::Hasher of_parts(s3::Algorithm::kMd5);
    uint64_t begin = 0, number = 0;
    for (const uint64_t size : sizes_) {
      const Result<s3::Digest> md5 =
          SendPart(Request("PUT", {{"partNumber", std::to_string(++number)}, {"uploadId", upload}}),
                   begin, size);
      if (!md5.ok()) return md5.status();
      // The target refuses the list if it has received other bytes.
      list.Open("Part").Number("PartNumber", number).Text("ETag", Hex(md5->view())).Close();
      of_parts.Update(md5->view());
      begin += size;
    }
    if (version_.etag != Hex(of_parts.Finish().view()) + "-" + std::to_string(number)) {
      if (Status s = Check(whole_.Finish()); !s.ok()) return s;
    }
    const s3::ClientRequest complete = WithOrigin(Request("POST", {{"uploadId", upload}}));
    return target_.client.Call(complete, list.Finish()).status();
  }

  // A part may have gigabytes, so it is read while it is sent.
  Result<s3::Digest> SendPart(const s3::ClientRequest& request, uint64_t begin, uint64_t size) {
    const s3::Hasher before = whole_, fresh(s3::Algorithm::kMd5);
    s3::Hasher md5 = fresh;
    std::string piece;
    const auto read = [&](uint64_t offset) -> Result<std::string> {
      if (offset == 0) {  // also for each further attempt
        whole_ = before;
        md5 = fresh;
      }
      if (offset % kImportPieceBytes == 0) {
        Result<std::string> next = source_.Read(version_, begin + offset, begin + size);
        if (!next.ok()) return next;
        piece = *std::move(next);
        on_read_(piece.size());
        whole_.Update(piece);
        md5.Update(piece);
      }
      return piece.substr(offset % kImportPieceBytes, kImportPieceBytes / 32);
    };
    const Status sent = target_.client.Send(request, {size, s3::Digest(), read}).status();
    if (!sent.ok()) return sent;
    return md5.Finish();
  }

  const Side &source_, &target_;
  const ListedVersion& version_;
  const std::function<void(uint64_t)>& on_read_;
  std::vector<uint64_t> sizes_;  // of the parts
  s3::Hasher whole_{s3::Algorithm::kMd5};
};

}  // namespace

Status CopyVersion(const Side& source, const Side& target, const ListedVersion& version,
                   const VersionDetails& details, const std::function<void(uint64_t)>& on_read) {
  return VersionCopy(source, target, version, on_read).Run(details);
}

}  // namespace cairn::s3_import
