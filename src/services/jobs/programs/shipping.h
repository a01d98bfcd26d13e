// Shipped files: prepared once for each job and machine. Each attempt gets links to them.
#pragma once

#include <string>

#include "src/base/status.h"
#include "src/services/jobs/core/progress.h"
#include "src/services/jobs/programs/child_programs.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// Makes `setting.shipped`/`item.name` from the local file or folder `source`, which stays as it is.
// The folder `setting.shipped` must exist. Files become executable and read-only.
//
// An archive is unpacked by the system's `tar` or `unzip`, within `setting.confinement`. They write
// nothing outside the new folder. This blocks; `progress` can cancel it.
Status StageShipped(const Shipped& item, const std::string& source, const ProgramSetting& setting,
                    const Progress& progress);

// Removes a file or folder in which programs have worked. Unlike env::RemoveTree, it follows no
// link, and gets past folders without permissions. Ok if there is none.
Status RemoveProgramsFolder(const std::string& path);

}  // namespace cairn::jobs
