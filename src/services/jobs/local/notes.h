// What both runners tell the user about a job that has succeeded.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/time.h"
#include "src/services/jobs/core/counters.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// Why the output lacks records. `given_up` counts maps and reduces.
std::vector<std::string> NotesOnOutput(uint32_t maps, uint32_t given_up, const Counters& counters,
                                       std::string_view output);

// Each is the sum over the tasks.
struct TaskTimes {
  env::Duration maps{0};
  env::Duration reduces{0};
};

// Names the property that combines files, if starting maps has taken most of the time. Else empty.
std::string NoteOnSmallFiles(const Spec& spec, uint32_t maps, const Counters& counters,
                             const TaskTimes& times);

// The stderr of a task that has succeeded may be the only sign of lost records: grep has left out
// lines that are not UTF-8, or a pipe inside a script has failed. Empty if `text` is blank. `more`
// is the option or command that shows all of it.
std::string NoteOnStderr(const std::string& task, std::string_view text, const std::string& more);

}  // namespace cairn::jobs
