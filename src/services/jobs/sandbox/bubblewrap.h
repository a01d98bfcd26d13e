// Bubblewrap: what a program sees of this machine, as a command line of `bwrap`.
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/child.h"
#include "src/services/jobs/programs/confinement.h"

namespace cairn::jobs {

// Programs are looked up here, inside and outside.
inline constexpr char kSandboxPath[] = "/usr/local/bin:/usr/bin:/bin";

class Bubblewrap {
 public:
  // Programs can read the system and `read_only`. An error says what to do: bwrap is missing, or
  // they could read one of `secrets`. Whether the kernel allows the sandbox shows only in a run.
  static Result<Bubblewrap> Make(const std::vector<std::string>& read_only,
                                 const std::vector<std::string>& secrets, bool allow_network);

  // Lets programs make user namespaces of their own. Some containers cannot forbid that.
  void AllowNesting() { forbids_nesting_ = false; }

  bool allows_network() const { return allow_network_; }

  // Makes `child.argv` the first process of a sandbox, whose /tmp and /dev/shm each hold
  // `memory_bytes`. Keep the result until the child has started.
  Result<std::vector<env::posix::Descriptor>> Wrap(const ProgramFolders& folders,
                                                   uint64_t memory_bytes,
                                                   env::posix::ChildOptions& child) const;
  bool Shows(const ProgramFolders& folders, const std::string& path) const;

 private:
  Bubblewrap() = default;

  std::string program_;
  std::vector<std::string> view_;   // the options for all that is read-only
  std::vector<std::string> shown_;  // the real paths of that
  bool allow_network_ = false;
  bool forbids_nesting_ = true;
  bool has_queues_ = false;  // the kernel has POSIX message queues
};

}  // namespace cairn::jobs
