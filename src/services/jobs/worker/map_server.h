// MapServer: answers the fetches of other workers' reducers.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "src/env/routine.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/data_node.h"
#include "src/services/jobs/worker/map_file.h"

namespace cairn::jobs {

class MapServer {
 public:
  // Null: the worker does not have that attempt's file.
  using Finder = std::function<const KeptMapFile*(uint64_t job, uint64_t attempt)>;

  // Destroy `thread`, which reads the files, before this object.
  MapServer(objects::Port& port, objects::DataNode& node, env::FileSystem& files,
            env::Worker& thread, Finder find);
  MapServer(const MapServer&) = delete;
  MapServer& operator=(const MapServer&) = delete;
  ~MapServer() { node_.Serve(kFetchFrame, nullptr); }

 private:
  struct Fetch {
    KeptMapFile file;
    uint32_t reducer = 0;
    uint64_t skip = 0;  // of the reducer's range
    objects::Respond respond;
  };

  env::Routine<> OnCall(objects::Peer peer, std::string fields, objects::Respond respond);
  void AwaitMemory();
  void Read(Fetch fetch, objects::Budget::Loan loan);

  objects::Port& port_;
  objects::DataNode& node_;
  env::FileSystem& files_;
  env::Worker& thread_;
  const Finder find_;
  objects::Budget memory_;
  std::deque<Fetch> waiting_;  // the node bounds their number
  objects::Budget::Ticket ticket_;
  env::RoutineSet<uint64_t> calls_;
  uint64_t last_call_ = 0;
};

}  // namespace cairn::jobs
