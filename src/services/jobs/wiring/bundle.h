// Bundle: the shipped files of the caller's machine, one after the other. They travel as one part of an
// S3 upload that is never completed, so no object appears.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/wiring/gateway_link.h"

namespace cairn::jobs {

class Bundle {
 public:
  // Both outlive the bundle.
  Bundle(env::FileSystem& files, GatewayLink& gateway) : files_(files), gateway_(gateway) {}

  // Finds the files. NotFound: one is missing. InvalidArgument: they are beyond a limit.
  Status Collect(const Spec& spec);
  // To a key below `output`.
  Status Upload(const std::string& output);
  // Removes the upload, if there is one. The job has its own slices by then.
  void Discard();
  const jobspb::Submission::Bundle& message() const { return message_; }

 private:
  Status Add(uint32_t item, const std::string& path, const std::string& below);
  Result<std::string> Read(uint64_t offset);

  env::FileSystem& files_;
  GatewayLink& gateway_;
  jobspb::Submission::Bundle message_;
  std::vector<std::string> paths_;  // one for each of message_.shipped
  std::string target_;              // "/BUCKET/KEY"
};

}  // namespace cairn::jobs
