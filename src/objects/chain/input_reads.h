// How a worker reads. Objects share blocks, and stripes mix them. So it names the bytes that it wants
// to a node with a copy, which fetches their blocks and blanks the rest.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/objects/chain/authority.h"
#include "src/objects/chain/call_handler.h"
#include "src/objects/chain/fetcher.h"

namespace cairn::objects {

struct InputRead {
  ExtentId extent;
  BlockRange blocks;
  std::vector<DataRange> wanted{};
};

void Fields(auto& io, Is<InputRead> auto& v) { io(v.extent, v.blocks, v.wanted); }

class InputClient {
 public:
  explicit InputClient(Port& port) : port_(port), caller_(port) {}

  // Whether this process must read so.
  bool is_needed() const;
  // As Fetcher::Start.
  std::shared_ptr<void> Start(const Chain& chain, InputRead read, Fetcher::OnBlocks done);

 private:
  class Fetch;

  Port& port_;
  Caller caller_;
  std::map<DiskId, env::Time> shunned_;  // until then they are asked last
};

class InputServer {
 public:
  InputServer(Port& port, ServedDisks& disks);

  env::Routine<CallAnswer> Serve(const Peer& peer, const InputRead& read);

 private:
  env::Routine<CallAnswer> Try(const Peer& peer, const InputRead& read, bool fresh);

  Port& port_;
  // Not that of the disks: nodes that wait for each other's fragments would use it up.
  Budget memory_;
  Fetcher fetcher_;
};

}  // namespace cairn::objects
