// Share: the file server that has the repository. Members mount it, and use it as a folder.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/counts.h"
#include "sim/sites/settings.h"
#include "src/env/sim/process.h"

namespace cairn::sim::sites {

// No real machine should have this path, because a repository looks at its folder's real owner.
inline constexpr char kRepository[] = "/simulated-share/repository";

// How one machine reaches the share. Each number counts the faults of its kind that last.
struct Link {
  bool is_sound() const { return fails + hangs + unmounted + slow + late == 0; }

  int fails = 0, hangs = 0;
  int unmounted = 0;  // the folder looks empty, and takes no writes
  int slow = 0, late = 0;
};

class Share {
 public:
  // Names are relative to the repository.
  using Hook = std::function<void(const std::string& name)>;

  Share(env::sim::World& world, const Settings& settings, Counts& counts);

  // The files of `process`, with the share among them. `link` outlives them.
  std::unique_ptr<env::FileSystem> Mount(env::sim::Process& process, const Link& link);
  // As the server sees them. They take no time.
  env::FileSystem& files() { return server_.env().files; }
  int64_t UnixNanos() const { return server_.UnixNanos(); }

  // Each of these lasts until it is called with -1.
  void Fill(int change);
  void RotNewFiles(const std::string& folder, int change) { rotting_[folder] += change; }
  // Damages one of the folder's newer files until MendFiles.
  void RotOldFile(const std::string& folder);
  void MendFiles();
  // Whether the sites can read and write their marks.
  bool KeepsMarks() const;

  Hook on_written, on_rotten;

 private:
  class Mounted;
  struct Flip {
    uint64_t offset;
    std::string damaged;  // all of the file
  };

  void OnWritten(const std::string& path);
  void Rot(const std::string& name);
  env::sim::Disk& disk() const { return server_.host().disk(); }

  const Settings& settings_;
  Counts& counts_;
  env::sim::Process& server_;
  Random random_;
  int full_ = 0;
  std::map<std::string, int> rotting_;  // by folder
  std::map<std::string, Flip> rotten_;  // by name
  std::vector<std::string> written_;    // in order
};

}  // namespace cairn::sim::sites
