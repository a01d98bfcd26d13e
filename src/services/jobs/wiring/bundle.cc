#include "src/services/jobs/wiring/bundle.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::jobs {
namespace {

constexpr uint64_t kBundlePieceBytes = 256 << 10;
constexpr int kMaxBundleDepth = 32;

}  // namespace

Status Bundle::Collect(const Spec& spec) {
  for (uint32_t item = 0; item < spec.shipped.size(); ++item) {
    const std::string& path = spec.shipped[item].path;
    if (Status s = IsRemote(path) ? OkStatus() : Add(item, path, ""); !s.ok()) return s;
  }
  if (message_.size() <= s3::kMaxBodyBytes) return OkStatus();
  return Invalid("the shipped files have over 5 GiB; upload them, and name them by s3:// paths");
}

Status Bundle::Add(uint32_t item, const std::string& path, const std::string& below) {
  if (!files_.Exists(path)) {
    return {StatusCode::kNotFound, "the shipped file " + Quoted(path) + " does not exist"};
  }
  if (message_.shipped_size() == kMaxShippedFiles) {
    return Invalid("a job can ship " + std::to_string(kMaxShippedFiles) +
                   " files; pack them, and use -archives");
  }
  if (std::ranges::count(below, '/') >= kMaxBundleDepth) {
    return Invalid(Quoted(path) + " is over 32 folders deep; do its links form a loop?");
  }
  const Result<std::vector<std::string>> names = files_.List(path);
  if (names.status().code() == StatusCode::kPermissionDenied) return names.status();
  if (names.ok() && !names->empty()) {
    for (const std::string& name : *names) {
      Status added = Add(item, path + "/" + name, below.empty() ? name : below + "/" + name);
      if (!added.ok()) return added;
    }
    return OkStatus();
  }
  jobspb::ShippedFile& shipped = *message_.add_shipped();
  paths_.push_back(path);
  shipped.set_item(item);
  shipped.set_path(below);
  shipped.set_offset(message_.size());
  shipped.set_folder(names.ok());
  if (names.ok()) return OkStatus();
  const Result<std::unique_ptr<env::File>> file = files_.Open(path, env::OpenMode::kRead);
  const Result<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  shipped.set_length(*size);
  message_.set_size(message_.size() + *size);
  return OkStatus();
}

Result<std::string> Bundle::Read(uint64_t offset) {
  const auto& all = message_.shipped();
  const auto shipped = std::partition_point(all.begin(), all.end(), [offset](const auto& file) {
    return file.offset() + file.length() <= offset;
  });
  const std::string& path = paths_[shipped - all.begin()];
  const Result<std::unique_ptr<env::File>> file = files_.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  offset -= shipped->offset();
  std::string piece(std::min(kBundlePieceBytes, shipped->length() - offset), '\0');
  const Result<size_t> read = (*file)->ReadAt(offset, piece);
  if (!read.ok()) return read.status();
  if (*read == piece.size()) return piece;
  return Status(StatusCode::kAborted,
                "the shipped file " + Quoted(path) + " has changed meanwhile");
}

Status Bundle::Upload(const std::string& output) {
  if (message_.size() == 0) return OkStatus();
  s3::Hasher hasher(s3::Algorithm::kSha256);
  for (uint64_t offset = 0; offset < message_.size();) {
    const Result<std::string> piece = Read(offset);
    if (!piece.ok()) return piece.status();
    hasher.Update(*piece);
    offset += piece->size();
  }
  target_ = output.substr(std::string_view("s3:/").size()) + "/_shipped";
  message_.set_key(target_.substr(target_.find('/', 1) + 1));
  const Result<s3::ClientAnswer> created = gateway_.Call({"POST", target_, {{"uploads", ""}}});
  if (!created.ok()) return created.status();
  s3::XmlElement document;
  if (s3::ParseXml(created->body, "InitiateMultipartUploadResult", &document)) {
    return {StatusCode::kDataLoss, "the gateway's answer is malformed"};
  }
  message_.set_upload_id(std::string(document.TextOf("UploadId").value_or("")));
  const RequestBody body{message_.size(), hasher.Finish(),
                         [this](uint64_t offset) { return Read(offset); }};
  return gateway_
      .Call({"PUT", target_, {{"partNumber", "1"}, {"uploadId", message_.upload_id()}}}, body)
      .status();
}

void Bundle::Discard() {
  if (message_.upload_id().empty()) return;
  (void)gateway_.Call({"DELETE", target_, {{"uploadId", message_.upload_id()}}});
  message_.clear_upload_id();
}

}  // namespace cairn::jobs
