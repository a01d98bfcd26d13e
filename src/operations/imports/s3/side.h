// Side: one bucket of an import, at its source or its target. Any number of threads may use it.
//
// NotFound means that the bucket is no longer as it was listed. The next pass sees to that.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/operations/backups/repository/s3_client.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3_import {

inline constexpr uint64_t kImportPieceBytes = 8 << 20;

// For GatewayLink::Options. AlreadyExists: the version is a delete marker.
std::optional<Status> JudgeImportAnswer(const s3::ClientAnswer& answer);
Result<s3::XmlElement> XmlOf(const Result<s3::ClientAnswer>& answer, std::string_view root);

struct ListedVersion {
  std::string key;
  std::string id;  // empty: null
  std::string etag;
  uint64_t size = 0;
  int64_t time = 0;
  bool marker = false;
  bool latest = false;
  bool has_class = false;  // another storage class than STANDARD

  std::string IdAtTarget() const;
};

// What a list does not tell.
struct VersionDetails {
  s3::NamedValues headers, tags;        // sorted
  std::string mode, until, legal_hold;  // empty: it has none
  bool encrypted = false;
  bool locked = false;  // now, by the clock of its store
};

struct Side {
  backup::S3Client& client;
  std::string bucket;
  s3::NamedValues headers = {};  // for each request
  bool versioned = true;         // otherwise the store need not know of versions

  s3::ClientRequest For(std::string method, const std::string& key, s3::NamedValues query) const;
  s3::ClientRequest For(std::string method, const ListedVersion& version,
                        s3::NamedValues query = {}) const;
  // A document such as "policy". Empty if the bucket, or the whole store, has none.
  Result<std::string> Setting(const std::string& name) const;
  Result<s3::ClientAnswer> Head(const ListedVersion& version, s3::NamedValues query = {}) const;
  Result<VersionDetails> Describe(const ListedVersion& version) const;
  // Up to kImportPieceBytes of [offset, end).
  Result<std::string> Read(const ListedVersion& version, uint64_t offset, uint64_t end) const;
  Result<s3::Digest> Md5(const ListedVersion& version) const;
};

// Lists a side key by key. It holds a page, and the versions of one key.
class KeyLister {
 public:
  explicit KeyLister(const Side& side, std::string prefix = "")
      : side_(side), prefix_(std::move(prefix)) {}

  // Empty at the end.
  Result<std::string> Peek();
  // The oldest first. None unless `key` comes next.
  Result<std::vector<ListedVersion>> Take(const std::string& key);

 private:
  Status ReadPage();

  const Side& side_;
  const std::string prefix_;
  s3::NamedValues position_;
  bool ended_ = false;
  std::deque<ListedVersion> page_;
};

}  // namespace cairn::s3_import
