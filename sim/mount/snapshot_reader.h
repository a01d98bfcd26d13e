// SnapshotReader: reads a whole snapshot through a mount, and compares it with the plain tree.
#pragma once

#include <map>
#include <string>

#include "sim/mount/device.h"

namespace cairn::sim::fs {

struct ExpectedSnapshot {
  std::string name;
  std::map<Ino, PlainTree::Node> nodes;
  bool removed = false;  // or about to be
  bool gone = false;     // its removal is committed
  uint64_t reads = 0;    // whole ones
};

class SnapshotReader {
 public:
  // It begins at once. All outlive it.
  SnapshotReader(Device& device, ExpectedSnapshot& expected, Violations& violations)
      : device_(device), expected_(expected), violations_(violations) {
    main_.Start();
  }

  bool done() const { return main_.done(); }

 private:
  Routine Read();
  // `directory` is the mount's number, and `ino` the plain tree's.
  Routine Visit(Ino directory, std::string name, Ino ino);
  Routine CompareContent(Ino local, const PlainTree::Node& node);
  Routine CompareEntries(Ino local, mount::HandleId handle, const PlainTree::Node& node);
  // The reply is in `answer_`.
  template <class... Parameters, class... Arguments>
  Routine Ask(void (mount::Client::*method)(mount::Request, Parameters...),
              const Arguments&... arguments) {
    const auto send = [=](mount::Client& client, mount::Request request) {
      (client.*method)(request, arguments...);
    };
    return device_.Ask(call_, send, &answer_);
  }
  void Expect(bool holds, const std::string& otherwise);

  Device& device_;
  ExpectedSnapshot& expected_;
  Violations& violations_;
  Syscall call_{.name = "a read of a snapshot"};
  Answer answer_;
  Routine main_ = Read();
};

}  // namespace cairn::sim::fs
