// FolderReset: brings a folder back to how it was, so that the next program may work there. That is
// much cheaper than to make folders anew, above all if the last program has left nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace cairn::jobs {

class FolderReset {
 public:
  // Notes the names in `root`, of which there must be few. It does not look below mount points, nor
  // into files. No program may run there during this call or the next.
  explicit FolderReset(const std::string& root);

  // Removes all that was added. False: a noted name has changed, or something cannot be removed. The
  // folder must then not be used again.
  [[nodiscard]] bool Run() const;

 private:
  struct Stamp {
    uint64_t device = 0;
    uint64_t inode = 0;
    uint32_t mode = 0;
    uint32_t group = 0;
    int64_t blocks = 0;  // a folder that has grown may never shrink
    int64_t attribute_bytes = 0;
    std::string target;  // of a link

    friend bool operator==(const Stamp&, const Stamp&) = default;
  };

  static std::optional<Stamp> StampOf(const std::string& path);
  bool Note(const std::string& path);
  bool IsOwnFolder(const Stamp& stamp) const;

  std::map<std::string, Stamp> noted_;  // by path, so the root is the first
  bool complete_;
};

}  // namespace cairn::jobs
