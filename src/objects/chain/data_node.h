// DataNode: serves the disks of a process: appends, reads, and the manager's orders (node_client.h).
// It lives on the loop of its Port. A process with several data loops has one on each.
#pragma once

#include <memory>
#include <vector>

#include "src/base/status.h"
#include "src/objects/chain/call_handler.h"
#include "src/objects/chain/port.h"
#include "src/objects/extent.h"

namespace cairn::objects {

class Disk;
class ServedDisks;

class DataNode {
 public:
  explicit DataNode(Port& port);
  DataNode(const DataNode&) = delete;
  DataNode& operator=(const DataNode&) = delete;
  ~DataNode();

  // Makes them serve the addresses and the disks of the first; give the others none. Their networks
  // must share ports (LoopGroup). Call it before all else, and before their loops run. Stop all loops
  // before you destroy one of the nodes.
  static void Link(const std::vector<DataNode*>& nodes);

  // Returns the address in use. Call it once for each address.
  Result<env::Address> Listen(const env::Address& address);
  // `disk` is open, for the store of the port's key. It is served while it is healthy. Remove it, or
  // destroy this node, before it is destroyed.
  void AddDisk(Disk& disk);
  void RemoveDisk(Disk& disk);
  // Passes the calls of this type, which is 32 or more, to `handler`. Null removes it. Without one
  // they are Unimplemented. A connection has at most 4,096 open calls; more are Unavailable.
  void Serve(FrameType type, CallHandler handler);
  // Removes it, so that another can wrap it.
  CallHandler TakeHandler(FrameType type);

  // How this loop's Extents reaches the disks without a socket.
  ServedDisks& disks();

 private:
  class Server;
  std::unique_ptr<Server> server_;
};

}  // namespace cairn::objects
