#include <algorithm>
#include <atomic>
#include <cinttypes>
#include <cstdio>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/operations/backups/repository/place.h"
#include "src/operations/backups/repository/s3_client.h"
#include "src/services/s3/link/amazon_host.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::backup {
namespace {

// An answer without a length may be cut anywhere, and a short read would count as damage.
bool IsCutShort(const s3::ClientAnswer& answer) {
  const std::string range(answer.Header("content-range").value_or(""));
  uint64_t first = 0, last = 0;
  return std::sscanf(range.c_str(), "bytes %" SCNu64 "-%" SCNu64, &first, &last) == 2 &&
         answer.body.size() != last - first + 1;
}

std::optional<Status> JudgeS3Answer(const s3::ClientAnswer& answer) {
  if (answer.status == 206 && IsCutShort(answer))
    return Status(StatusCode::kUnavailable, "it has sent only a part of a file");
  if (s3::XmlElement error; answer.status == 200 && !answer.Header("etag") &&
                            !s3::ParseXml(answer.body, "Error", &error)) {
    return Status(StatusCode::kUnavailable,
                  "it answers with the error " + std::string(error.TextOf("Code").value_or("")));
  }
  const auto is = [&](const char* code) { return answer.body.find(code) != std::string::npos; };
  if (answer.status == 404 && is("NoSuchKey")) return Status(StatusCode::kNotFound, "no such file");
  if (answer.status == 404 && is("NoSuchBucket"))
    return Status(StatusCode::kFailedPrecondition, "the bucket does not exist; create it first");
  if (answer.status == 409 || answer.status == 429)
    return Status(StatusCode::kUnavailable, "it is busy");
  if (answer.status == 412) return Status(StatusCode::kAlreadyExists, "the file exists");
  if (answer.status == 416) return Status(StatusCode::kOutOfRange, "the file is shorter");
  if (answer.status == 501) return Status(StatusCode::kUnimplemented, "it lacks a feature of S3");
  if (answer.status == 507) return Status(StatusCode::kResourceExhausted, "it is full");
  return std::nullopt;
}

// A proxy may answer with status 200 and a page of its own.
Status CheckStored(const Result<s3::ClientAnswer>& answer) {
  if (!answer.ok() || answer->Header("etag")) return answer.status();
  return {StatusCode::kUnavailable,
          "its answer to an upload has no ETag, so the file may be lost; check proxies on the way"};
}

// Whether this lifecycle rule deletes the old versions of all files under `prefix`.
bool ExpiresOldVersions(const s3::XmlElement& rule, std::string_view prefix) {
  const s3::XmlElement* const filter = rule.Child("Filter");
  const auto is_prefix = [](const s3::XmlElement& part) { return part.name == "Prefix"; };
  if (filter != nullptr && !std::ranges::all_of(filter->children, is_prefix)) return false;
  return rule.TextOf("Status") == "Enabled" &&
         rule.Child("NoncurrentVersionExpiration") != nullptr &&
         prefix.starts_with((filter != nullptr ? *filter : rule).TextOf("Prefix").value_or(""));
}

class Bucket final : public Place {
 public:
  Bucket(std::string bucket, std::string prefix, std::unique_ptr<S3Client> client)
      : bucket_(std::move(bucket)), prefix_(std::move(prefix)), client_(std::move(client)) {}

  Status Put(const std::string& name, std::string_view bytes) override {
    return CheckStored(client_->Call({"PUT", PathOf(name)}, bytes));
  }

  Status PutIfAbsent(const std::string& name, std::string_view bytes) override {
    // Some stores ignore the condition, and some refuse it.
    if (Status s = Get(name, 0, 1).status(); s.code() != StatusCode::kNotFound) return s;
    const Status put =
        CheckStored(client_->Call({"PUT", PathOf(name), {}, {{"if-none-match", "*"}}}, bytes));
    if (put.code() == StatusCode::kUnimplemented) return Put(name, bytes);
    return put.code() == StatusCode::kAlreadyExists ? OkStatus() : put;
  }

  Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) override {
    const std::string range =
        "bytes=" + std::to_string(offset) + "-" + std::to_string(offset + length - 1);
    auto answer = client_->Call({"GET", PathOf(name), {}, {{"range", range}}});
    if (answer.status().code() == StatusCode::kOutOfRange) return std::string();
    if (!answer.ok()) return answer.status();
    if (answer->status == 206) return std::move(answer->body);
    return answer->body.substr(std::min<uint64_t>(offset, answer->body.size()), length);
  }

  Result<std::vector<std::string>> List(const std::string& folder) override {
    return ListAfter(folder, "", SIZE_MAX);
  }

  Result<std::vector<std::string>> ListAfter(const std::string& folder, const std::string& after,
                                             size_t most) override {
    const std::string prefix = prefix_ + folder + "/";
    std::vector<std::string> names;
    for (std::string token;;) {
      s3::ClientRequest request{"GET", "/" + bucket_, {{"list-type", "2"}, {"prefix", prefix}}};
      if (!token.empty()) request.query.emplace_back("continuation-token", token);
      if (token.empty() && !after.empty())
        request.query.emplace_back("start-after", prefix + after);
      const auto answer = client_->Call(std::move(request));
      if (answer.status().code() == StatusCode::kNotFound) {
        return Status(StatusCode::kFailedPrecondition,
                      "its host's name has the bucket; write https://HOST/BUCKET/PREFIX, and set "
                      "AWS_S3_ADDRESSING_STYLE=virtual");
      }
      if (!answer.ok()) return answer.status();
      s3::XmlElement page;
      if (s3::ParseXml(answer->body, "ListBucketResult", &page)) break;
      for (const s3::XmlElement& child : page.children) {
        const std::string_view key = child.TextOf("Key").value_or("");
        if (key.starts_with(prefix) && key.substr(prefix.size()) > after)
          names.emplace_back(key.substr(prefix.size()));
      }
      if (names.size() >= most || page.TextOf("IsTruncated") != "true") {
        std::ranges::sort(names);
        names.resize(std::min(names.size(), most));
        return names;
      }
      token = page.TextOf("NextContinuationToken").value_or("");
      if (token.empty()) break;
    }
    return Status(StatusCode::kFailedPrecondition, "it does not list a bucket as S3 does");
  }

  Status Remove(const std::string& name) override {
    const auto answer = client_->Call({"DELETE", PathOf(name)});
    if (answer.status().code() == StatusCode::kNotFound) return OkStatus();
    // While versioning is suspended, the marker takes the file's place.
    if (answer.ok()) {
      keeps_removed_ = answer->Header("x-amz-delete-marker") == "true" &&
                       answer->Header("x-amz-version-id") != "null";
    }
    return answer.status();
  }

  bool KeepsRemoved() const override { return keeps_removed_; }

  bool ExpiresRemoved() override {
    const auto answer = client_->Call({"GET", "/" + bucket_, {{"lifecycle", ""}}});
    s3::XmlElement rules;
    return answer.ok() && !s3::ParseXml(answer->body, "LifecycleConfiguration", &rules) &&
           std::ranges::any_of(rules.children, [this](const s3::XmlElement& rule) {
             return ExpiresOldVersions(rule, prefix_);
           });
  }

  std::optional<Object> ObjectOf(const std::string& name) const override {
    return Object{bucket_, prefix_ + name};
  }

 private:
  std::string PathOf(const std::string& name) const { return "/" + bucket_ + "/" + prefix_ + name; }

  const std::string bucket_, prefix_;
  const std::unique_ptr<S3Client> client_;
  std::atomic<bool> keeps_removed_ = false;
};

struct S3Url {
  std::string endpoint;  // empty: the variables say it
  std::string bucket, prefix;
  bool bucket_in_host = false;
};

Result<S3Url> ParseS3Url(std::string_view url) {
  if (url.starts_with("s3:http")) url.remove_prefix(3);  // as restic writes it
  std::vector<std::string_view> parts = Split(url, '/');
  std::erase(parts, "");
  const bool has_host = url.starts_with("http://") || url.starts_with("https://");
  const size_t bucket = has_host ? 2 : 1;
  const auto amazon = has_host && parts.size() > 1 ? s3::AmazonHost::Of(parts[1]) : std::nullopt;
  const bool in_host = amazon && !amazon->bucket.empty() && parts[1].find('@') == std::string::npos;
  if (in_host) {
    parts[1].remove_prefix(amazon->bucket.size() + 1);
    parts.insert(parts.begin() + 2, amazon->bucket);
  }
  // The message leaves out the URL, which may have a secret.
  if ((!has_host && !url.starts_with("s3://")) || parts.size() <= bucket ||
      parts[1].find('@') != std::string_view::npos) {
    return Invalid(
        "give a folder, https://HOST/BUCKET/PREFIX or s3://BUCKET/PREFIX; the key belongs into "
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  // A certificate's wildcard covers no dot, so a bucket with one goes into the path.
  S3Url parsed{has_host ? std::string(parts[0]) + "//" + std::string(parts[1]) : "",
               std::string(parts[bucket]), "",
               in_host && amazon->bucket.find('.') == std::string::npos};
  for (size_t i = bucket + 1; i < parts.size(); ++i) parsed.prefix += std::string(parts[i]) + "/";
  return parsed;
}

}  // namespace

bool IsUrl(std::string_view place) {
  return place.starts_with("s3:") || place.find("://") != std::string_view::npos;
}

Status CheckS3Url(std::string_view url) { return ParseS3Url(url).status(); }

Result<std::unique_ptr<Place>> S3Place(std::string_view url, std::vector<std::string> variables,
                                       std::function<bool()> gives_up, env::Duration outage) {
  const Result<S3Url> parsed = ParseS3Url(url);
  if (!parsed.ok()) return parsed.status();
  if (parsed->bucket_in_host)
    variables.insert(variables.begin(), "AWS_S3_ADDRESSING_STYLE=virtual");
  const auto note = [](const std::string& why) {
    log::Warn("waiting for the repository", {{"error", why}});
  };
  s3::GatewayLink::Options options{
      .run_turn = nullptr,
      .gives_up = std::move(gives_up),
      .note = note,
      .timeout = outage,
      .timeout_text = outage == kLongestOutage ? "five minutes" : "some seconds",
      .judge = JudgeS3Answer,
      .foreign = true};
  if (!parsed->endpoint.empty()) options.endpoints = parsed->endpoint;
  auto client = S3Client::Make(std::move(variables), std::move(options));
  if (!client.ok()) return client.status();
  return std::unique_ptr<Place>(
      std::make_unique<Bucket>(parsed->bucket, parsed->prefix, *std::move(client)));
}

}  // namespace cairn::backup
