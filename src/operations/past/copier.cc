#include "src/operations/past/copier.h"

#include <algorithm>
#include <map>

#include "src/base/invalid.h"

namespace cairn::past {
namespace {

constexpr size_t kDeepestFolder = 256;  // each keeps a descriptor open
constexpr uint64_t kMostToldKept = 10;

std::optional<env::posix::FileTraits> TraitsOf(const Item& item) {
  if (item.mode == 0) return std::nullopt;
  return env::posix::FileTraits{item.mode, item.uid, item.gid, item.changed_ns, item.xattrs};
}

}  // namespace

Status Copier::Copy(const Name& name, const Item& item, const env::posix::Folder& into,
                    const std::string& as) {
  Part top{name, item};
  // A key that ends with a slash is in its own list.
  if (item.is_folder && name.path == name.Prefix()) top.item.has_bytes = false;
  return item.is_folder ? CopyFolder({top}, into, as, 0) : CopyFile(top, into, as);
}

Status Copier::CopyParts(const Parts& parts, const env::posix::Folder& into, const std::string& as,
                         size_t depth) {
  if (std::ranges::any_of(parts, [](const Part& part) { return part.item.is_folder; }))
    return GoOnAfter(CopyFolder(parts, into, as, depth), parts.front().name);
  for (const Part& part : parts) {
    const Status copied = &part == &parts.front()
                              ? CopyFile(part, into, as)
                              : Invalid(Quoted(parts.front().name.Text()) + " has taken its name");
    if (Status s = GoOnAfter(copied, part.name); !s.ok()) return s;
  }
  return OkStatus();
}

Status Copier::CopyFolder(const Parts& parts, const env::posix::Folder& into, const std::string& as,
                          size_t depth) {
  if (depth > kDeepestFolder) return Invalid("it lies too deep");
  std::map<std::string, Parts> children;
  const auto add_own_bytes = [&children](Part part) {
    part.item.is_folder = false;
    if (part.item.has_bytes && part.item.size > 0)
      children[kOwnBytesFile].push_back(std::move(part));
  };
  std::vector<Name> folders;
  for (const Part& part : parts) {
    add_own_bytes(part);
    if (part.item.is_folder) folders.push_back(part.name);
  }
  // A folder without a name, as in "/a" or "a//b", adds no level.
  while (!folders.empty()) {
    const Name folder = std::move(folders.back());
    folders.pop_back();
    Result<std::vector<Item>> items = session_.List(folder, origin_);
    if (!items.ok()) return items.status();
    for (Item& item : *items) {
      Part child{folder.Child(item.name, item.is_folder), std::move(item)};
      if (!child.item.name.empty() || !folder.is_flat()) {
        Parts& same = children[child.item.name];
        same.push_back(std::move(child));
      } else if (child.item.is_folder) {
        folders.push_back(std::move(child.name));
      } else {
        add_own_bytes(std::move(child));
      }
    }
  }
  const Result<env::posix::Folder> local = into.Enter(as);
  if (!local.ok()) return local.status();
  for (const auto& [name, same] : children) {
    if (Status s = CopyParts(same, *local, name, depth + 1); !s.ok()) return s;
  }
  const auto traits = TraitsOf(parts.front().item);
  return traits ? local->Finish(*traits) : OkStatus();
}

Status Copier::CopyFile(const Part& part, const env::posix::Folder& into, const std::string& as) {
  const Item& item = part.item;
  const auto traits = TraitsOf(item);
  if (!item.has_bytes && (item.target.empty() || !traits)) {
    session_.tell()("left out " + Quoted(part.name.Text()) + ", which is a special file");
    return OkStatus();
  }
  const auto fill = [&](env::posix::Folder::WriteAt write) {
    return session_.Read(part.name, origin_, item, [&](uint64_t offset, std::string_view bytes) {
      counts_.bytes += bytes.size();
      on_progress_(counts_);
      return write(offset, bytes);
    });
  };
  Status added = item.has_bytes ? into.AddFile(as, item.size, traits, overwrite_, fill)
                                : into.AddLink(as, item.target, *traits, overwrite_);
  if (added.ok()) ++counts_.files;
  return added;
}

Status Copier::GoOnAfter(const Status& outcome, const Name& name) {
  switch (outcome.code()) {
    case StatusCode::kAlreadyExists:
      if (++counts_.kept <= kMostToldKept) session_.tell()(outcome.message());
      return OkStatus();
    case StatusCode::kInvalidArgument:
    case StatusCode::kPermissionDenied:
    case StatusCode::kNotFound:
    case StatusCode::kAborted:
    case StatusCode::kDataLoss:
      ++counts_.failed;
      session_.tell()("left out " + Quoted(name.Text()) + ": " + outcome.message());
      return OkStatus();
    default:
      return outcome;
  }
}

}  // namespace cairn::past
