#include "src/services/jobs/programs/diagnosis.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "src/base/text.h"
#include "src/env/posix/child.h"
#include "src/env/posix/file.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

bool IsPlainFile(const std::string& path, const ProgramSearch& search) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored) &&
         (!search.visible || search.visible(path));
}

std::string PathFrom(const std::string& folder, const std::string& name) {
  return name.starts_with('/') ? name : folder + "/" + name;
}

// With the empty lines before it, and without its LF. Empty if the file cannot be read.
std::string FirstLineOf(const std::string& path, const ProgramSearch& search) {
  if (!IsPlainFile(path, search)) return "";
  auto file = env::posix::PosixFileSystem().Open(path, env::OpenMode::kRead);
  if (!file.ok()) return "";
  std::string line(256, '\0');
  const Result<size_t> got = (*file)->ReadAt(0, line);
  line.resize(got.ok() ? std::min(*got, line.find('\n', line.find_first_not_of('\n'))) : 0);
  return line;
}

std::optional<std::string> InSearchPath(const std::string& name, const ProgramSearch& search) {
  for (const std::string_view folder : Split(search.path, ':')) {
    const std::string absolute = PathFrom(search.working_folder, std::string(folder));
    if (auto found = env::posix::FindProgram(name, absolute); found && IsPlainFile(*found, search))
      return found;
  }
  return std::nullopt;
}

Status CannotRun(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

std::string AdviceOnCrlf(const std::string& name) {
  return Quoted(name) + " has Windows line endings (CRLF). Convert it: sed -i 's/\\r$//' FILE";
}

// Empty unless the word is a file of the caller's that the program lacks.
std::string AdviceOnShipping(const std::string& word, const ProgramSearch& search) {
  if (search.callers_folder.empty() || word.starts_with('/') ||
      !IsPlainFile(PathFrom(search.callers_folder, word), search) ||
      IsPlainFile(PathFrom(search.working_folder, word), search))
    return "";
  return "Programs run in a folder of their own. To put " + Quoted(word) + " there, add -files " +
         word;
}

Status CheckScript(const std::string& name, std::string_view line, const ProgramSearch& search) {
  if (line.starts_with("\xef\xbb\xbf#!") || line.starts_with("\xff\xfe#") ||
      line.starts_with(std::string_view("\xfe\xff\0#", 4))) {
    return CannotRun(Quoted(name) +
                     " has a byte order mark before its #!. Save it as UTF-8 without a mark.");
  }
  if (!line.starts_with("#!")) return OkStatus();
  std::string blanks(line.substr(2));
  std::ranges::replace(blanks, '\t', ' ');
  std::vector<std::string_view> words = Split(blanks, ' ');
  std::erase(words, std::string_view());
  if (words.empty()) return OkStatus();
  const bool by_env = words.size() == 2 && words[0].ends_with("/env") && words[1][0] != '-';
  const std::string interpreter(words[by_env ? 1 : 0]);
  if (interpreter.ends_with('\r')) return CannotRun(AdviceOnCrlf(name));
  if (by_env ? InSearchPath(interpreter, search).has_value()
             : IsPlainFile(PathFrom(search.working_folder, interpreter), search))
    return OkStatus();
  std::string cure = "Install it, or change that line.";
  if (interpreter.ends_with("python") && InSearchPath("python3", search))
    cure = "Change that line to #!/usr/bin/env python3";
  return CannotRun("the first line of " + Quoted(name) + " names the interpreter " +
                   Quoted(interpreter) + ", which this machine lacks. " + cure);
}

// Returns its absolute path.
Result<std::string> CheckProgram(const std::string& name, const ProgramSearch& search) {
  std::optional<std::string> path = PathFrom(search.working_folder, name);
  if (!IsPlainFile(*path, search))
    path = name.find('/') == std::string::npos ? InSearchPath(name, search) : std::nullopt;
  if (!path) {
    std::string cure = AdviceOnShipping(name, search);
    if (name.find('=') != std::string::npos) cure = "Set variables with -cmdenv.";
    return CannotRun("there is no program " + Quoted(name) + ". " +
                     (cure.empty() ? "Install it, or ship it with -files." : cure));
  }
  if (::access(path->c_str(), X_OK) != 0) {
    struct statvfs disk {};
    if (::statvfs(path->c_str(), &disk) != 0 || (disk.f_flag & ST_NOEXEC) == 0)
      return CannotRun(Quoted(name) + " is not executable. Use chmod +x, or ship it with -files.");
    return CannotRun(
        Quoted(name) +
        " is on a file system that is mounted noexec. Begin the command with its interpreter" +
        (search.callers_folder.empty() ? "." : ", or ship it and set $TMPDIR to another folder."));
  }
  if (Status s = CheckScript(name, FirstLineOf(*path, search), search); !s.ok()) return s;
  return *std::move(path);
}

// Whether the shell would take the word as the name of a file to run.
bool NamesProgram(const std::string& word) {
  constexpr std::string_view kOfShell =
      " ! . : [ case cd command echo eval exec exit export false for hash if kill printf pwd read "
      "set shift test times trap true type ulimit umask unset until wait while ";
  return word.find_first_of("=$*?~<>#") == std::string::npos &&
         kOfShell.find(" " + word + " ") == std::string_view::npos;
}

// Other commands of the shell may make their programs as they go, or do without them.
Status CheckPipe(const std::vector<CommandWord>& words, const ProgramSearch& search) {
  const bool plain = std::ranges::all_of(words, [](const CommandWord& word) {
    return word.quoted || word.text == "|" ||
           word.text.find_first_of(";&|(){`\\") == std::string::npos;
  });
  for (size_t i = 0; plain && i < words.size(); ++i) {
    const bool first = i == 0 || (words[i - 1].text == "|" && !words[i - 1].quoted);
    if (!first || !NamesProgram(words[i].text)) continue;
    if (Status s = CheckProgram(words[i].text, search).status(); !s.ok()) return s;
  }
  return OkStatus();
}

// Like a shell, we give a text file without #! to sh.
bool LacksInterpreter(std::string_view first_line) {
  return !first_line.empty() && !first_line.starts_with("#!") &&
         !first_line.starts_with("\177ELF") && first_line.find('\0') == std::string_view::npos;
}

}  // namespace

Result<FoundProgram> FindStepsProgram(const Step& step, const ProgramSearch& search) {
  const CommandWords command = SplitCommand(step.command);
  if (command.NeedsShell()) {
    if (Status s = CheckPipe(command.words, search); !s.ok()) return s;
  }
  auto path = CheckProgram(step.words[0], search);
  if (!path.ok()) return path.status();
  FoundProgram found{*std::move(path), step.words};
  if (LacksInterpreter(FirstLineOf(found.program, search))) {
    found.argv[0] = std::exchange(found.program, "/bin/sh");
    found.argv.insert(found.argv.begin(), "sh");
  }
  return found;
}

std::string AdviceOnFailure(const Step& step, const ProgramSearch& search, int status,
                            bool wrote_stderr) {
  const CommandWords command = SplitCommand(step.command);
  std::vector<std::string> advice;
  bool greps = false;
  for (const CommandWord& word : command.words) {
    greps = greps || word.text.ends_with("grep");
    advice.push_back(AdviceOnShipping(word.text, search));
    const std::string line = FirstLineOf(PathFrom(search.working_folder, word.text), search);
    const bool is_first = &word == command.words.data();
    if (line.ends_with('\r') && (is_first || word.text.ends_with(".sh")))
      advice.push_back(AdviceOnCrlf(word.text));
    if (is_first && LacksInterpreter(line)) {
      advice.push_back(Quoted(word.text) +
                       " ran in sh. Name its interpreter in a first line such as #!/usr/bin/env "
                       "python3");
    }
    if (!word.quoted && !command.NeedsShell() && wrote_stderr &&
        word.text.find('|') != std::string::npos)
      advice.emplace_back("For a pipe, put blanks around the |.");
  }
  if (status == 1 && !wrote_stderr) {
    advice.push_back(std::string(greps ? "grep does so if no line matches. " : "") +
                     "If that is no failure, add -D stream.non.zero.exit.is.failure=false");
  }
  std::erase(advice, std::string());
  return Join(advice, "\n");
}

}  // namespace cairn::jobs
