// ReserveFile: an empty file that holds room on the disk. If something else fills the disk, the
// member deletes the file. Then it can restart, take deletes and compact. It takes the room again
// when there is plenty.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/env/env.h"
#include "src/env/timer.h"

namespace cairn::member {

class ReserveFile {
 public:
  // The folder of `path` exists. Frees the room at once if the disk is full.
  ReserveFile(env::Env env, std::string path);

 private:
  void Poll();
  void Take(uint64_t bytes);

  const env::Env env_;
  const std::string path_;
  uint64_t free_before_ = 0;  // at the last poll
  bool whole_ = false;        // this object has given the file its size
  bool taking_ = false;
  env::Time take_after_;
  env::Timer timer_{env_.executor};
  std::unique_ptr<env::Worker> worker_;  // takes the room
};

}  // namespace cairn::member
