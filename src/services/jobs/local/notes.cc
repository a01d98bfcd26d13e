#include "src/services/jobs/local/notes.h"

#include "src/base/text.h"
#include "src/cluster/monitor/words.h"

namespace cairn::jobs {

std::vector<std::string> NotesOnOutput(uint32_t maps, uint32_t given_up, const Counters& counters,
                                       std::string_view output) {
  std::vector<std::string> notes;
  if (maps == 0) notes.emplace_back("warning: the input has no files");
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

// Nobody sees when a program is ready. But a start takes as long as a few thousand records, and with
// Java up to a second. Maps that take longer with so few records have real work to do.
std::string NoteOnSmallFiles(const Spec& spec, uint32_t maps, const Counters& counters,
                             const TaskTimes& times) {
  constexpr int64_t kManyMaps = 100, kFewRecords = 2000;
  constexpr env::Duration kLongestStart = env::seconds(1);
  const bool cuts_small = spec.input_format == Spec::InputFormat::kNLine || spec.maps_hint > 0 ||
                          spec.max_split_bytes < kMaxSplitBytes;
  if (spec.combine_files || cuts_small || spec.sampled_parts > 0 || maps < kManyMaps ||
      counters.Get(counter::kGroup, counter::kMapInput) >= maps * kFewRecords ||
      times.maps >= maps * kLongestStart || times.maps <= times.reduces) {
    return "";
  }
  return "most of the time went into starting " + monitor::Counted(maps, "map", "maps") +
         " for small files. If the mapper need not see each file alone, add -D "
         "cairn.input.combine=true";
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
