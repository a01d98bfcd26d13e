// Patterns for paths, and how the inputs of a job become a list of files. A pattern may have `*`,
// `?`, `[a-c]`, `[^a-c]` and `{a,b}`. A backslash protects the next character.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// Whether a name, which has no slash, matches a pattern without braces.
bool MatchesGlob(std::string_view pattern, std::string_view name);
// The patterns without braces that `pattern` stands for. InvalidArgument: over 10,000.
Result<std::vector<std::string>> ExpandBraces(std::string_view pattern);
// The pattern that matches only `path`, also as an item of a list with commas.
std::string EscapeGlob(std::string_view path);
// Removes the backslashes that protect characters.
std::string UnescapeGlob(std::string_view pattern);

// Local folders, or the buckets and prefixes of a store. Paths are "/a/b", "a/b" or "s3://a/b",
// without a slash at the end. The roots are "/", "." and "s3://".
class InputTree {
 public:
  struct Entry {
    std::string name;  // without its folder
    bool folder = false;
    uint64_t bytes = 0;
    int64_t modified = 0;  // in seconds since 1970, if it is known
  };

  virtual ~InputTree() = default;
  // Nothing if there is no such file or folder. The entry's name is not used.
  virtual Result<std::optional<Entry>> Find(const std::string& path) = 0;
  // In any order.
  virtual Result<std::vector<Entry>> List(const std::string& folder) = 0;
};

using InputMatches = std::map<std::string, InputTree::Entry>;  // by path
// The files and folders that a pattern names. With `hidden`, a wildcard also matches names that begin
// with `_` or `.`.
Result<InputMatches> MatchPattern(InputTree& tree, const std::string& pattern, bool hidden);

struct FoundInput {
  std::string path;
  uint64_t bytes = 0;
};

// The files of a job, in the order of its inputs, and within each by the bytes of their names. A
// folder means its files. Names that begin with `_` or `.` are left out, unless spelled out.
// NotFound: an input matches nothing. InvalidArgument: a subfolder, and the job is not recursive.
Result<std::vector<FoundInput>> FindInputs(const Spec& spec, InputTree& tree);

}  // namespace cairn::jobs
