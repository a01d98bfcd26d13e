#include "src/services/jobs/api/object_tree.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/objects/catalog/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

constexpr std::string_view kScheme = "s3://";
constexpr size_t kMaxListedNames = 250'000;

}  // namespace

ObjectName::ObjectName(std::string_view path) {
  path.remove_prefix(kScheme.size());
  const size_t slash = path.find('/');
  bucket = path.substr(0, slash);
  if (slash != std::string_view::npos) key = path.substr(slash + 1);
}

Result<std::optional<InputTree::Entry>> ObjectTree::Find(const std::string& path) {
  if (path == kScheme) return Invalid("a path must name its bucket, without a pattern");
  if (const auto file = files_.find(path); file != files_.end()) {
    return std::optional(Entry{"", false, file->second.size()});
  }
  const auto folder = folders_.find(path);
  if (folder == folders_.end()) {
    wanted_[path] = true;
  } else if (!folder->second) {
    return std::optional<Entry>();
  }
  return std::optional(Entry{"", true, 0});
}

Result<std::vector<InputTree::Entry>> ObjectTree::List(const std::string& folder) {
  if (folder.ends_with('/')) {
    return Invalid("objects below " + Quoted(folder) + " have two slashes in a row; rename them");
  }
  const auto known = folders_.find(folder);
  if (known != folders_.end()) return known->second.value_or(std::vector<Entry>());
  wanted_.emplace(folder, false);
  return std::vector<Entry>();
}

env::Routine<jobspb::Trouble> ObjectTree::Fetch() {
  while (!wanted_.empty()) {
    const auto next = wanted_.extract(wanted_.begin());
    const ObjectName name(next.key());
    if (next.mapped() && !name.key.empty()) {
      catalogpb::Read read = call_.NewRead();
      read.set_bucket(name.bucket);
      read.set_key(name.key);
      read.mutable_get()->set_head(true);
      const catalogpb::ReadReply reply = co_await call_.TryRead(std::move(read));
      // Any other may be a folder: a key that may only read "logs/" is refused the object "logs".
      if (reply.outcome() == catalogpb::OK) {
        AddFile(name.bucket, name.key, reply.object());
        continue;
      }
    }
    const jobspb::Trouble trouble = co_await FetchFolder(next.key());
    if (IsTrouble(trouble)) co_return trouble;
  }
  co_return jobspb::Trouble();
}

env::Routine<jobspb::Trouble> ObjectTree::FetchFolder(const std::string& folder) {
  const ObjectName name(folder);
  catalogpb::Read read = call_.NewRead();
  read.set_bucket(name.bucket);
  catalogpb::List& list = *read.mutable_list_objects();
  list.set_prefix(name.AsPrefix());
  list.set_delimiter("/");
  list.set_limit(objects::kMaxListed);
  for (;;) {
    const catalogpb::ReadReply page = co_await call_.TryRead(read);
    if (page.outcome() != catalogpb::OK && page.outcome() != catalogpb::NO_SUCH_BUCKET) {
      co_return TroubleOfReading(page.outcome(), folder);
    }
    listed_ += page.objects().size() + page.prefixes().size();
    if (listed_ > kMaxListedNames) {
      co_return TroubleOf(jobspb::Trouble::INVALID, "the folders of the input have over " +
                                                        std::to_string(kMaxListedNames) +
                                                        " names; run a job for each part of them");
    }
    AddPage(folder, page);
    if (!page.truncated()) co_return jobspb::Trouble();
    list.set_after(page.next());
  }
}

void ObjectTree::AddPage(const std::string& folder, const catalogpb::ReadReply& page) {
  const ObjectName name(folder);
  std::optional<std::vector<Entry>>& entries = folders_[folder];
  const bool exists = name.key.empty() ? page.outcome() == catalogpb::OK
                                       : !page.objects().empty() || !page.prefixes().empty();
  if (!exists) return;
  if (!entries) entries.emplace();
  const size_t skip = name.AsPrefix().size();
  for (const catalogpb::Listed& listed : page.objects()) {
    if (listed.key().size() == skip) continue;  // some clients mark a folder so
    entries->push_back({listed.key().substr(skip), false, listed.object().size()});
    AddFile(name.bucket, listed.key(), listed.object());
  }
  for (const std::string& prefix : page.prefixes()) {
    const std::string below = prefix.substr(skip, prefix.size() - skip - 1);
    entries->push_back({below.empty() ? "/" : below, true, 0});
  }
}

void ObjectTree::AddFile(const std::string& bucket, const std::string& key,
                         const catalogpb::Object& object) {
  jobspb::Prepare::Source& source = files_[PathOf(bucket, key)];
  source.set_bucket(bucket);
  source.set_key(key);
  source.set_object(object.id());
  source.set_size(object.size());
}

}  // namespace cairn::jobs
