#include "src/services/jobs/wiring/bundle.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/s3/protocol/limits.h"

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
  if (size_ <= s3::kMaxBodyBytes - s3::kMaxXmlBytes) return OkStatus();
  return Invalid(
      "the shipped files must have less than 5 GiB; upload them, and name them by s3:// paths");
}

Status Bundle::Add(uint32_t item, const std::string& path, const std::string& below) {
  if (!files_.Exists(path)) {
    return {StatusCode::kNotFound, "the shipped file " + Quoted(path) + " does not exist"};
  }
  if (shipped_.size() == size_t{kMaxShippedFiles}) {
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
  jobspb::ShippedFile& shipped = shipped_.emplace_back();
  paths_.push_back(path);
  shipped.set_item(item);
  shipped.set_path(below);
  shipped.set_offset(size_);
  shipped.set_folder(names.ok());
  if (names.ok()) return OkStatus();
  const Result<std::unique_ptr<env::File>> file = files_.Open(path, env::OpenMode::kRead);
  const Result<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  shipped.set_length(*size);
  size_ += *size;
  return OkStatus();
}

Result<std::string> Bundle::Read(uint64_t offset) {
  const auto shipped = std::ranges::partition_point(
      shipped_, [offset](const auto& file) { return file.offset() + file.length() <= offset; });
  const std::string& path = paths_[shipped - shipped_.begin()];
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

Result<RequestBody> Bundle::BodyWith(jobspb::Submission submission) {
  submission.mutable_shipped()->Add(shipped_.begin(), shipped_.end());
  std::string head = submission.SerializeAsString();
  RequestBody body{head.size() + size_};
  body.read = [this, head = std::move(head)](uint64_t offset) -> Result<std::string> {
    if (offset < head.size()) return head.substr(offset);
    return Read(offset - head.size());
  };
  s3::Hasher hasher(s3::Algorithm::kSha256);
  for (uint64_t offset = 0; offset < body.size;) {
    const Result<std::string> piece = body.read(offset);
    if (!piece.ok()) return piece.status();
    hasher.Update(*piece);
    offset += piece->size();
  }
  body.sha256 = hasher.Finish();
  return body;
}

}  // namespace cairn::jobs
