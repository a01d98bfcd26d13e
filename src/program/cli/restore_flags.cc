#include "src/program/cli/restore_flags.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/common/command.h"
#include "src/services/common/config/values.h"
#include "src/services/common/new_member.h"

namespace cairn::cli {
namespace {

class Reader {
 public:
  explicit Reader(std::span<const std::string> arguments) : rest_(arguments) {}

  Status Read() {
    while (!rest_.empty()) {
      const std::string& argument = Take();
      const bool is_flag = argument.starts_with('-') && argument != "-";
      if (Status s = is_flag ? ReadFlag(argument) : ReadFile(argument); !s.ok()) {
        return s;
      }
    }
    if (flags_.backup.empty()) {
      return Invalid("the file to restore is missing; see `cairn help restore`");
    }
    if (mark_compacted_ != (flags_.bump_revision > 0)) {
      return Invalid("--bump-revision and --mark-compacted go together; give both or none");
    }
    return OkStatus();
  }

  const RestoreFlags& flags() const { return flags_; }
  const std::vector<std::string>& member_flags() const { return member_flags_; }

 private:
  const std::string& Take() {
    const std::string& first = rest_.front();
    rest_ = rest_.subspan(1);
    return first;
  }

  Status ReadFile(const std::string& path) {
    if (!flags_.backup.empty()) {
      return Invalid("there are two files to restore, " + Quoted(flags_.backup) + " and " +
                     Quoted(path) + "; give one");
    }
    flags_.backup = path;
    return OkStatus();
  }

  Status ReadFlag(const std::string& argument) {
    auto [name, value] = frontend::SplitFlag(argument);
    if (name == "skip-hash-check" || name == "mark-compacted") {
      const std::optional<bool> on = config::ParseBool(value.value_or("true"));
      if (!on) return Invalid("--" + name + " is true or false");
      if (name == "skip-hash-check") flags_.check_hash = !*on;
      if (name == "mark-compacted") mark_compacted_ = *on;
      return OkStatus();
    }
    const bool of_member = frontend::IsMemberFlag(name);
    const bool is_name = name == "store" || name == "witness";
    if (!of_member && !is_name && name != "bump-revision" && name != "initial-memory-map-size") {
      return Invalid("no flag " + Quoted(argument) + "; see `cairn help restore`");
    }
    if (!value && !rest_.empty()) value = Take();
    if (!value || (is_name && value->empty())) return Invalid("--" + name + " needs a value");
    if (name == "store") flags_.store = *value;
    if (name == "witness") flags_.witness = *value == "none" ? "" : *value;
    if (is_name) return OkStatus();
    if (of_member) {
      member_flags_.push_back("--" + name + "=" + *value);
      return OkStatus();
    }
    const std::optional<int64_t> number = config::ParseInteger(*value);
    if (!number || *number < 0) {
      return Invalid("--" + name + "=" + Quoted(*value) + " is not a whole number");
    }
    if (name == "bump-revision") flags_.bump_revision = static_cast<uint64_t>(*number);
    return OkStatus();
  }

  std::span<const std::string> rest_;
  RestoreFlags flags_;
  bool mark_compacted_ = false;
  std::vector<std::string> member_flags_;
};

}  // namespace

std::string RestoreUsage() {
  return "usage: cairn restore FILE [flags]\n"
         "\n"
         "Makes a member of a new cluster from a backup that `cairn backup` wrote, or\n"
         "`etcdctl snapshot save`, from cairn or from etcd. Run this for each member of the new\n"
         "cluster, with the same file, before you start any of them. With - as FILE, it reads a\n"
         "file of `cairn backup` from the standard input. See docs/operating/backup.md.\n"
         "\n" +
         std::string(frontend::kMemberFlagsHelp) +
         "  --store NAME       restore only this store of the file; a named one becomes the\n"
         "                     default store\n"
         "  --witness NAME     the member that will be a witness; none if all hold data;\n"
         "                     default: the member with the name of the old witness\n"
         "  --skip-hash-check  accept a file without a hash: a copy of etcd's member/snap/db\n"
         "  --bump-revision N --mark-compacted\n"
         "                     raise the revision by N, so that it does not go back for programs\n"
         "                     that know later ones, and make them read everything again\n"
         "\n"
         "Exit status: 0 if it is done. 1 if nothing was restored; the message says why.\n"
         "2 if a flag is wrong.\n";
}

Result<RestoreFlags> ReadRestoreFlags(std::span<const std::string> arguments,
                                      const membership::LookUp& look_up, config::Config* config) {
  Reader reader(arguments);
  if (Status s = reader.Read(); !s.ok()) return s;
  auto made = ReadMemberFlags(reader.member_flags(), look_up);
  if (!made.ok()) return made.status();
  *config = *std::move(made);
  return reader.flags();
}

}  // namespace cairn::cli
