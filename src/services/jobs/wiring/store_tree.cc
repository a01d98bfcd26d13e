#include "src/services/jobs/wiring/store_tree.h"

#include <absl/strings/str_cat.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/base/invalid.h"
#include "src/services/jobs/api/object_tree.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::jobs {
namespace {

constexpr uint64_t kCopiedAtOnce = 16 << 20;
constexpr uint64_t kPartsOfOneSize = 500;  // then they grow, because an upload has 10,000 at most

Result<s3::XmlElement> XmlOf(const Result<s3::ClientAnswer>& answer, std::string_view root) {
  if (!answer.ok()) return answer.status();
  s3::XmlElement element;
  if (!s3::ParseXml(answer->body, root, &element)) return element;
  return Status(StatusCode::kInternal, "the gateway's answer is not a " + std::string(root));
}

std::string TextIn(const s3::XmlElement& element, std::string_view child) {
  return std::string(element.TextOf(child).value_or(""));
}

}  // namespace

Result<s3::ClientAnswer> StoreTree::Call(const char* method, const std::string& path,
                                         s3::NamedValues query, std::string_view body,
                                         s3::NamedValues headers) {
  const auto read = [body](uint64_t offset) -> Result<std::string> {
    return std::string(body.substr(offset, 256 << 10));
  };
  Result<s3::ClientAnswer> answer =
      gateway_.Call({method, path.substr(path.find('/') + 1), std::move(query), std::move(headers)},
                    {body.size(), s3::Hash(s3::Algorithm::kSha256, body), read});
  if (answer.ok()) return answer;
  const Status why = answer.status();
  return Status(why.code(), why.reason(), path + ": " + why.message());
}

Result<std::vector<InputTree::Entry>> StoreTree::Keys(const std::string& prefix, Extent extent) {
  std::vector<Entry> entries;
  const auto keep = [&entries](Entry entry) { entries.push_back(std::move(entry)); };
  if (Status s = VisitKeys(prefix, extent, keep); !s.ok()) return s;
  return entries;
}

Status StoreTree::VisitKeys(const std::string& prefix, Extent extent,
                            const std::function<void(Entry)>& visit) {
  const ObjectName name(prefix);
  if (name.bucket.empty()) return Invalid("a path must name its bucket, without a pattern");
  for (std::string next;;) {
    s3::NamedValues query = {{"list-type", "2"}, {"prefix", name.key}};
    if (extent == Extent::kFirst) query.emplace_back("max-keys", "1");
    if (extent == Extent::kFolder) query.emplace_back("delimiter", "/");
    if (!next.empty()) query.emplace_back("continuation-token", next);
    const auto page =
        XmlOf(Call("GET", "s3://" + name.bucket, std::move(query)), "ListBucketResult");
    if (page.status().reason() == Reason::kS3NoSuchBucket)
      return {StatusCode::kNotFound, page.status().message()};
    if (!page.ok()) return page.status();
    for (const s3::XmlElement& item : page->children) {
      const bool folder = item.name == "CommonPrefixes";
      if (!folder && item.name != "Contents") continue;
      absl::Time modified;
      absl::ParseTime(absl::RFC3339_full, TextIn(item, "LastModified"), &modified, nullptr);
      visit({TextIn(item, folder ? "Prefix" : "Key").erase(0, name.key.size()), folder,
             std::strtoull(TextIn(item, "Size").c_str(), nullptr, 10),
             absl::ToUnixSeconds(modified)});
    }
    next = TextIn(*page, "NextContinuationToken");
    if (next.empty() || extent == Extent::kFirst) return OkStatus();
  }
}

// The folder comes first: a key that may only read "logs/" is refused the prefix "logs".
Result<std::optional<InputTree::Entry>> StoreTree::Find(const std::string& path) {
  const auto below = Keys(path + "/", Extent::kFirst);
  if (below.status().code() == StatusCode::kNotFound) return std::optional<Entry>();
  if (!below.ok()) return below.status();
  if (!below->empty() || ObjectName(path).key.empty()) return std::optional(Entry{"", true});
  const auto same = Keys(path, Extent::kFirst);
  if (!same.ok()) return same.status();
  return same->empty() || !same->front().name.empty() ? std::nullopt : std::optional(same->front());
}

Result<std::vector<InputTree::Entry>> StoreTree::List(const std::string& folder) {
  auto entries = Keys(folder + "/", Extent::kFolder);
  if (!entries.ok()) return entries;
  std::erase_if(*entries, [](const Entry& entry) { return entry.name.empty(); });
  for (Entry& entry : *entries) {
    if (entry.folder) entry.name.pop_back();
    // A copy of it would land outside of its folder.
    if (entry.name.empty() || entry.name == "." || entry.name == "..")
      return Invalid("keys below " + folder +
                     " have `.`, `..` or two slashes in a row; rename them with an S3 client");
  }
  return entries;
}

// The store keeps no time for a folder. Scripts remove folders that look old, so a folder is as new
// as its newest object, at any depth.
Result<int64_t> StoreTree::TimeOf(const std::string& path) {
  int64_t newest = 0;
  const auto note = [&newest](const Entry& entry) { newest = std::max(newest, entry.modified); };
  if (Status s = VisitKeys(path + "/", Extent::kAll, note); !s.ok()) return s;
  return newest != 0 ? newest : absl::ToUnixSeconds(absl::Now());
}

Status StoreTree::Read(const std::string& path, const Sink& sink) {
  const Result<s3::ClientAnswer> head = Call("HEAD", path);
  if (!head.ok()) return head.status();
  const std::string length(head->Header("content-length").value_or("")),
      etag(head->Header("etag").value_or(""));
  const uint64_t size = std::strtoull(length.c_str(), nullptr, 10);
  for (uint64_t offset = 0; offset < size; offset += kCopiedAtOnce) {
    const auto piece =
        Call("GET", path, {}, "",
             {{"if-match", etag},
              {"range", absl::StrCat("bytes=", offset, "-", offset + kCopiedAtOnce - 1)}});
    if (Status s = piece.ok() ? sink(piece->body) : piece.status(); !s.ok()) return s;
  }
  return OkStatus();
}

Result<std::string> StoreTree::BeginUpload(const std::string& path) {
  const auto begun = XmlOf(Call("POST", path, {{"uploads", ""}}), "InitiateMultipartUploadResult");
  if (!begun.ok()) return begun.status();
  return TextIn(*begun, "UploadId");
}

Status StoreTree::Write(const std::string& path, const Source& source) {
  std::string buffer;
  Result<std::string> upload = std::string();
  uint64_t parts = 0;
  s3::XmlWriter list("CompleteMultipartUpload");
  const auto send_part = [&] {
    if (parts == 0) upload = BeginUpload(path);
    if (!upload.ok()) return Status(upload.status());
    const auto sent =
        Call("PUT", path, {{"partNumber", std::to_string(++parts)}, {"uploadId", *upload}}, buffer);
    buffer.clear();
    if (sent.ok())
      list.Open("Part")
          .Number("PartNumber", parts)
          .Text("ETag", sent->Header("etag").value_or(""))
          .Close();
    return Status(sent.status());
  };
  Status status = source([&](std::string_view piece) {
    Status sent =
        buffer.size() < kCopiedAtOnce * (1 + parts / kPartsOfOneSize) ? OkStatus() : send_part();
    buffer += piece;
    return sent;
  });
  if (parts == 0) return status.ok() ? Call("PUT", path, {}, buffer).status() : status;
  if (status.ok()) status = send_part();
  if (status.ok())
    status = XmlOf(Call("POST", path, {{"uploadId", *upload}}, list.Finish()),
                   "CompleteMultipartUploadResult")
                 .status();
  aborting_ = !status.ok();
  if (aborting_) static_cast<void>(Call("DELETE", path, {{"uploadId", *upload}}));
  return status;
}

Status StoreTree::Copy(const std::string& from, const std::string& to) {
  const std::string source =
      s3::PercentEncoded(from.substr(from.find('/') + 1), s3::UrlPart::kPath);
  return XmlOf(Call("PUT", to, {}, "", {{"x-amz-copy-source", source}}), "CopyObjectResult")
      .status();
}

Status StoreTree::MakeFolder(const std::string& path) {
  return Call("PUT", ObjectName(path).key.empty() ? path : path + "/").status();
}

Status StoreTree::RemoveOne(const std::string& path) { return Call("DELETE", path).status(); }

Status StoreTree::Remove(const std::string& path) {
  const auto below = Keys(path + "/", Extent::kAll);
  if (!below.ok())
    return below.status().code() == StatusCode::kNotFound ? OkStatus() : below.status();
  for (const Entry& entry : *below) {
    if (Status s = RemoveOne(path + "/" + entry.name); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace cairn::jobs
