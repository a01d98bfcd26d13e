#include "src/services/volumes/sqlite/shared_memory.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/shared_file.h"
#include "src/services/frontend/config/values.h"
#include "src/services/volumes/sqlite/password_file.h"

namespace cairn::volumes {
namespace {

using env::posix::SharedFile;

constexpr char kSharedCacheVariable[] = "CAIRN_SQLITE_SHARED_CACHE";
constexpr uint64_t kUsualSharedBytes = 256 << 20;
constexpr uint64_t kLeastSharedBytes = 4 << 20;
// Programs with different releases of the library run side by side. Change it with SharedCache's layout.
constexpr char kSharedLayout[] = "blocks 1";

class MappedMemory final : public SharedMemory {
 public:
  MappedMemory(std::unique_ptr<SharedFile> file, size_t slots)
      : file_(std::move(file)), slots_(slots) {}

  size_t slots() const override { return slots_; }
  char* data() override { return file_->data(); }
  bool Reserve(size_t offset, size_t count) override { return file_->Reserve(offset, count); }

 private:
  const std::unique_ptr<SharedFile> file_;
  const size_t slots_;
};

// For all volumes of this Unix user.
uint64_t SharedBudget() {
  const char* const text = std::getenv(kSharedCacheVariable);
  // The kernel cannot drop these pages, and counts them against the program that has filled them.
  if (text == nullptr || *text == '\0')
    return std::min({kUsualSharedBytes, SharedFile::Room() / 4, env::posix::MemoryLimit() / 8});
  const std::optional<int64_t> size = config::ParseSize(text);
  if (!size)
    log::Warn("CAIRN_SQLITE_SHARED_CACHE is not a size such as 1GiB, so no cache is shared");
  return std::min<uint64_t>(std::max<int64_t>(size.value_or(0), 0), SharedFile::Room());
}

// A link may come from a stranger, whose server could then fill the cache. So all that says whom the
// program trusts is a part of it. The password is not: a member checks that at each Begin.
std::string SharedIdentity(const SessionOptions& options, const LinkFile& link,
                           const std::string& folder) {
  std::string identity = kSharedLayout;
  const auto add = [&identity](const std::string& part) {
    identity += '\n' + std::to_string(part.size()) + ' ' + part;
  };
  for (const std::string& part :
       {options.volume, options.user, InFolder(folder, link.cert), InFolder(folder, link.cacert)})
    add(part);
  add(link.insecure_skip_tls_verify ? "insecure" : "");
  std::set<std::string> endpoints;
  for (const env::Address& endpoint : options.endpoints) endpoints.insert(endpoint.text);
  std::ranges::for_each(endpoints, add);
  return identity;
}

}  // namespace

std::shared_ptr<SharedMemory> OpenSharedMemory(const SessionOptions& options, const LinkFile& link,
                                               const std::string& folder) {
  const uint64_t budget = options.at ? 0 : SharedBudget();
  if (budget < kLeastSharedBytes) return nullptr;
  const size_t slots = budget / kBlockBytes / 32 * 31;  // the rest is for labels and marks
  auto file = SharedFile::Open("cairn-sqlite", SharedIdentity(options, link, folder),
                               SharedCache::BytesFor(slots), budget);
  return file != nullptr ? std::make_shared<MappedMemory>(std::move(file), slots) : nullptr;
}

}  // namespace cairn::volumes
