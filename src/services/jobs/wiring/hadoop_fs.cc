#include "src/services/jobs/wiring/hadoop_fs.h"

#include <absl/strings/str_format.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <set>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/command.h"
#include "src/services/jobs/local/local_files.h"
#include "src/services/jobs/local/local_tree.h"

namespace cairn::jobs {
namespace {

// A file or folder, which may be missing.
struct FsItem {
  std::string Name() const { return path.substr(path.rfind('/') + 1); }
  bool IsFolder() const { return entry && entry->folder; }
  FsItem Below(const std::string& name, std::optional<InputTree::Entry> its_entry) const {
    const auto join = [&](const std::string& folder) {
      return folder + (folder.ends_with('/') ? "" : "/") + name;
    };
    return {tree, join(path), shown == "." ? name : join(shown), std::move(its_entry)};
  }
  Status ReadEntry() {
    const auto found = tree->Find(path);
    if (found.ok()) entry = *found;
    return found.status();
  }
  // Scripts look for these texts.
  Status Error(const std::string& what) const { return Invalid("`" + shown + "': " + what); }
  Status Missing() const { return Error("No such file or directory"); }

  Status ForEachChild(const std::function<Status(const FsItem&)>& visit,
                      bool counts = false) const {
    auto entries = tree->List(path);
    if (!entries.ok()) return entries.status();
    if (counts && !entries->empty())
      frontend::Say(absl::StrFormat("Found %d items", entries->size()));
    std::ranges::sort(*entries, {}, &InputTree::Entry::name);
    for (const InputTree::Entry& each : *entries) {
      if (Status s = visit(Below(each.name, each)); !s.ok()) return s;
    }
    return OkStatus();
  }

  FileTree* tree = nullptr;
  std::string path;
  std::string shown;  // as the user spells it
  std::optional<InputTree::Entry> entry;
};

class FsShell {
 public:
  FsShell(const HadoopPaths& paths, const Result<StoreTree*>& store)
      : paths_(paths), store_(store) {}

  Result<int> Run(std::span<const std::string> words);

 private:
  enum class Side { kNone, kLocal, kAny };
  struct Verb {
    std::string_view names, options;  // with blanks between
    Status (FsShell::*visit)(const FsItem&);
    Side target = Side::kNone;  // of its last operand
    bool local_sources = false;
  };

  bool Has(const char* option) const { return options_.contains(option); }
  bool Recurses() const { return Has("-R") || Has("-r") || name_ == "lsr" || name_ == "rmr"; }
  auto With(Status (FsShell::*visit)(const FsItem&)) { return std::bind_front(visit, this); }

  Result<FsItem> ItemOf(const std::string& word, bool local) {
    const Result<std::string> path = paths_.Resolve(word, local);
    if (!path.ok()) return path.status();
    if (!IsRemote(*path)) return FsItem{&local_, *path, word, std::nullopt};
    if (!store_.ok()) return store_.status();
    return FsItem{*store_, *path, word, std::nullopt};
  }

  // Adds a missing item if nothing matches.
  Status Expand(const std::string& word, bool local, std::vector<FsItem>& items) {
    Result<FsItem> given = ItemOf(word, local);
    if (!given.ok()) return given.status();
    if (word == kStandardStream && local) given->entry.emplace();
    // The shell has expanded local patterns.
    if (Status s = local && !given->entry ? given->ReadEntry() : OkStatus(); !s.ok()) return s;
    const auto matches =
        given->entry ? InputMatches() : MatchPattern(*given->tree, given->path, /*hidden=*/true);
    if (!matches.ok()) return matches.status();
    if (matches->empty()) items.push_back(*given);
    // A match is spelled like the pattern, up to the folder of the first wildcard.
    const size_t wildcard = word.find_first_of("*?[{");
    const size_t kept = given->path.rfind('/', given->path.find_first_of("*?[{")) + 1;
    for (const auto& [path, entry] : *matches) {
      FsItem& item = items.emplace_back(FsItem{given->tree, path, word, entry});
      if (wildcard == std::string::npos) continue;
      const bool alike = path.starts_with(given->path.substr(0, kept));
      item.shown = alike ? word.substr(0, word.rfind('/', wildcard) + 1) + path.substr(kept) : path;
    }
    return OkStatus();
  }

  Status Do(const Verb& verb, std::vector<std::string> operands) {
    if (verb.target != Side::kNone) {
      Result<FsItem> target = ItemOf(operands.back(), verb.target == Side::kLocal);
      if (Status s = target.ok() ? target->ReadEntry() : target.status(); !s.ok()) return s;
      target_ = *std::move(target);
      operands.pop_back();
    }
    std::vector<FsItem> items;
    for (const std::string& word : operands) {
      if (Status s = Expand(word, verb.local_sources, items); !s.ok()) return s;
    }
    if (verb.visit == &FsShell::Merge) {
      return target_.tree->Write(target_.path, [&](const FileTree::Sink& sink) {
        merged_ = sink;
        for (const FsItem& item : items) {
          if (Status s = Merge(item); !s.ok()) return s;
        }
        return OkStatus();
      });
    }
    if (verb.target != Side::kNone && items.size() > 1 && !TargetIsFolder())
      return target_.Error("Is not a directory");
    for (const FsItem& item : items) Note((this->*verb.visit)(item));
    return OkStatus();
  }

  void Note(const Status& status) {
    failed_ |= !status.ok();
    if (status.ok() || status.code() == StatusCode::kCancelled) return;
    std::fputs((name_ + ": " + monitor::Printable(status.message()) + "\n").c_str(), stderr);
  }

  std::string SizeText(uint64_t bytes) const {
    return Has("-h") ? monitor::Size(bytes) : std::to_string(bytes);
  }

  Status List(const FsItem& item) {
    if (!item.entry) return item.Missing();
    if (!item.IsFolder() || Has("-d")) return ListOne(item);
    return item.ForEachChild(With(&FsShell::ListOne), !Recurses() && !Has("-C"));
  }
  Status ListOne(const FsItem& item) {
    const bool folder = item.IsFolder();
    Result<int64_t> modified = item.entry->modified;
    if (*modified == 0 && !Has("-C")) modified = item.tree->TimeOf(item.path);
    if (!modified.ok()) return modified.status();
    const std::string details =
        absl::StrFormat("%s %s %s %10s %s ", folder ? "drwxrwxrwx   -" : "-rw-rw-rw-   1",
                        paths_.user, paths_.user, SizeText(folder ? 0 : item.entry->bytes),
                        absl::FormatTime("%Y-%m-%d %H:%M", absl::FromUnixSeconds(*modified),
                                         absl::LocalTimeZone()));
    frontend::Say((Has("-C") ? "" : details) + monitor::Printable(item.shown));
    return folder && Recurses() && !Has("-d") ? List(item) : OkStatus();
  }

  Status Measure(const FsItem& item) {
    if (!item.entry) return item.Missing();
    return item.IsFolder() && !Has("-s") ? item.ForEachChild(With(&FsShell::MeasureOne))
                                         : MeasureOne(item);
  }
  Status MeasureOne(const FsItem& item) {
    uint64_t bytes = 0;
    if (Status s = AddBytes(&bytes, item); !s.ok()) return s;
    frontend::Say(SizeText(bytes) + "  " + SizeText(bytes) + "  " + monitor::Printable(item.shown));
    return OkStatus();
  }
  static Status AddBytes(uint64_t* sum, const FsItem& item) {
    if (item.IsFolder()) return item.ForEachChild(std::bind_front(AddBytes, sum));
    *sum += item.entry->bytes;
    return OkStatus();
  }

  Status Cat(const FsItem& item) {
    if (!item.entry) return item.Missing();
    if (item.IsFolder()) return item.Error("Is a directory");
    return local_.Write(std::string(kStandardStream), item.tree->SourceOf(item.path));
  }

  Status Merge(const FsItem& item) {
    if (!item.entry) return item.Missing();
    if (item.IsFolder())
      return item.ForEachChild(
          [this](const FsItem& each) { return each.IsFolder() ? OkStatus() : Merge(each); });
    const Status read = item.entry->bytes == 0 ? OkStatus() : item.tree->Read(item.path, merged_);
    return read.ok() && Has("-nl") ? merged_("\n") : read;
  }

  bool TargetIsFolder() const {
    return target_.IsFolder() || target_.shown == "." || target_.shown.ends_with('/');
  }

  Status Copy(const FsItem& item) {
    if (!item.entry) return item.Missing();
    // As with cp, the contents of a folder without a name go straight into the target.
    const std::string name = item.Name();
    const bool named = !name.empty() && name != "." && name != "..";
    FsItem to = named && TargetIsFolder() ? target_.Below(name, std::nullopt) : target_;
    const auto whole = [](const std::string& path) {
      return (IsRemote(path) ? path : PlainPath(path)) + "/";
    };
    if (whole(to.path).starts_with(whole(item.path)))
      return to.Error("Is the source, or within it");
    if (name_ != "mv") return CopyTo(item, to);
    if (Status s = to.ReadEntry(); !s.ok() || to.entry) return s.ok() ? to.Error("File exists") : s;
    if (item.tree != to.tree) return to.Error("Is on another file system; use -cp");
    if (IsRoot(item.path)) return item.Error("Is a root; move what is in it");
    if (item.tree == &local_) return LocalTree::Rename(item.path, to.path);
    // An object that arrives meanwhile has no copy, and must stay.
    copied_.clear();
    Status status = CopyTo(item, to);
    for (const std::string& path : copied_) {
      if (status.ok()) status = item.tree->RemoveOne(path);
    }
    return status;
  }
  Status CopyTo(const FsItem& from, FsItem to) {
    if (Status s = to.ReadEntry(); !s.ok()) return s;
    if (to.entry && (to.IsFolder() != from.IsFolder() || (!to.IsFolder() && !Has("-f"))))
      return to.Error("File exists");
    copied_.push_back(from.path + (from.IsFolder() ? "/" : ""));
    // Only a move within the store comes here.
    if (!from.IsFolder() && name_ == "mv") return (*store_)->Copy(from.path, to.path);
    if (!from.IsFolder()) return to.tree->Write(to.path, from.tree->SourceOf(from.path));
    if (Status s = to.entry ? OkStatus() : to.tree->MakeFolder(to.path); !s.ok()) return s;
    return from.ForEachChild(
        [&](const FsItem& each) { return CopyTo(each, to.Below(each.Name(), std::nullopt)); });
  }

  // A variable that is not set must not cost everything.
  bool IsRoot(const std::string& path) const {
    if (IsRemote(path)) return path == paths_.root || std::ranges::count(path, '/') == 2;
    return PlainPath(path) == paths_.root || PlainPath(path) == "/";
  }

  Status Remove(const FsItem& item) {
    if (!item.entry) return Has("-f") ? OkStatus() : item.Missing();
    if (item.IsFolder() && !Recurses()) return item.Error("Is a directory");
    if (IsRoot(item.path)) return item.Error("Is a root; remove what is in it");
    // In the store, a file and a folder may have the same name.
    const Status removed =
        item.IsFolder() ? item.tree->Remove(item.path) : item.tree->RemoveOne(item.path);
    if (removed.ok()) frontend::Say("Deleted " + monitor::Printable(item.shown));
    return removed;
  }

  Status MakeFolder(const FsItem& item) {
    if (!item.entry) return item.tree->MakeFolder(item.path);
    return item.IsFolder() && Has("-p") ? OkStatus() : item.Error("File exists");
  }

  Status Touch(const FsItem& item) {
    if (item.IsFolder() || (item.entry && item.entry->bytes > 0))
      return item.Error("Not a zero-length file");
    return item.tree->Write(item.path, [](const FileTree::Sink&) { return OkStatus(); });
  }

  Status Test(const FsItem& item) {
    const bool empty = !item.entry || item.IsFolder() || item.entry->bytes == 0;
    failed_ |= !item.entry || Has(item.IsFolder() ? "-f" : "-d") || Has(empty ? "-s" : "-z");
    return OkStatus();
  }

  const HadoopPaths& paths_;
  const Result<StoreTree*>& store_;
  LocalTree local_;
  std::string name_;  // of the verb, without its dash
  std::set<std::string> options_;
  FsItem target_;
  std::vector<std::string> copied_;
  FileTree::Sink merged_;
  bool failed_ = false;
};

Result<int> FsShell::Run(std::span<const std::string> words) {
  static constexpr auto kVerbs = std::to_array<Verb>({
      {"-cat", "", &FsShell::Cat},
      {"-cp", "-f", &FsShell::Copy, Side::kAny},
      {"-du", "-h -s", &FsShell::Measure},
      {"-get -copyToLocal", "-f", &FsShell::Copy, Side::kLocal},
      {"-getmerge", "-nl", &FsShell::Merge, Side::kLocal},
      {"-ls -lsr", "-C -d -h -R", &FsShell::List},
      {"-mkdir", "-p", &FsShell::MakeFolder},
      {"-mv", "", &FsShell::Copy, Side::kAny},
      {"-put -copyFromLocal", "-f", &FsShell::Copy, Side::kAny, /*local_sources=*/true},
      {"-rm -rmr", "-f -r -R -skipTrash", &FsShell::Remove},
      {"-test", "-d -e -f -s -z", &FsShell::Test},
      {"-touchz", "", &FsShell::Touch},
  });
  const auto has_first = [&words](std::string_view list) {
    return !words.empty() &&
           std::ranges::count(cairn::Split(list, ' '), std::string_view(words[0])) > 0;
  };
  const auto verb = std::ranges::find_if(kVerbs, has_first, &Verb::names);
  if (verb == kVerbs.end()) {
    std::string names;
    for (const Verb& each : kVerbs) names += " " + std::string(each.names);
    return Invalid("`hadoop fs` has only" + names);
  }
  name_ = words[0].substr(1);
  for (words = words.subspan(1); !words.empty() && words[0].size() > 1 && words[0][0] == '-';
       words = words.subspan(1)) {
    if (!has_first(verb->options))
      return Invalid("-" + name_ + " has no option " + Quoted(words[0]));
    options_.insert(words[0]);
  }
  std::vector<std::string> operands(words.begin(), words.end());
  const size_t least = verb->target == Side::kNone ? 1 : 2;
  const bool has_default = verb->local_sources || verb->names.starts_with("-get ") ||
                           name_ == "du" || name_.starts_with("ls");
  if (operands.size() < least && has_default) operands.emplace_back(".");
  if (operands.size() < least) return Invalid("-" + name_ + " needs a further path");
  Note(Do(*verb, std::move(operands)));
  return failed_ ? frontend::kFailed : 0;
}

}  // namespace

Result<std::string> HadoopPaths::Resolve(std::string path, bool local) const {
  if (path.empty()) return Invalid("a path is empty");
  const size_t colon = path.find(":/");
  const std::string scheme = colon < path.find('/') ? path.substr(0, colon) : "";
  if (scheme == "s3" || scheme == "s3a" || scheme == "s3n") {
    path.replace(0, colon, "s3");
    // The store would take `.`, `..` and `//` for parts of the key.
    const size_t key = path.find('/', std::string_view("s3://").size());
    if (key != std::string::npos) path = path.substr(0, key) + PlainPath(path.substr(key));
  } else if (scheme == "file" || scheme == "hdfs") {
    path.erase(0, colon + 1);
    if (path.starts_with("//")) path.replace(0, path.find('/', 2), "");  // the host
    if (path.empty()) path = "/";
  } else if (!scheme.empty()) {
    return Invalid(Quoted(path) + ": Cairn has only file:, hdfs: and s3:// paths");
  }
  if (scheme == "hdfs" || (scheme.empty() && !local && !root.empty() && path != kStandardStream)) {
    if (root.empty())
      return Invalid("for hdfs: paths, set CAIRN_HDFS to s3://BUCKET or to a local folder");
    path = root + PlainPath(path.starts_with('/') ? path : "/user/" + user + "/" + path);
  }
  while (path.size() > 1 && path.ends_with('/') && path != "s3://") path.pop_back();
  return path;
}

Result<int> RunHadoopFs(std::span<const std::string> words, const HadoopPaths& paths,
                        const Result<StoreTree*>& store) {
  return FsShell(paths, store).Run(words);
}

}  // namespace cairn::jobs
