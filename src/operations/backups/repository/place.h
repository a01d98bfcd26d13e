// Place: where the files of a repository are. Names are relative, such as "data/3f/NAME". All calls
// block, and any number of threads may make them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/time.h"

namespace cairn::backup {

class Place {
 public:
  virtual ~Place() = default;

  // Afterwards the file is durable. After a crash it is wholly old or wholly new.
  virtual Status Put(const std::string& name, std::string_view bytes) = 0;
  // The same, but a file that exists stays as it is.
  virtual Status PutIfAbsent(const std::string& name, std::string_view bytes) = 0;
  // Fewer bytes only at the file's end. NotFound: there is no such file.
  virtual Result<std::string> Get(const std::string& name, uint64_t offset, uint64_t length) = 0;
  // The names in a folder, without the folder. A missing one is empty.
  virtual Result<std::vector<std::string>> List(const std::string& folder) = 0;
  // The first `most` names that sort behind `after`, in order. It goes into subfolders, whose names
  // have two characters, and gives such names as "3f/NAME". S3 needs a request for each thousand.
  virtual Result<std::vector<std::string>> ListAfter(const std::string& folder,
                                                     const std::string& after, size_t most);
  // Durable too. Ok if there is no such file.
  virtual Status Remove(const std::string& name) = 0;

  // Whether a Remove has only hidden its file, as in a bucket with versions.
  virtual bool KeepsRemoved() const { return false; }
  // Whether the store is known to delete such files later.
  virtual bool ExpiresRemoved() { return false; }

  struct Object {
    std::string bucket, key;
  };
  // Where S3 keeps this file. Nothing: the place is a folder.
  virtual std::optional<Object> ObjectOf(const std::string& /*name*/) const { return std::nullopt; }
};

// `files` outlives the place. Calls end with Cancelled once `gives_up`.
std::unique_ptr<Place> FolderPlace(env::FileSystem& files, std::string path,
                                   std::function<bool()> gives_up);

// The attachments of a file of `cairn backup`. They can only be read.
Result<std::unique_ptr<Place>> FilePlace(env::FileSystem& files, const std::string& path);

// A backup that is silent for three times as long counts as abandoned.
inline constexpr env::Duration kLongestOutage = env::seconds(300);

// Whether it is meant as a URL, and not as a folder.
bool IsUrl(std::string_view place);
// `url` is s3://BUCKET/PREFIX, http(s)://HOST/BUCKET/PREFIX, or one of Amazon's with the bucket in
// the host's name. `variables` are like "AWS_ACCESS_KEY_ID=...". It does not connect yet. Calls wait
// for a store that was up before, up to `outage`. They end with Cancelled once `gives_up`.
Result<std::unique_ptr<Place>> S3Place(std::string_view url, std::vector<std::string> variables,
                                       std::function<bool()> gives_up,
                                       env::Duration outage = kLongestOutage);
// Checks only the form of such a URL.
Status CheckS3Url(std::string_view url);

}  // namespace cairn::backup
