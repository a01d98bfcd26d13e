#include "src/services/jobs/local/notes.h"

#include "src/base/text.h"
#include "src/cluster/monitor/words.h"

namespace cairn::jobs {

std::vector<std::string> NotesOnOutput(uint32_t maps, uint32_t given_up, const Counters& counters,
                                       std::string_view output) {
  std::vector<std::string> notes;
  if (maps == 0) notes.emplace_back("warning: the input has no files");
  constexpr int64_t kManyMaps = 1000, kFewRecords = 100;
  if (maps >= kManyMaps && counters.Get(counter::kGroup, counter::kMapInput) < maps * kFewRecords)
    notes.emplace_back(
        "most maps had few records; with -D cairn.input.combine=true, small files share a map");
  if (given_up > 0) {
    notes.push_back("warning: the output lacks the records of " +
                    monitor::Counted(given_up, "task", "tasks") + " that failed");
  }
  if (const int64_t skipped = counters.Get(counter::kGroup, counter::kMapSkipped); skipped > 0) {
    notes.push_back("warning: skipped " + monitor::Counted(skipped, "record", "records") +
                    " on which the mapper fails; see " + std::string(output) + "/_skipped");
  }
  return notes;
}

std::string NoteOnStderr(const std::string& task, std::string_view text, const std::string& more) {
  constexpr size_t kLineBytes = 300;
  text = Trim(text);
  if (text.empty()) return "";
  return task + " succeeded, but wrote to stderr; " + more +
         " shows that of all tasks. It ends with:\n  " +
         std::string(text.substr(text.rfind('\n') + 1, kLineBytes));
}

}  // namespace cairn::jobs
