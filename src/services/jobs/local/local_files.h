// The files of a local job: its inputs, its temporary folders and its output.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// They are all ordinary files that can be read. NotFound: an input or a shipped file is missing.
Result<std::vector<InputFile>> FindLocalInputs(const Spec& spec);

std::string AbsolutePath(const std::string& path);
// Also without "..", whatever links there are.
std::string PlainPath(const std::string& path);
// AlreadyExists, with advice.
Status OutputExists(const std::string& output);

// A private, hidden folder that goes with this object. It is locked meanwhile. So if the process is
// killed, a later one can tell that the folder is left over.
class JobFolder {
 public:
  // First removes those in `parent` that this user's dead jobs on this machine have left.
  static Result<std::unique_ptr<JobFolder>> Make(const std::string& parent);
  JobFolder(const JobFolder&) = delete;
  JobFolder& operator=(const JobFolder&) = delete;
  ~JobFolder();

  const std::string& path() const { return path_; }  // absolute

 private:
  JobFolder(std::string path, env::posix::Descriptor lock)
      : path_(std::move(path)), lock_(std::move(lock)) {}

  const std::string path_;
  const env::posix::Descriptor lock_;
};

// The output folder. It is filled under a hidden name on the same file system, and appears whole or
// not at all, also after a power cut.
class OutputFolder {
 public:
  // AlreadyExists, here and from Publish: something has that name.
  static Result<OutputFolder> Begin(const std::string& output);

  // Where to write the file with this name.
  std::string PathOf(const std::string& name) const { return folder_->path() + "/output/" + name; }
  // Makes a finished file durable, with the usual permissions. Any thread may call it.
  Status Seal(const std::string& name) const;
  // Moves a file from anywhere to `name`, which may have a subfolder, and seals it. Likewise.
  Status Adopt(const std::string& path, const std::string& name) const;
  // Adds _SUCCESS, and gives the folder its name.
  Status Publish();

 private:
  OutputFolder() = default;

  std::string output_;
  std::vector<std::string> missing_parents_;  // from the top down
  std::unique_ptr<JobFolder> folder_;
  unsigned file_mode_ = 0;
};

}  // namespace cairn::jobs
