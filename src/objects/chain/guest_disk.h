// How a loop uses a disk of the home loop. Its GuestDisk sends messages to a DiskHost there, which
// uses the HomeDisk as any local caller does. Blocks travel as SharedBytes, so none is copied.
//
// Callbacks and loans never leave their loop. Each side knows the other's work by a number, and ignores
// messages about work that it has ended.
#pragma once

#include <memory>

#include "src/objects/chain/loop_mail.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

// Joins one host with one guest. Either may end first.
struct DiskLine;

// On the home loop. Destroy it before its disk, and then have the guest destroyed.
class DiskHost {
 public:
  static std::unique_ptr<DiskHost> Make(Port& port, LoopMail& mail, HomeDisk& disk,
                                        size_t guest_loop);
  virtual ~DiskHost() = default;

  // Send this to the guest's loop.
  virtual std::shared_ptr<DiskLine> line() const = 0;
};

std::unique_ptr<ServedDisk> NewGuestDisk(Port& port, LoopMail& mail,
                                         std::shared_ptr<DiskLine> line);

}  // namespace cairn::objects
