// Leftovers: all that outlives the processes of a sandbox, except the folder of their attempt. Only
// its launcher makes one, before the first program.
#pragma once

#include <string>
#include <vector>

#include "src/services/jobs/programs/folder_reset.h"

namespace cairn::jobs {

class Leftovers {
 public:
  explicit Leftovers(bool own_network);

  // Removes the files in memory. False: a program has left something else, such as a System V
  // semaphore or a port that is still reserved. The sandbox must then end.
  [[nodiscard]] bool Clear() const;

 private:
  std::string KernelState() const;

  const bool own_network_;
  const std::string first_state_ = KernelState();
  std::vector<FolderReset> folders_;
};

}  // namespace cairn::jobs
