#include "src/services/jobs/spec/pipes.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <initializer_list>
#include <map>
#include <utility>

#include "src/base/text.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxStages = 500;  // the script grows with each, and must fit into an argument
constexpr size_t kLongestReport = 16;
constexpr int kSigpipeStatus = 141;  // as a shell reports that signal

bool IsAmong(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::count(words, word) > 0;
}

// Finds the stages of all pipes that are outside of substitutions. A wrong guess would change the
// command, so it gives up at any doubt.
class PipeScanner {
 public:
  struct Place {
    size_t begin;
    size_t end;
    bool last;
  };

  explicit PipeScanner(std::string_view text) : text_(text) {}

  // False: it has given up.
  bool Scan() {
    // The patterns of `case` have bars and lone parentheses. With bash's lastpipe, the last stage
    // must stay in the shell itself.
    sure_ = text_.find("esac") == text_.npos && text_.find("lastpipe") == text_.npos;
    while (sure_ && at_ < text_.size()) TakeToken();
    EndStage(/*last=*/true);
    return sure_ && levels_.size() == 1 && places_.size() <= kMaxStages;
  }

  // Those of one pipe follow each other.
  const std::vector<Place>& places() const { return places_; }
  bool has_hidden_pipe() const { return has_hidden_pipe_; }
  bool has_inner_pipe() const { return has_inner_pipe_; }  // in a compound command
  bool has_one_command() const { return commands_ == 1; }

 private:
  // The script, or a compound command in it.
  struct Level {
    bool hidden = false;          // in parentheses of bash that begin no subshell, as in <(a | b)
    std::optional<size_t> stage;  // where the current command begins
    std::vector<Place> pipe;      // the stages before that
  };

  bool Next(std::string_view token) const { return text_.substr(at_).starts_with(token); }
  bool Skip(std::string_view token) {
    if (!Next(token)) return false;
    at_ += token.size();
    return true;
  }

  void TakeToken() {
    if (Skip(" ") || Skip("\t") || Skip("\\\n")) return;
    if (Next("#")) {
      at_ = std::min(text_.find('\n', at_), text_.size());
    } else if (Skip("\n")) {
      begins_command_ = true;
      if (levels_.back().stage) EndStage(/*last=*/true);  // a pipe may go on in the next line
    } else if (Next("&>") || Next("((")) {
      sure_ = false;  // shells disagree on their meaning
    } else if (Skip("&&") || Skip("||") || Skip(";") || Skip("&")) {
      EndStage(/*last=*/true);
    } else if (Skip("|")) {
      EndStage(/*last=*/false);
    } else {
      TakeWord();
    }
  }

  void EndStage(bool last) {
    begins_command_ = true;
    Level& level = levels_.back();
    const std::optional<size_t> begin = std::exchange(level.stage, std::nullopt);
    if (begin) ++commands_;
    if (level.hidden && !last) has_hidden_pipe_ = true;
    if (level.hidden || (last && level.pipe.empty())) return;
    sure_ = sure_ && begin.has_value();
    level.pipe.push_back({begin.value_or(0), word_end_, last});
    if (!last) return;
    has_inner_pipe_ = has_inner_pipe_ || levels_.size() > 1;
    places_.insert(places_.end(), level.pipe.begin(), level.pipe.end());
    level.pipe.clear();
  }

  // A parenthesis counts as a word here.
  void TakeWord() {
    const size_t begin = at_;
    const bool parenthesis = Skip("(") || Skip(")");
    if (!parenthesis) SkipWord();
    const std::string_view word = text_.substr(begin, at_ - begin);
    const bool reserved = parenthesis || begins_command_;
    const bool opens = reserved && IsAmong(word, {"(", "{", "if", "while", "until", "for"});
    const bool closes = reserved && IsAmong(word, {")", "}", "fi", "done"});
    const bool leads = reserved && IsAmong(word, {"!", "then", "elif", "else", "do"});
    const bool in_for = !reserved && word == "do" && levels_.size() > 1;  // as in `for x do`
    if ((closes && levels_.size() == 1) || in_for || (reserved && word == "[[")) {
      sure_ = false;
      return;
    }
    const bool hidden = levels_.back().hidden || !begins_command_;
    if (closes || (leads && word != "!")) EndStage(/*last=*/true);
    if (closes) levels_.pop_back();
    if (!levels_.back().stage && !leads) levels_.back().stage = begin;
    if (opens) levels_.emplace_back().hidden = hidden;
    begins_command_ = (opens && word != "for") || closes || leads;
    word_end_ = at_;
  }

  // With its quotes, substitutions and redirections.
  void SkipWord() {
    constexpr std::string_view kWordEnds = " \t\n;&|()";
    std::string closers;  // of all that is open, the innermost last
    while (sure_ && at_ < text_.size()) {
      if (closers.empty() && kWordEnds.find(text_[at_]) != std::string_view::npos) return;
      SkipInWord(closers);
    }
    if (!closers.empty()) sure_ = false;
  }

  void SkipInWord(std::string& closers) {
    const char closer = closers.empty() ? ' ' : closers.back();
    if (text_[at_] == closer) {
      closers.pop_back();
      ++at_;
    } else if (closer != '\'' && Next("\\")) {
      at_ += 2;
      sure_ = at_ <= text_.size();
      at_ = std::min(at_, text_.size());
    } else if (closer == '\'' || closer == '`') {
      has_hidden_pipe_ = has_hidden_pipe_ || (closer == '`' && Next("|"));
      ++at_;
    } else if (IsInDoubt(closer)) {
      sure_ = false;
    } else if (Skip("$(") || (closer == ')' && Skip("("))) {
      closers += ')';
    } else if (Skip("${")) {
      closers += '}';
    } else if (Next("`") || Next("\"") || (closer != '"' && Next("'"))) {
      closers += text_[at_++];
    } else if (!Skip(">&") && !Skip("<&") && !Skip(">|")) {
      has_hidden_pipe_ = has_hidden_pipe_ || (closer == ')' && Next("|"));
      ++at_;
    }
  }

  // The subshells change $? and $!, and take descriptor 9. The rest has rules of its own for quotes.
  bool IsInDoubt(char closer) const {
    if (Next("$?") || Next("${?") || Next("$!") || Next("${!")) return true;
    if (closer == '"') return false;
    return Next("9<") || Next("9>") || Next("<<") || Next("$'") || (closer == '}' && Next("'")) ||
           (closer == ')' && Next("#"));
  }

  const std::string_view text_;
  size_t at_ = 0;
  bool sure_ = true;
  std::vector<Level> levels_{1};
  bool begins_command_ = true;
  size_t word_end_ = 0;
  size_t commands_ = 0;  // that have ended, on any level
  std::vector<Place> places_;
  bool has_hidden_pipe_ = false;
  bool has_inner_pipe_ = false;
};

std::string_view ProgramName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool RunsGrep(std::string_view command) {
  std::vector<std::string> words;
  for (CommandWord& word : SplitCommand(command).words) words.push_back(std::move(word.text));
  return IsGrep(words);
}

// In bash, that gives status 1 too.
bool MayFailToRedirect(std::string_view command) {
  std::string rest(command);
  absl::StrReplaceAll({{">/dev/null", ""}, {"> /dev/null", ""}}, &rest);
  return rest.find_first_of("<>") != std::string::npos;
}

}  // namespace

bool IsGrep(std::span<const std::string> words) {
  for (const std::string& word : words) {
    if (word == "env" || word.find('=') != std::string::npos) continue;
    // Somebody's own `loggrep` may well crash with that status.
    return IsAmong(ProgramName(word),
                   {"grep", "egrep", "fgrep", "zgrep", "zegrep", "zfgrep", "bzgrep", "xzgrep",
                    "zstdgrep", "pcregrep", "pcre2grep", "rg"});
  }
  return false;
}

std::optional<size_t> ScriptAmong(std::span<const std::string> words) {
  if (words.size() < 3 || !IsAmong(ProgramName(words[0]), {"sh", "bash", "dash"}))
    return std::nullopt;
  const bool has_script = IsAmong(words[1], {"-c", "-ec", "-ce", "-uc", "-euc", "-lc"});
  return has_script && !words[2].starts_with('-') ? std::optional<size_t>(2) : std::nullopt;
}

WatchedPipes WatchPipes(std::string_view command) {
  PipeScanner scanner(command);
  WatchedPipes pipes;
  std::multimap<size_t, std::string> additions;  // by their places in the command
  if (scanner.Scan()) {
    pipes.complete = !scanner.has_hidden_pipe();
    pipes.is_grep = scanner.has_one_command() && RunsGrep(command) && !MayFailToRedirect(command);
    // A stage may need the descriptor for pipes of its own.
    const std::string close =
        scanner.has_inner_pipe() ? "" : absl::StrCat(kStageReportDescriptor, ">&- ");
    for (const PipeScanner::Place& place : scanner.places()) {
      // The trap also runs after `set -e`, and keeps the status. The inner subshell may `exec`.
      additions.emplace(place.begin, absl::StrCat(" ( trap 'echo ", pipes.stages.size(), " $? >&",
                                                  kStageReportDescriptor, "' EXIT; ( "));
      additions.emplace(place.end, " ) " + close + ") ");
      pipes.stages.push_back({std::string(command.substr(place.begin, place.end - place.begin)),
                              place.last, Trim(command.substr(place.end)).empty()});
    }
  }
  size_t copied = 0;
  for (const auto& [at, text] : additions) {
    pipes.script.append(command.substr(copied, at - copied)).append(text);
    copied = at;
  }
  pipes.script += command.substr(copied);
  return pipes;
}

void StageReports::Feed(std::string_view bytes) {
  for (const char byte : bytes) {
    if (byte == '\n') {
      TakeLine(std::exchange(line_, {}));
    } else if (line_.size() < kLongestReport) {
      line_ += byte;
    }
  }
}

void StageReports::TakeLine(std::string_view line) {
  const std::vector<std::string_view> fields = Split(line, ' ');
  size_t index = 0;
  int status = 0;
  if (fields.size() != 2 || !absl::SimpleAtoi({fields[0].data(), fields[0].size()}, &index) ||
      !absl::SimpleAtoi({fields[1].data(), fields[1].size()}, &status) || index >= stages_.size())
    return;
  const PipeStage& stage = stages_[index];
  ++ends_[index];
  const bool found_nothing = status == 1 && RunsGrep(stage.command);
  if (stage.ends_script) ends_with_empty_grep_ = found_nothing;
  if (failed_ || stage.last || ends_[index + 1] >= ends_[index]) return;
  if (status > highest_good_status_ && status != kSigpipeStatus && !found_nothing)
    failed_ = FailedStage{index, status};
}

}  // namespace cairn::jobs
