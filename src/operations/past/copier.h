// Copier: writes an item, with all below it, into a local folder. It goes on after a problem with a single
// item, and tells of that.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/env/posix/folder.h"
#include "src/operations/past/session.h"

namespace cairn::past {

// In a folder, this file has the bytes of the folder's own key, node or object.
inline constexpr char kOwnBytesFile[] = ".data";

class Copier {
 public:
  struct Counts {
    uint64_t files = 0;
    uint64_t bytes = 0;
    uint64_t kept = 0;    // other files were in their way
    uint64_t failed = 0;  // for any other reason
  };

  // `on_progress` runs often.
  Copier(const Session& session, Origin origin, bool overwrite,
         std::function<void(const Counts&)> on_progress)
      : session_(session),
        origin_(std::move(origin)),
        overwrite_(overwrite),
        on_progress_(std::move(on_progress)) {}

  // An error means that it has given up.
  Status Copy(const Name& name, const Item& item, const env::posix::Folder& into,
              const std::string& as);
  const Counts& counts() const { return counts_; }

 private:
  struct Part {
    Name name;
    Item item;
  };
  // All that gets one local name. Keys such as "a", "a/" and "/a" share theirs.
  using Parts = std::vector<Part>;

  Status CopyParts(const Parts& parts, const env::posix::Folder& into, const std::string& as,
                   size_t depth);
  Status CopyFolder(const Parts& parts, const env::posix::Folder& into, const std::string& as,
                    size_t depth);
  Status CopyFile(const Part& part, const env::posix::Folder& into, const std::string& as);
  Status GoOnAfter(const Status& outcome, const Name& name);

  const Session& session_;
  const Origin origin_;
  const bool overwrite_;
  const std::function<void(const Counts&)> on_progress_;
  Counts counts_;
};

}  // namespace cairn::past
