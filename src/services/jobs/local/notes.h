// What both runners tell the user about a job that has succeeded.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/jobs/core/counters.h"

namespace cairn::jobs {

// Why the output lacks records, or the job was slow. `given_up` counts maps and reduces.
std::vector<std::string> NotesOnOutput(uint32_t maps, uint32_t given_up, const Counters& counters,
                                       std::string_view output);

// The stderr of a task that has succeeded may be the only sign of lost records: grep has left out
// lines that are not UTF-8, or a pipe inside a script has failed. Empty if `text` is blank. `more`
// is the option or command that shows all of it.
std::string NoteOnStderr(const std::string& task, std::string_view text, const std::string& more);

}  // namespace cairn::jobs
