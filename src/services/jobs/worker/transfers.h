// Bytes between the store and the files of an attempt. While the store is away, a transfer tries
// again for WorkerOptions::timeout.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/jobs/worker/context.h"

namespace cairn::jobs {

// Makes the file `path` and its folders. It gets what `split` asks for, or all of `content` if that
// is null. `written` begins at 0, and counts the bytes.
env::Routine<Status> DownloadContent(const AttemptTools& tools, const jobspb::Content& content,
                                     SplitDownload* split, const std::string& path,
                                     uint64_t& written);

// Keep it until the command that names its body has an outcome.
struct UploadedFile {
  std::unique_ptr<objects::Upload> upload;  // null if the bytes stay in the record
  catalogpb::Body body;
  std::string etag;
};
env::Routine<Status> UploadFile(const AttemptTools& tools, const std::string& path, uint64_t bytes,
                                UploadedFile& file);

}  // namespace cairn::jobs
