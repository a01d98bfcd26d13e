#include "src/operations/disks/service.h"

#include "src/objects/node/store_kind.h"
#include "src/operations/disks/key_rotation.h"
#include "src/operations/disks/operator_calls.h"

namespace cairn::objects {
namespace {

class RunningDisks final : public frontend::Running {
 public:
  explicit RunningDisks(const frontend::Process& process)
      : calls_(*process.objects.node, process.calls, process.objects.resume_checks) {
    AddKeyRotation(*process.objects.node, process.objects.master_key_file,
                   process.objects.has_disks, process.calls);
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  OperatorCalls calls_;
};

}  // namespace

frontend::Service DisksService() {
  return {.configure =
              frontend::WithoutFlags({.start = frontend::Start<RunningDisks>, .home = kStoreName})};
}

}  // namespace cairn::objects
