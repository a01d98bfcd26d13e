// BlockCalls: serves the calls of proto/cairn/blocks.proto on one member. It need not lead or have
// disks. It reads and changes the records on the store's loop, and leaves the bytes to side loops. A
// caller may go on at another member, but then begins a half-filled stripe again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/objects/chain/port.h"
#include "src/objects/manager/manager.h"

namespace cairn::blockspb {
class RefillRequest;
}
namespace cairn::env {
struct Env;
class Loops;
}  // namespace cairn::env

namespace cairn::objects {

struct BackupLoops {
  env::Loops& source;
  size_t count = 1;
  // As in NodeOptions.
  std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)> wrap;
  std::function<bridge::Routes()> routes;
};

class BlockCalls {
 public:
  enum class Kind : uint8_t { kHold, kList, kRead, kRefill };
  using Answer = std::function<void(Result<std::string>)>;

  // `node` is the name of this member, whose disks are read first.
  BlockCalls(Manager::Parts parts, Port& port, std::string node, BackupLoops loops);
  // Open calls get Unavailable.
  ~BlockCalls();

  // `reclaimed` says whether all tenants have claimed their bytes since a restore. `answer` may run
  // inside this call.
  void Serve(Kind kind, std::string_view request, const Status& reclaimed, Answer answer);
  // The same for a caller in this process. The store's loop then does not even copy the bytes.
  void Refill(std::shared_ptr<const blockspb::RefillRequest> request, Answer answer);

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace cairn::objects
