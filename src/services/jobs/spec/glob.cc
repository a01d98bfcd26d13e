#include "src/services/jobs/spec/glob.h"

#include <algorithm>
#include <map>
#include <utility>

#include "src/base/text.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxBracePatterns = 10'000;
constexpr size_t kMaxBraces = 100;
constexpr size_t kMaxInputDepth = 32;  // also ends a loop of links

// Takes one character of UTF-8, or one byte of anything else. They compare like their code points.
std::string_view TakeCharacter(std::string_view& text) {
  size_t size = 1;
  while (static_cast<uint8_t>(text[0]) >= 0xc0 && size < text.size() &&
         (static_cast<uint8_t>(text[size]) & 0xc0) == 0x80)
    ++size;
  const std::string_view character = text.substr(0, size);
  text.remove_prefix(size);
  return character;
}

std::string_view TakeLiteral(std::string_view& pattern) {
  if (pattern.size() > 1 && pattern[0] == '\\') pattern.remove_prefix(1);
  return TakeCharacter(pattern);
}

// `pattern` begins with `[`. Nothing if no `]` follows, so that it is an ordinary character.
std::optional<bool> TakeClass(std::string_view& pattern, std::string_view character) {
  std::string_view rest = pattern.substr(1);
  const bool negated = rest.starts_with('^') || rest.starts_with('!');
  if (negated) rest.remove_prefix(1);
  bool found = false;
  for (bool first = true; !rest.empty(); first = false) {
    if (rest[0] == ']' && !first) {
      pattern = rest.substr(1);
      return found != negated;
    }
    const std::string_view low = TakeLiteral(rest);
    std::string_view high = low;
    if (rest.size() > 1 && rest[0] == '-' && rest[1] != ']') {
      rest.remove_prefix(1);
      high = TakeLiteral(rest);
    }
    found = found || (low <= character && character <= high);
  }
  return std::nullopt;
}

// Takes the next piece of the pattern, which is not `*`.
bool TakeMatching(std::string_view& pattern, std::string_view character) {
  if (pattern[0] == '?') {
    pattern.remove_prefix(1);
    return true;
  }
  if (pattern[0] == '[') {
    if (const std::optional<bool> matches = TakeClass(pattern, character)) return *matches;
  }
  return TakeLiteral(pattern) == character;
}

bool HasWildcard(std::string_view pattern) {
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '*' || pattern[i] == '?' || pattern[i] == '[') return true;
    if (pattern[i] == '\\') ++i;
  }
  return false;
}

// The places of `{`, the commas and `}` of the first pair of braces that is closed. May be empty.
std::vector<size_t> FirstBraces(std::string_view pattern) {
  std::vector<std::vector<size_t>> open;
  std::vector<size_t> first;
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern[i] == '{') {
      open.push_back({i});
    } else if (!open.empty() && (pattern[i] == ',' || pattern[i] == '}')) {
      open.back().push_back(i);
      if (pattern[i] == ',') continue;
      first = std::move(open.back());
      open.pop_back();
      if (open.empty()) break;
    }
  }
  return first;
}

bool IsHiddenName(std::string_view name) { return name.starts_with('_') || name.starts_with('.'); }

std::string PathIn(const std::string& folder, std::string_view name) {
  if (folder == ".") return std::string(name);
  return folder + (folder.ends_with('/') ? "" : "/") + std::string(name);
}

Status AddIfFound(InputTree& tree, const std::string& path, InputMatches& matches) {
  const auto entry = tree.Find(path);
  if (entry.ok() && entry->has_value()) matches.emplace(path, **entry);
  return entry.status();
}

// One step down from each folder of `from`.
Result<InputMatches> MatchName(InputTree& tree, const InputMatches& from, std::string_view part,
                               bool hidden) {
  InputMatches matches;
  for (const auto& [folder, kind] : from) {
    if (!kind.folder) continue;
    if (!HasWildcard(part)) {
      const Status found = AddIfFound(tree, PathIn(folder, UnescapeGlob(part)), matches);
      if (!found.ok()) return found;
      continue;
    }
    const auto entries = tree.List(folder);
    if (!entries.ok()) return entries.status();
    for (const InputTree::Entry& entry : *entries) {
      if ((hidden || IsHiddenName(part) || !IsHiddenName(entry.name)) &&
          MatchesGlob(part, entry.name))
        matches.emplace(PathIn(folder, entry.name), entry);
    }
  }
  return matches;
}

// `pattern` has no braces.
Status MatchPath(InputTree& tree, std::string_view pattern, bool hidden, InputMatches& matches) {
  std::string start = IsRemote(pattern) ? "s3://" : pattern.starts_with('/') ? "/" : ".";
  std::vector<std::string_view> parts = Split(pattern.substr(IsRemote(pattern) ? 5 : 0), '/');
  std::erase(parts, std::string_view());
  // The folders before the first wildcard need no look, and a key may not be allowed one.
  auto part = parts.begin();
  for (; part != parts.end() && !HasWildcard(*part); ++part)
    start = PathIn(start, UnescapeGlob(*part));
  InputMatches level;
  if (Status s = AddIfFound(tree, start, level); !s.ok()) return s;
  for (; part != parts.end(); ++part) {
    auto next = MatchName(tree, level, *part, hidden);
    if (!next.ok()) return next.status();
    level = *std::move(next);
  }
  matches.merge(level);
  return OkStatus();
}

Status AddFolder(const Spec& spec, InputTree& tree, const std::string& folder, size_t depth,
                 std::vector<FoundInput>& files) {
  if (depth > kMaxInputDepth) {
    return {StatusCode::kInvalidArgument,
            "the input " + Quoted(folder) + " is over 32 folders deep; do its links form a loop?"};
  }
  auto entries = tree.List(folder);
  if (!entries.ok()) return entries.status();
  std::ranges::stable_sort(*entries, {}, &InputTree::Entry::name);
  for (const InputTree::Entry& entry : *entries) {
    if (IsHiddenName(entry.name)) continue;
    std::string path = PathIn(folder, entry.name);
    if (!entry.folder) {
      files.push_back({std::move(path), entry.bytes});
    } else if (!spec.recursive) {
      return {StatusCode::kInvalidArgument,
              "the input has the subfolder " + Quoted(path) +
                  "; to read it, add -D mapreduce.input.fileinputformat.input.dir.recursive=true"};
    } else if (Status s = AddFolder(spec, tree, path, depth + 1, files); !s.ok()) {
      return s;
    }
  }
  return OkStatus();
}

}  // namespace

bool MatchesGlob(std::string_view pattern, std::string_view name) {
  // After a mismatch, only the last `*` has to take more.
  std::optional<std::string_view> after_star;
  std::string_view name_at_star;
  while (!name.empty()) {
    if (pattern.starts_with('*')) {
      pattern.remove_prefix(1);
      after_star = pattern;
      name_at_star = name;
    } else if (pattern.empty() || !TakeMatching(pattern, TakeCharacter(name))) {
      if (!after_star) return false;
      TakeCharacter(name_at_star);
      pattern = *after_star;
      name = name_at_star;
    }
  }
  return pattern.find_first_not_of('*') == std::string_view::npos;
}

Result<std::vector<std::string>> ExpandBraces(std::string_view pattern) {
  const Status too_many(StatusCode::kInvalidArgument,
                        "an input has too many {alternatives}; use * or a folder instead");
  if (static_cast<size_t>(std::ranges::count(pattern, '{')) > kMaxBraces) return too_many;
  std::vector<std::string> done;
  std::vector<std::string> waiting = {std::string(pattern)};
  while (!waiting.empty()) {
    std::string next = std::move(waiting.back());
    waiting.pop_back();
    const std::vector<size_t> marks = FirstBraces(next);
    if (marks.empty()) {
      done.push_back(std::move(next));
      continue;
    }
    if (done.size() + waiting.size() + marks.size() - 1 > kMaxBracePatterns) return too_many;
    for (size_t i = marks.size() - 1; i > 0; --i) {
      waiting.push_back(next.substr(0, marks.front()) +
                        next.substr(marks[i - 1] + 1, marks[i] - marks[i - 1] - 1) +
                        next.substr(marks.back() + 1));
    }
  }
  return done;
}

std::string EscapeGlob(std::string_view path) {
  std::string pattern;
  for (const char c : path) {
    if (std::string_view("\\*?[]{},").find(c) != std::string_view::npos) pattern += '\\';
    pattern += c;
  }
  return pattern;
}

std::string UnescapeGlob(std::string_view pattern) {
  std::string path;
  while (!pattern.empty()) path += TakeLiteral(pattern);
  return path;
}

Result<InputMatches> MatchPattern(InputTree& tree, const std::string& pattern, bool hidden) {
  const auto patterns = ExpandBraces(pattern);
  if (!patterns.ok()) return patterns.status();
  InputMatches matches;
  for (const std::string& each : *patterns) {
    if (Status s = MatchPath(tree, each, hidden, matches); !s.ok()) return s;
  }
  // It may be a name such as "report [final].txt".
  const std::string literal = EscapeGlob(UnescapeGlob(pattern));
  if (matches.empty() && literal != pattern) {
    if (Status s = MatchPath(tree, literal, hidden, matches); !s.ok()) return s;
  }
  return matches;
}

Result<std::vector<FoundInput>> FindInputs(const Spec& spec, InputTree& tree) {
  std::vector<FoundInput> files;
  for (const std::string& input : spec.inputs) {
    const Result<InputMatches> matches = MatchPattern(tree, input, /*hidden=*/false);
    if (!matches.ok()) return matches.status();
    if (matches->empty()) {
      const bool literal = EscapeGlob(UnescapeGlob(input)) == input;
      return Status(StatusCode::kNotFound, "the input " + Quoted(UnescapeGlob(input)) +
                                               (literal ? " does not exist" : " matches no file"));
    }
    for (const auto& [path, entry] : *matches) {
      if (!entry.folder) {
        files.push_back({path, entry.bytes});
      } else if (Status s = AddFolder(spec, tree, path, 0, files); !s.ok()) {
        return s;
      }
    }
  }
  return files;
}

}  // namespace cairn::jobs
