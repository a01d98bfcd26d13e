// Bundle: the shipped files of the caller's machine, one after the other. They follow the submission
// in its request.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/wiring/api_link.h"

namespace cairn::jobs {

class Bundle {
 public:
  explicit Bundle(env::FileSystem& files) : files_(files) {}

  // Finds the files. NotFound: one is missing. InvalidArgument: they are beyond a limit.
  Status Collect(const Spec& spec);
  uint64_t size() const { return size_; }
  // It reads the files once now, for their hash. The bundle must outlive the result.
  Result<RequestBody> BodyWith(jobspb::Submission submission);

 private:
  Status Add(uint32_t item, const std::string& path, const std::string& below);
  Result<std::string> Read(uint64_t offset);

  env::FileSystem& files_;
  std::vector<jobspb::ShippedFile> shipped_;
  std::vector<std::string> paths_;  // one for each of them
  uint64_t size_ = 0;
};

}  // namespace cairn::jobs
