// BlockCalls: serves the calls of proto/cairn/blocks.proto on one member's main loop. It need not
// lead or have disks. It keeps nothing between calls, so a caller may go on at another member.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/objects/chain/port.h"
#include "src/objects/manager/manager.h"

namespace cairn::objects {

class BlockCalls {
 public:
  enum class Kind : uint8_t { kHold, kList, kRead, kRefill };
  using Answer = std::function<void(Result<std::string>)>;

  // `node` is the name of this member, whose disks are read first.
  BlockCalls(Manager::Parts parts, Port& port, std::string node);
  // Open calls get Unavailable.
  ~BlockCalls();

  // `reclaimed` says whether all tenants have claimed their bytes since a restore. `answer` may run
  // inside this call.
  void Serve(Kind kind, std::string_view request, const Status& reclaimed, Answer answer);

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace cairn::objects
